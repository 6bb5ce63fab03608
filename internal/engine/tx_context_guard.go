package engine

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/ctxcall"
)

// A guardedContext is a caller's context for a wait for reserved keys. The waiter uses it while it holds stripes and
// places in queues, which a panic would keep for good. So if a method of the caller's context panics, the
// guardedContext is done, and the wait fails with its error as it does after a deadline.
type guardedContext struct {
	context.Context
	panicked atomic.Pointer[ctxcall.PanicError]
}

func guardContext(ctx context.Context) context.Context { return &guardedContext{Context: ctx} }

func (c *guardedContext) Done() (done <-chan struct{}) {
	if c.try(func() { done = c.Context.Done() }) {
		return done
	}
	return closedChannel
}

func (c *guardedContext) Err() (err error) {
	if c.try(func() { err = c.Context.Err() }) {
		return err
	}
	return fmt.Errorf("reside: the context has panicked while the call waited for a transaction: %w", c.panicked.Load())
}

func (c *guardedContext) Value(key any) (value any) {
	c.try(func() { value = c.Context.Value(key) })
	return value
}

// try calls f unless the context has panicked before, and reports whether f has returned.
func (c *guardedContext) try(f func()) (returned bool) {
	if c.panicked.Load() != nil {
		return false
	}
	defer func() {
		if v := recover(); v != nil {
			c.panicked.Store(ctxcall.Recovered(v))
		}
	}()
	f()
	return true
}
