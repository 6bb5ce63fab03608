package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/persist"
)

const (
	// requestTimeout is how long a request may go without reading or writing any data.
	requestTimeout = 30 * time.Second
	// After its last read, an upload gets extra time to become durable at this many bytes a second, up to the limit.
	commitRate       = 4 << 20
	maxCommitTimeout = 5 * time.Minute
	// maxAbandoned limits the calls that ignore their context, as on a hung network file system. Each holds a thread.
	maxAbandoned = 32
)

var (
	errTimeout   = asynclog.Errorf("the bucket does not respond")
	errAbandoned = asynclog.Errorf("too many earlier calls to the bucket have not returned")
)

// A client sends requests to a bucket. It protects the store from a bucket that hangs or panics.
type client struct {
	bucket    persist.Bucket
	log       *asynclog.Log // receives panics; may be nil
	abandoned atomic.Int64  // calls that are still running after their request has returned
}

// A requestError is the failure of a request.
type requestError struct {
	op, name string
	err      error
}

func (e *requestError) Error() string { return e.Public() + ": " + e.err.Error() }
func (e *requestError) Unwrap() error { return e.err }

// Public implements asynclog.Public.
func (e *requestError) Public() string {
	return "cannot " + e.op + " " + e.name + " in the backup's bucket"
}

// A request is a use of the bucket.
type request struct {
	op, name string        // for errors
	extra    time.Duration // added to requestTimeout
	// call uses the bucket, and calls progress to restart the timeout. It may outlive the request, so its results are
	// valid only if the request succeeds.
	call func(ctx context.Context, progress func()) error
}

// do runs r in another goroutine, and waits until it has returned, has timed out, or ctx is done.
func (c *client) do(ctx context.Context, r request) error {
	if err := c.await(ctx, r); err != nil {
		return &requestError{r.op, r.name, err}
	}
	return nil
}

func (c *client) await(ctx context.Context, r request) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if c.abandoned.Load() >= maxAbandoned {
		return errAbandoned
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := requestTimeout + r.extra
	timer := time.AfterFunc(timeout, func() { cancel(errTimeout) })
	defer timer.Stop()

	var settled atomic.Bool // set by the first to finish: the call, or the wait for it
	call := ctxcall.Go(func() error {
		defer func() {
			if wasAbandoned := settled.Swap(true); wasAbandoned {
				c.abandoned.Add(-1)
			}
		}()
		return contain(c.log, func() error { return r.call(ctx, func() { timer.Reset(timeout) }) })
	})
	_, err := call.Wait(ctx)
	if hasReturned := settled.Swap(true); !hasReturned {
		c.abandoned.Add(1)
	}

	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return context.Cause(ctx)
	}
	return err
}

// contain calls f, and turns its panic into an error.
func contain(log *asynclog.Log, f func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = log.Panic("backup", v)
		}
	}()
	return f()
}

// create uploads an object. Its error matches fs.ErrExist if the name exists.
func (c *client) create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	extra := min(time.Duration(size/commitRate)*time.Second, maxCommitTimeout)
	return c.do(ctx, request{"create", name, extra, func(ctx context.Context, progress func()) error {
		return c.bucket.Create(ctx, name, progressReaderAt{content, progress}, size)
	}})
}

// read passes the content of the named object to use, which is subject to the rules of request.call. The object must
// exist.
func (c *client) read(ctx context.Context, name string, use func(io.Reader) error) error {
	return c.do(ctx, request{"read", name, 0, func(ctx context.Context, progress func()) error {
		content, err := c.bucket.Open(ctx, name)
		if errors.Is(err, fs.ErrNotExist) {
			return missing(name)
		}
		if err != nil {
			return err
		}
		defer func() { _ = content.Close() }() // nothing was written
		return use(progressReader{content, progress})
	}})
}

// stream passes the content of the named object to use, in the caller's goroutine.
func (c *client) stream(ctx context.Context, name string, use func(io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.CloseWithError(c.read(ctx, name, func(content io.Reader) error {
			_, err := io.CopyBuffer(w, content, make([]byte, blockSize))
			return err
		}))
	}()
	defer func() {
		cancel()
		_ = r.Close() // never fails
		<-done
	}()

	in := &errorReader{Reader: r}
	err := use(in)
	if in.err != nil && err != nil {
		return in.err // use may have taken a broken connection for a truncated object
	}
	return err
}

// list returns the names that begin with prefix, sort after the name after, and are accepted by parse.
func (c *client) list(ctx context.Context, prefix, after string, parse func(string) (int64, bool)) ([]string, error) {
	var names []string
	err := c.do(ctx, request{"list", prefix, 0, func(ctx context.Context, progress func()) error {
		for name, err := range c.bucket.List(ctx, prefix, after) {
			if err != nil {
				return err
			}
			progress()
			if _, ok := parse(name); ok {
				names = append(names, name)
			}
		}
		return nil
	}})
	if err != nil {
		return nil, err
	}
	return names, nil
}

func (c *client) delete(ctx context.Context, name string) error {
	return c.do(ctx, request{"delete", name, 0, func(ctx context.Context, _ func()) error {
		return c.bucket.Delete(ctx, name)
	}})
}

type progressReader struct {
	r        io.Reader
	progress func()
}

func (p progressReader) Read(b []byte) (int, error) {
	defer p.progress()
	return p.r.Read(b)
}

type progressReaderAt struct {
	r        io.ReaderAt
	progress func()
}

func (p progressReaderAt) ReadAt(b []byte, offset int64) (int, error) {
	defer p.progress()
	return p.r.ReadAt(b, offset)
}

// An errorReader remembers the error of a Reader, other than io.EOF.
type errorReader struct {
	io.Reader
	err error
}

func (r *errorReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}
