package server

import (
	"context"
	"sync"
)

// task tracks a background operation that runs at most once at a time and that a client can abort.
type task struct {
	mu     sync.Mutex
	cancel context.CancelCauseFunc // nil while the task is not running
	over   chan struct{}
}

// begin marks the task as running and returns its context. It returns nil if the task is already running.
func (t *task) begin(ctx context.Context) context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cancel != nil {
		return nil
	}
	ctx, t.cancel = context.WithCancelCause(ctx)
	t.over = make(chan struct{})
	return ctx
}

func (t *task) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cancel(nil)
	t.cancel = nil
	close(t.over)
}

// abort cancels the task on behalf of the client c, and reports whether it was running. It waits for the task to
// end, unless c is in a transaction.
func (t *task) abort(c *conn) bool {
	t.mu.Lock()
	cancel := t.cancel
	over := t.over
	t.mu.Unlock()
	if cancel == nil {
		return false
	}
	cancel(errAborted)
	if c.tx == nil {
		c.sock.HandOver()
		<-over
	}
	return true
}
