package runner

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// A Call is the form of [Run] and [Session.Run] for a caller that does its work itself, instead of passing a [Work]:
//
//	defer c.Abort()
//	c.Begin, c.TryRead or c.Join
//	use c.Tx; after engine.ErrRestart, call c.Restart and use c.Tx again
//	c.Commit
//
// The zero value is ready to use, and so is a Call that has ended.
type Call struct {
	tx   *engine.Tx // nil unless the call holds its locks
	keys []engine.Key

	// These are set only in a user's transaction.
	session *Session
	before  engine.Progress // of tx, when the call joined it
}

// Tx returns the transaction that holds the call's locks. It changes with each restart.
func (c *Call) Tx() *engine.Tx { return c.tx }

// Begin begins a transaction on keys, which it retains. As for Run, the caller must first call [Admit] or [Check].
func (c *Call) Begin(ctx context.Context, e *engine.Engine, n Needs, keys []engine.Key) error {
	tx, err := begin(ctx, e, n, keys)
	if err != nil {
		return err
	}
	*c = Call{tx: tx, keys: keys}
	return nil
}

// TryRead is like Begin for work that only reads. It reports false instead of waiting for a user's transaction, or if
// the keys have changes that are not durable yet.
func (c *Call) TryRead(e *engine.Engine, keys []engine.Key) (began bool, _ error) {
	tx, err := e.TryRead(keys)
	if tx == nil || err != nil {
		return false, err
	}
	*c = Call{tx: tx, keys: keys}
	return true, nil
}

// Join locks keys in the transaction of s, which must not be on a remote server.
func (c *Call) Join(ctx context.Context, s *Session, n Needs, keys []engine.Key) error {
	if err := s.Check(n); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s.NoteSync(ctx, n)
	tx, err := s.enter(ctx, n, keys)
	if err != nil {
		return s.result(err)
	}
	*c = Call{tx: tx, session: s, before: tx.Progress()}
	tx.BeginCall()
	return nil
}

// Restart handles engine.ErrRestart: it waits for the lock that the work lacked. If it fails, the caller must pass the
// error to Commit.
func (c *Call) Restart(ctx context.Context) error {
	if c.session != nil {
		return c.extend(ctx)
	}

	// RestartCtx ends the old transaction in any case, so Abort must not find it.
	old := c.tx
	c.tx = nil
	tx, err := old.RestartCtx(ctx, c.keys...)
	if err != nil {
		return err
	}
	c.tx = tx
	return nil
}

// extend implements Restart in a user's transaction.
func (c *Call) extend(ctx context.Context) error {
	// The changes of one call cannot be undone alone, so the whole transaction has to run again.
	if c.tx.Progress() != c.before {
		return engine.ErrRestart
	}
	if err := c.session.lease.Extend(ctx); err != nil {
		return err
	}
	c.tx.BeginCall()
	return nil
}

// Commit ends the call, whose work has returned err, and returns the commit point to pass to [AwaitCommit]. A user's
// transaction stays open, and the point is then zero.
func (c *Call) Commit(err error) (point engine.CommitPoint) {
	switch {
	case c.session != nil:
		_ = c.session.result(err)
		c.session.lease.Leave()
	case c.tx != nil: // it is nil after a failed restart
		point = c.tx.Commit()
	}
	*c = Call{}
	return point
}

// Abort releases the locks of a call that a panic has interrupted; see [engine.Tx.Abort]. It does nothing after Commit.
func (c *Call) Abort() {
	if c.tx == nil {
		return
	}
	tx := c.tx
	session := c.session
	*c = Call{}
	if session == nil {
		tx.Abort()
		return
	}
	tx.Interrupted()
	session.lease.Leave()
}
