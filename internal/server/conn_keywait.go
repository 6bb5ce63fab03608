package server

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// keyWait is the context in which a client's command waits for reserved keys. It is canceled when the server closes or
// the client is killed, and with a BUSY error when another client's script becomes busy.
//
// A blocking command is also canceled by CLIENT UNBLOCK and by a disconnect, so that it takes no element that nobody
// receives. Other commands outlive a disconnect, as in Redis, because a client may send a write and close at once.
type keyWait struct {
	context.Context // the server's context until the first wait

	c            *conn
	call         command.Keyed // the command, or nil for a script or EXEC
	waited       bool
	stopWatching func() // nil unless a blocking command has waited

	mu      sync.Mutex
	cancel  context.CancelCauseFunc // nil until the first wait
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
		if w.waited {
			if err := w.resume(); err != nil {
				return err
			}
		}
		return work(tx)
	})
}

// beginKeyWait returns the context for a command. The caller must call its end method.
func (c *conn) beginKeyWait(call command.Keyed) *keyWait {
	w := &c.keyWait
	w.Context, w.c, w.call = c.srv.ctx, c, call
	return w
}

// Done is called just before the client blocks, so it also frees the event loop for the other clients.
func (w *keyWait) Done() <-chan struct{} {
	c := w.c
	c.sock.HandOver()
	ctx, cancel := context.WithCancelCause(c.srv.scripts.UntilBusy(&c.script))
	blocking := w.call != nil && w.call.Wait() != nil
	w.Context, w.waited = ctx, true
	w.mu.Lock()
	if w.cancel != nil {
		w.cancel(nil)
	}
	if w.cancel, w.blocked = cancel, blocking; w.cause != nil || c.killed.Load() {
		w.fail(context.Canceled)
	}
	w.mu.Unlock()
	if blocking && w.stopWatching == nil && c.guest == nil { // a Host may be reading the connection
		w.stopWatching = c.afterDisconnect(w.abort)
	}
	return ctx.Done()
}

// Err returns the reason why the wait was canceled, or nil.
func (w *keyWait) Err() error { return context.Cause(w.Context) }

// resume is called when a command that has waited has its keys. It returns an error if the command must not run.
func (w *keyWait) resume() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blocked = false
	return w.cause
}

// end releases the resources of the command's waits.
func (w *keyWait) end() {
	if w.call = nil; !w.waited {
		return
	}
	if w.stopWatching != nil {
		w.stopWatching()
	}
	w.waited, w.stopWatching = false, nil
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cancel(nil)
	w.cancel, w.blocked, w.cause = nil, false, nil
}

// abort cancels a waiting command without a reply, which closes the connection. It may be called from any goroutine.
func (w *keyWait) abort() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancel != nil {
		w.fail(context.Canceled)
	}
}

// unblock cancels a waiting blocking command with cause, and reports whether there was one. It may be called from any
// goroutine.
func (w *keyWait) unblock(cause error) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.blocked || w.cause != nil {
		return false
	}
	w.fail(cause)
	return true
}

// fail cancels the wait with cause, unless it has an earlier cause. w.mu must be held.
func (w *keyWait) fail(cause error) {
	w.cause = cmp.Or(w.cause, cause)
	w.cancel(w.cause)
}
