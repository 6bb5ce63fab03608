package server

import (
	"context"
	"sync"
	"time"
)

// shutdowns tracks the shutdown that waits for replicas. A server has at most one.
type shutdowns struct {
	mu      sync.Mutex
	current *pendingShutdown
}

// pendingShutdown is a shutdown that waits for replicas, or takes the last snapshot after that.
type pendingShutdown struct {
	ctx      context.Context // ends at the deadline, or when it is aborted
	cancel   context.CancelFunc
	deadline time.Time

	aborted, committed bool // guarded by shutdowns.mu; at most one is set

	done   chan struct{} // closed when failed is set
	failed bool          // the server keeps serving
}

// begin returns the pending shutdown, and reports whether this call began it. That caller must call end.
func (s *shutdowns) begin(ctx context.Context, timeout time.Duration) (p *pendingShutdown, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil {
		return s.current, false
	}
	p = &pendingShutdown{deadline: time.Now().Add(timeout), done: make(chan struct{})}
	p.ctx, p.cancel = context.WithDeadline(ctx, p.deadline)
	s.current = p
	return p, true
}

// pending returns the pending shutdown, or nil.
func (s *shutdowns) pending() *pendingShutdown {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// commit ends the period in which a shutdown can be aborted. It reports false if it was aborted.
func (s *shutdowns) commit(p *pendingShutdown) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.committed = !p.aborted
	return p.committed
}

// end publishes the outcome. A successful shutdown stays pending, so that no other one begins.
func (s *shutdowns) end(p *pendingShutdown, failed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.failed = failed; failed {
		s.current = nil
	}
	p.cancel()
	close(p.done)
}

// abort aborts the pending shutdown, and reports whether there was one. It waits until writes are no longer paused,
// unless the client holds keys.
func (s *shutdowns) abort(c *conn) bool {
	s.mu.Lock()
	p := s.current
	ok := p != nil && !p.committed
	if ok {
		p.aborted = true
		p.cancel()
	}
	s.mu.Unlock()
	if ok && c.tx == nil {
		c.line.HandOver()
		<-p.done
	}
	return ok
}
