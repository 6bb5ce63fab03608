package server

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// keyWait is the context in which a client's command waits for reserved keys. It is canceled when the server closes or
// the client is killed, and with a BUSY error when another client's script becomes busy.
//
// A blocking command is also canceled by CLIENT UNBLOCK and by a disconnect, so that it cannot pop an element and lose
// it. Other commands outlive a disconnect, as in Redis, because a client may send a write and close at once.
type keyWait struct {
	context.Context // the server's context until the first wait

	conn  *conn
	call  command.Keyed             // the command, or nil for a script or EXEC
	state atomic.Pointer[waitState] // nil until the command's first wait
}

// waitState is the state of a command that has waited for keys. It is separate to keep idle connections small.
type waitState struct {
	stopWatching func() // nil unless the command is a blocking command

	mu      sync.Mutex
	cancel  context.CancelCauseFunc // cancels the latest wait; nil before the first
	blocked bool                    // a blocking command is waiting
	cause   error                   // why the command must not run, or nil
}

// errUnblockedTimeout is the cause with which CLIENT UNBLOCK TIMEOUT cancels a keyWait.
var errUnblockedTimeout = errors.New("server: internal signal: the blocking command must reply as after a timeout")

// transact runs work in a new transaction on behalf of the client.
func (c *conn) transact(n runner.Needs, keys []engine.Key, work runner.Work) (engine.CommitPoint, error) {
	return c.transactCall(nil, n, keys, work)
}

// transactCall is like transact for work that runs the single command call.
func (c *conn) transactCall(call command.Keyed, n runner.Needs, keys []engine.Key, work runner.Work) (engine.CommitPoint, error) {
	w := c.beginKeyWait(call)
	defer w.end()
	return runner.Run(w, c.eng, n, keys, func(tx *engine.Tx) error {
		if s := w.state.Load(); s != nil {
			if err := s.resume(); err != nil {
				return err
			}

			// The client has reported a failure, and may be retrying the command on another connection.
			if _, timedOut := c.sock.ClientClosed(); timedOut {
				return context.Canceled
			}
		}
		return work(tx)
	})
}

// beginKeyWait returns the context for a command. The caller must call its end method.
func (c *conn) beginKeyWait(call command.Keyed) *keyWait {
	w := &c.keyWait
	w.Context = c.srv.ctx
	w.conn = c
	w.call = call
	return w
}

// Done is called just before the client blocks, so it also frees the event loop for the other clients. An inline
// command must not block, so its wait ends at once, with errMove.
func (w *keyWait) Done() <-chan struct{} {
	c := w.conn
	if c.sock.Inline() {
		w.Context = moveContext
		return w.Context.Done()
	}
	s := w.state.Load()
	c.sock.HandOver()
	blocking := w.call != nil && w.call.Wait() != nil
	if s == nil {
		s = new(waitState)
		w.state.Store(s)
		if blocking && c.guest == nil { // a Host may be reading the connection
			s.stopWatching = c.afterDisconnect(s.abort)
		}
		if c.killed.Load() {
			s.abort()
		}
	}
	w.Context = s.begin(c.srv.scripts.UntilBusy(&c.script), blocking)
	return w.Context.Done()
}

// Err returns the reason why the wait was canceled, or nil.
func (w *keyWait) Err() error { return context.Cause(w.Context) }

// waited reports whether the command has waited.
func (w *keyWait) waited() bool { return w.state.Load() != nil }

// end releases the resources of the command's waits.
func (w *keyWait) end() {
	w.call = nil
	if s := w.state.Load(); s != nil {
		if s.stopWatching != nil {
			s.stopWatching()
		}
		s.abort()
		w.state.Store(nil)
	}
}

// begin returns the context for the next wait.
func (s *waitState) begin(parent context.Context, blocking bool) (ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cancel != nil {
		s.cancel(nil)
	}
	ctx, s.cancel = context.WithCancelCause(parent)
	s.blocked = blocking
	if s.cause != nil {
		s.cancel(s.cause)
	}
	return ctx
}

// resume is called when the command has its keys. It returns an error if the command must not run.
func (s *waitState) resume() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocked = false
	return s.cause
}

// abort cancels the command without a reply, which closes the connection. It may be called from any goroutine.
func (s *waitState) abort() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cause = context.Canceled
	if s.cancel != nil {
		s.cancel(s.cause)
	}
}

// unblock cancels a waiting blocking command with cause, and reports whether there was one. It may be called from any
// goroutine.
func (w *keyWait) unblock(cause error) bool {
	s := w.state.Load()
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.blocked || s.cause != nil {
		return false
	}
	s.cause = cause
	s.cancel(cause)
	return true
}
