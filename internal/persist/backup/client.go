package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

const (
	// requestTimeout is how long a request may go without reading or writing any data.
	requestTimeout = 30 * time.Second
	// After its last read, an upload gets extra time to become durable at this many bytes a second, up to the limit.
	commitRate       = 4 << 20
	maxCommitTimeout = 5 * time.Minute
	// maxAbandoned limits the calls that ignore their context, as on a hung network file system. Each holds a thread.
	maxAbandoned = 2 * parallelRequests

	// The pause between attempts doubles between these bounds.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 5 * time.Second
	// retryTimeout is how long after its first failure a request is repeated.
	retryTimeout = 30 * time.Second
)

var (
	errTimeout   = asynclog.Errorf("the bucket does not respond")
	errAbandoned = asynclog.Errorf("too many earlier calls to the bucket have not returned")

	// finalErrors are those after which a request is not repeated.
	finalErrors = []error{
		fs.ErrExist, fs.ErrPermission, syscall.EROFS, errors.ErrUnsupported, persist.ErrCorrupt, persist.ErrVersion,
	}
)

// A client sends requests to a bucket. It protects the store from a bucket that hangs or panics.
type client struct {
	bucket    persist.Bucket
	log       *asynclog.Log // receives panics; may be nil
	retries   bool          // failed requests are repeated; a running Writer repeats whole rounds instead
	answered  atomic.Bool   // a request has succeeded
	abandoned atomic.Int64  // calls that are still running after their request has returned
}

// A requestError is the failure of a request.
type requestError struct {
	request
	err error
}

func (e *requestError) Error() string { return e.Public() + ": " + e.err.Error() }
func (e *requestError) Unwrap() error { return e.err }

// Public implements asynclog.Public.
func (e *requestError) Public() string {
	return "cannot " + e.op + " " + e.name + " in the backup's bucket"
}

// A request describes a use of the bucket.
type request struct {
	op, name string        // for errors
	extra    time.Duration // added to requestTimeout
}

type progressKey struct{}

// ReportProgress restarts the timeout of the request to which ctx belongs, if there is one.
func ReportProgress(ctx context.Context) {
	if restart, ok := ctx.Value(progressKey{}).(func()); ok {
		restart()
	}
}

// send is like sendOnce, but repeats a failed call if c retries.
func send[T any](ctx context.Context, c *client, r request, call func(context.Context) (T, error)) (T, error) {
	var b backoff
	for {
		result, err := sendOnce(ctx, c, r, call)
		if err == nil || !c.mayRetry(err) || !b.wait(ctx) {
			return result, err
		}
	}
}

// sendOnce runs call in another goroutine, and waits until it has returned, has timed out, or ctx is done.
func sendOnce[T any](ctx context.Context, c *client, r request, call func(context.Context) (T, error)) (T, error) {
	var result, zero T
	err := c.await(ctx, requestTimeout+r.extra, func(ctx context.Context) (err error) {
		result, err = call(ctx)
		return err
	})
	if err != nil {
		return zero, &requestError{r, err} // the call may still be running, and set the result
	}
	c.answered.Store(true)
	return result, nil
}

// mayRetry reports whether a request that has failed with err should be repeated. Until the bucket has answered, the
// likely cause is a mistake in its configuration, which must be reported at once.
func (c *client) mayRetry(err error) bool {
	isFinal := slices.ContainsFunc(finalErrors, func(final error) bool { return errors.Is(err, final) })
	if isFinal || vfs.IsFull(err) || !c.retries {
		return false
	}
	var passing interface{ Temporary() bool }
	isTemporary := errors.As(err, &passing) && passing.Temporary()
	return isTemporary || c.answered.Load()
}

// A backoff spaces the attempts of one request. The zero value is ready to use.
type backoff struct {
	pause    time.Duration
	deadline time.Time
}

// wait sleeps until the next attempt is due, and reports whether there is one.
func (b *backoff) wait(ctx context.Context) bool {
	if b.deadline.IsZero() {
		b.deadline = time.Now().Add(retryTimeout)
	}
	b.pause = min(max(2*b.pause, minBackoff), maxBackoff)

	// Without jitter, parallel requests that were throttled together would return together.
	return time.Now().Before(b.deadline) && sleep(ctx, b.pause-rand.N(b.pause/2))
}

// sleep waits for d. It returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func (c *client) await(ctx context.Context, timeout time.Duration, f func(context.Context) error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if c.abandoned.Load() >= maxAbandoned {
		return errAbandoned
	}

	cancelable, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(timeout, func() { cancel(errTimeout) })
	defer timer.Stop()
	ctx = context.WithValue(cancelable, progressKey{}, func() { timer.Reset(timeout) })

	var settled atomic.Bool // set by the first to finish: the call, or the wait for it
	call := ctxcall.Go(func() error {
		defer func() {
			if wasAbandoned := settled.Swap(true); wasAbandoned {
				c.abandoned.Add(-1)
			}
		}()
		return contain(c.log, func() error { return f(ctx) })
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

const opCreate = "create"

// create uploads an object. Its error matches fs.ErrExist if the name exists.
func (c *client) create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	extra := min(time.Duration(size/commitRate)*time.Second, maxCommitTimeout)
	_, err := send(ctx, c, request{opCreate, name, extra}, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, c.bucket.Create(ctx, name, progressReaderAt{ctx, content}, size)
	})
	return err
}

// read returns the result of use for the content of the named object, which must exist. use may outlive the request.
func read[T any](ctx context.Context, c *client, name string, use func(io.Reader) (T, error)) (T, error) {
	return send(ctx, c, request{"read", name, 0}, func(ctx context.Context) (T, error) {
		content, err := c.open(ctx, name, 0)
		if err != nil {
			var zero T
			return zero, err
		}
		defer func() { _ = content.Close() }() // nothing was written
		return use(content)
	})
}

// open returns the content of the named object from offset on. It must be called in a request.
func (c *client) open(ctx context.Context, name string, offset int64) (io.ReadCloser, error) {
	content, err := c.bucket.Open(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, missing(name)
	}
	if err != nil {
		return nil, err
	}

	r := progressReader{ctx, content}
	if seeker, ok := content.(io.Seeker); ok && offset > 0 {
		_, err = seeker.Seek(offset, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, r, offset)
	}
	if err != nil {
		return nil, errors.Join(err, content.Close())
	}
	return r, nil
}

// stream passes the content of the named object to use, in the caller's goroutine. It resumes a broken download.
func (c *client) stream(ctx context.Context, name string, use func(io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d := &download{ctx: ctx, client: c, name: name}
	d.start()
	defer func() { _ = d.pipe.Close() }() // never fails

	err := use(d)
	if d.err != nil && err != nil {
		return d.err // use may have taken a broken connection for a truncated object
	}
	return err
}

// A download reads an object with as many requests as it takes.
type download struct {
	ctx     context.Context
	client  *client
	name    string
	offset  int64
	pipe    *io.PipeReader // of the current request
	backoff backoff
	err     error // why the download has failed
}

// start requests the rest of the object.
func (d *download) start() {
	r, w := io.Pipe()
	d.pipe = r
	offset := d.offset
	go func() {
		_, err := sendOnce(d.ctx, d.client, request{"read", d.name, 0}, func(ctx context.Context) (int64, error) {
			content, err := d.client.open(ctx, d.name, offset)
			if err != nil {
				return 0, err
			}
			defer func() { _ = content.Close() }() // nothing was written
			return io.CopyBuffer(w, content, make([]byte, blockSize))
		})
		w.CloseWithError(err)
	}()
}

func (d *download) Read(b []byte) (int, error) {
	for {
		n, err := d.pipe.Read(b)
		d.offset += int64(n)
		if err == nil || err == io.EOF {
			d.backoff = backoff{}
			return n, err
		}
		if !d.client.mayRetry(err) || !d.backoff.wait(d.ctx) {
			d.err = err
			return 0, err
		}
		d.start()
	}
}

// list returns the names that begin with prefix, sort after the name after, and are accepted by parse.
func (c *client) list(ctx context.Context, prefix, after string, parse func(string) (int64, bool)) ([]string, error) {
	return send(ctx, c, request{"list", prefix, 0}, func(ctx context.Context) ([]string, error) {
		var names []string
		for name, err := range c.bucket.List(ctx, prefix, after) {
			if err != nil {
				return nil, err
			}
			ReportProgress(ctx)
			if _, ok := parse(name); ok {
				names = append(names, name)
			}
		}
		return names, nil
	})
}

func (c *client) delete(ctx context.Context, name string) error {
	_, err := send(ctx, c, request{"delete", name, 0}, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, c.bucket.Delete(ctx, name)
	})
	return err
}

type progressReader struct {
	ctx context.Context
	io.ReadCloser
}

func (p progressReader) Read(b []byte) (int, error) {
	defer ReportProgress(p.ctx)
	return p.ReadCloser.Read(b)
}

type progressReaderAt struct {
	ctx context.Context
	r   io.ReaderAt
}

func (p progressReaderAt) ReadAt(b []byte, offset int64) (int, error) {
	defer ReportProgress(p.ctx)
	return p.r.ReadAt(b, offset)
}
