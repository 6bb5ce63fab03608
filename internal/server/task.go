package server

import (
	"context"
	"errors"
	"sync"
)

// task is something of which one at a time is under way, and which a client can abort.
type task struct {
	mu     sync.Mutex
	cancel context.CancelCauseFunc // nil while there is none
	over   chan struct{}
}

var errAborted = errors.New("aborted by a client")

// begin returns the context of a new one, nil if one is under way.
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

// abort ends it, and reports whether there was one. It waits for that, unless the client holds keys.
func (t *task) abort(c *conn) bool {
	t.mu.Lock()
	cancel, over := t.cancel, t.over
	t.mu.Unlock()
	if cancel == nil {
		return false
	}
	if cancel(errAborted); c.tx == nil {
		c.line.HandOver()
		<-over
	}
	return true
}
