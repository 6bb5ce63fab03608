// Package ctxcall calls code that is not the library's own, such as a caller's writer,
// reader or follower. It may take for ever; who waits for it does so no longer than a
// context lasts.
package ctxcall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"time"
)

// Grace is how long a call may go on when its context has ended. Most return by then, and
// what they were given is the caller's again. Others are left to themselves.
const Grace = time.Second

// Call is a call that was begun.
type Call struct {
	done     chan struct{}
	err      error
	panicked *PanicError
}

// Go begins a call, in a goroutine of its own.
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

// errGoexit: a call has ended its goroutine (runtime.Goexit).
var errGoexit = errors.New("reside: a function has not returned, but ended its goroutine")

// Done is closed when the call has returned.
func (c *Call) Done() <-chan struct{} { return c.done }

// Err is what the call has returned. Where it has panicked so does Err, with a *PanicError.
func (c *Call) Err() error {
	if c.panicked != nil {
		panic(c.panicked)
	}
	return c.err
}

// Outcome is Err for who hands a panic on to others: it is returned.
func (c *Call) Outcome() error {
	if c.panicked != nil {
		return c.panicked
	}
	return c.err
}

// Wait waits for the call. If ctx ends, and the call has not returned some time later, it
// is left to itself: then the error is that of ctx, and what the call uses must not be
// used by others any more.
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

// Do is Go and Wait.
func Do(ctx context.Context, f func() error) error {
	_, err := Go(f).Wait(ctx)
	return err
}

// PanicError is a panic of a call, for the goroutine that has waited for it.
type PanicError struct {
	Value any
	Stack []byte // of the call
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

// Error says what the panic was, and where.
func (p *PanicError) Error() string { return fmt.Sprintf("%v\n\n%s", p.Value, p.Stack) }

// Unwrap returns the value if it is an error.
func (p *PanicError) Unwrap() error {
	err, _ := p.Value.(error)
	return err
}

// Reader returns a reader of what another one has that ends with ctx: see Wait. It reads
// ahead, by up to 256 KiB.
func Reader(ctx context.Context, from io.Reader) io.Reader { return &reader{ctx: ctx, from: from} }

type reader struct {
	ctx  context.Context
	from io.Reader
	buf  []byte // the other one's for the time of a call
	rest []byte // was read, and not handed on
	err  error  // behind rest, for ever
}

const readSize = 256 << 10

// Read hands on what is there, or waits for more.
func (r *reader) Read(b []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		r.fill()
	}
	n := copy(b, r.rest)
	if r.rest = r.rest[n:]; n == 0 {
		return 0, r.err
	}
	return n, nil
}

func (r *reader) fill() {
	if r.err = r.ctx.Err(); r.err != nil {
		return
	}
	if r.buf == nil {
		r.buf = make([]byte, readSize)
	}
	n, buf := new(int), r.buf
	left, err := Go(func() (err error) {
		*n, err = r.from.Read(buf)
		return err
	}).Wait(r.ctx)
	if r.err = err; left {
		r.buf = nil
		return
	}
	r.rest = buf[:*n]
}
