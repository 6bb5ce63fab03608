package runner

import (
	"cmp"
	"context"
	"errors"

	"github.com/residedb/reside/internal/engine"
)

// Options configures a call to Update.
type Options struct {
	ReadOnly bool
	Watch    *engine.Watch // keys that must be unchanged, or nil
	Func     uintptr       // the entry point of the user's function, for the log
}

// Func is user code that runs as a transaction. Its context identifies calls that are made inside the transaction
// without joining it, so that they fail instead of deadlocking.
type Func func(ctx context.Context, s *Session) error

// ErrChanged is returned when a watched key was changed.
var ErrChanged = errors.New("reside: transaction aborted: a watched key was changed")

// Kind returns the name of this kind of transaction in log messages.
func (p *Options) Kind() string {
	switch {
	case p.ReadOnly:
		return "view"
	case p.Watch != nil:
		return "watch"
	}
	return "update"
}

// Update runs fn as one transaction that begins on keys, and reruns it until the transaction has all the keys that
// fn touches. All changes are rolled back if fn fails or panics, or if ctx is done or the engine is closed before fn
// returns.
func Update(ctx context.Context, e *engine.Engine, keys []engine.Key, p Options, fn Func) error {
	return new(Transaction).Update(ctx, e, keys, p, fn)
}

// A Transaction is the memory for one call of Update. A caller can allocate it together with its own state.
type Transaction struct {
	lease engine.Lease
	first Session
}

// IsFirst reports whether s is the session of the first run.
func (t *Transaction) IsFirst(s *Session) bool { return s == &t.first }

// Update is like the function [Update]. It may be called only once.
func (t *Transaction) Update(ctx context.Context, e *engine.Engine, keys []engine.Key, p Options, fn Func) error {
	rejected := Admit(ctx, e, 0)
	if rejected == nil && !p.ReadOnly {
		rejected = Overcommit(ctx, e, e.Admit(ctx))
	}
	if rejected != nil && !engine.OnlyGrowth(rejected) {
		return rejected
	}

	lease := &t.lease
	inner := t.lease.Init(ctx, e)
	defer lease.End()

	lease.Origin = engine.Origin{Kind: p.Kind(), Func: p.Func}
	err := lease.Begin(keys, p.ReadOnly)
	for s := &t.first; err == nil; s = new(Session) {
		s.lease = lease
		s.readOnly = p.ReadOnly
		s.diskFull = rejected
		if err = s.try(inner, p.Watch, fn); err != engine.ErrRestart {
			return s.end(ctx, e, err)
		}
		err = lease.Restart()
	}
	return err
}

// try runs fn once. It returns engine.ErrRestart if it has to run again.
func (s *Session) try(ctx context.Context, w *engine.Watch, fn Func) (err error) {
	returned := false
	defer func() {
		s.err = engine.ErrTxDone
		if !returned {
			_, _ = s.lease.Rollback()
		}
	}()

	if err = s.checkWatch(ctx, w); err == nil {
		err = fn(ctx, s)
	}
	returned = true

	if s.mustRestart {
		return engine.ErrRestart
	}
	if err != nil && errors.Is(err, engine.ErrRestart) {
		return engine.ErrRestart
	}
	return err
}

// checkWatch returns ErrChanged if a key of w has changed. w may be nil.
func (s *Session) checkWatch(ctx context.Context, w *engine.Watch) error {
	if w == nil {
		return nil
	}
	tx, err := s.lease.Enter(ctx, w.Keys(), false)
	if err != nil {
		return err
	}
	defer s.lease.Leave()
	stale, err := tx.Stale(w)
	if stale {
		err = ErrChanged
	}
	return err
}

// end commits the transaction and waits for durability. It rolls back instead if err is not nil, ctx is done, or
// the engine has failed.
func (s *Session) end(ctx context.Context, e *engine.Engine, err error) error {
	// The context is user code, which may panic while the lease still has its keys.
	decided := false
	defer func() {
		if !decided {
			_, _ = s.lease.Rollback()
		}
	}()
	if err == nil && s.wantsSync {
		ctx = s.CommitContext(ctx)
		err = e.CheckSync(ctx)
	}
	commits := err == nil && ctx.Err() == nil
	decided = true

	if commits {
		point, err := s.lease.Commit()
		if err != nil {
			return err
		}
		point.Wrote = point.Wrote || s.published
		return e.AwaitCommit(ctx, point)
	}

	point, closed := s.lease.Rollback()
	if closed != nil {
		return closed
	}
	return AwaitCommit(ctx, e, point, cmp.Or(e.Failure(), err, ctx.Err()))
}
