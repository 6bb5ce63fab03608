// Package ctxcall calls user-supplied code, such as a writer, reader or follower, that may block indefinitely. The
// call runs in its own goroutine, so the caller can stop waiting when its context is done.
package ctxcall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"time"
)

// Grace is how long Wait keeps waiting after the context is done. Most calls return within it, so that the caller
// can reuse their arguments. The others are abandoned.
const Grace = time.Second

// WithGrace returns a context that has the values of ctx, and is canceled when ctx has been done for Grace. It is for
// the steps that complete a change which can no longer be undone.
func WithGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	extended, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		over := time.NewTimer(Grace)
		defer over.Stop()
		select {
		case <-over.C:
			cancel()
		case <-extended.Done():
		}
	})
	return extended, func() {
		stop()
		cancel()
	}
}

// Mask returns err, or only its text if it matches a context's error or the cause of ctx. It is for the error of a call
// that has taken effect, because callers take a context's error to mean that they may repeat the call.
func Mask(ctx context.Context, err error) error {
	for _, target := range []error{context.Canceled, context.DeadlineExceeded, ctx.Err(), context.Cause(ctx)} {
		if target != nil && errors.Is(err, target) {
			return errors.New(err.Error())
		}
	}
	return err
}

// A Call is a function call that runs in its own goroutine.
type Call struct {
	done     chan struct{}
	err      error
	panicked *PanicError
}

// Go calls f in a new goroutine.
func Go(f func() error) *Call {
	c := &Call{done: make(chan struct{}), err: errGoexit}
	go func() {
		defer close(c.done)
		defer func() {
			if v := recover(); v != nil {
				c.panicked = Recovered(v)
			}
		}()
		c.err = f()
	}()
	return c
}

// errGoexit is the result of a call that ended its goroutine with runtime.Goexit.
var errGoexit = errors.New("reside: callback exited its goroutine without returning (runtime.Goexit)")

// Done returns a channel that is closed when the call has returned.
func (c *Call) Done() <-chan struct{} { return c.done }

// Err returns the result of the finished call. If the call panicked, Err panics with a *PanicError.
func (c *Call) Err() error {
	if c.panicked != nil {
		panic(c.panicked)
	}
	return c.err
}

// Outcome returns the error of the finished call. If the call panicked, Outcome returns a *PanicError, whereas Err
// would panic with it.
func (c *Call) Outcome() error {
	if c.panicked != nil {
		return c.panicked
	}
	return c.err
}

// Wait waits for the call and returns its error. If the call has not returned within Grace after ctx is done, Wait
// abandons it and returns the cause of ctx. Memory that an abandoned call uses must not be reused.
func (c *Call) Wait(ctx context.Context) (abandoned bool, err error) {
	select {
	case <-c.done:
		return false, c.Err()
	case <-ctx.Done():
	}
	over := time.NewTimer(Grace)
	defer over.Stop()
	select {
	case <-c.done:
		return false, c.Err()
	case <-over.C:
		return true, context.Cause(ctx)
	}
}

// Do calls f in a new goroutine and waits for it as Call.Wait does.
func Do(ctx context.Context, f func() error) error {
	_, err := Go(f).Wait(ctx)
	return err
}

// A PanicError carries the panic of a call to the goroutine that waited for it.
type PanicError struct {
	Value any
	Stack []byte // stack of the panicking goroutine
}

// Recovered wraps a recovered value with the current stack, unless it is a *PanicError already.
func Recovered(v any) *PanicError {
	if p, ok := v.(*PanicError); ok {
		return p
	}
	return &PanicError{v, debug.Stack()}
}

// Origin returns the value and the stack of the original panic.
func (p *PanicError) Origin() (value any, stack []byte) { return p.Value, p.Stack }

// Error returns the panic value and its stack.
func (p *PanicError) Error() string { return fmt.Sprintf("%v\n\n%s", p.Value, p.Stack) }

// Unwrap returns the panic value if it is an error, and nil otherwise.
func (p *PanicError) Unwrap() error {
	err, _ := p.Value.(error)
	return err
}

// Reader wraps src in a reader that stops blocking when ctx is done. A blocked read of src is then abandoned, as
// described at Call.Wait. The reader reads ahead by up to 256 KiB.
func Reader(ctx context.Context, src io.Reader) io.Reader { return &reader{ctx: ctx, from: src} }

type reader struct {
	ctx  context.Context
	from io.Reader
	buf  []byte // owned by from during a call
	rest []byte // read but not yet returned
	err  error  // sticky; returned once rest is empty
}

const readSize = 256 << 10

// Read returns buffered data, or waits for more if there is none.
func (r *reader) Read(b []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		r.fill()
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	if n == 0 {
		return 0, r.err
	}
	return n, nil
}

func (r *reader) fill() {
	r.err = r.ctx.Err()
	if r.err != nil {
		return
	}
	if r.buf == nil {
		r.buf = make([]byte, readSize)
	}
	n := new(int)
	buf := r.buf
	left, err := Go(func() (err error) {
		*n, err = r.from.Read(buf)
		return err
	}).Wait(r.ctx)
	r.err = err
	if left {
		r.buf = nil
		return
	}
	r.rest = buf[:*n]
}
