package runner

import (
	"cmp"
	"context"
	"errors"

	"github.com/residedb/reside/internal/engine"
)

// Session is a transaction of a user's, as those see it who work in it. It outlives the
// engine's, so that whoever comes too late is refused.
type Session struct {
	lease       *engine.Lease
	draft       Draft // set instead of lease in a remote transaction
	readOnly    bool
	full        bool  // memory was used up when it began, so nothing may add to it
	mustRestart bool  // it has to be run again, even if its code drops the error
	err         error // why nothing may be run any more
}

// Run runs work inside the transaction, which goes on.
func (s *Session) Run(ctx context.Context, n Needs, work Work) error {
	if err := s.Check(n); err != nil {
		return err
	}
	if s.draft != nil {
		return s.runDraft(ctx, work)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	tx, err := s.lease.Enter()
	if err != nil {
		return err
	}
	returned := false
	defer func() {
		if !returned {
			tx.Interrupted()
		}
		s.lease.Leave()
	}()
	err = work(tx)
	returned = true
	s.mustRestart = err == engine.ErrRestart
	tx.ResetArena()
	return err
}

// Check says why work with such needs may not be run.
func (s *Session) Check(n Needs) error {
	switch {
	case s.err != nil:
		return s.err
	case s.mustRestart:
		return engine.ErrRestart
	case s.readOnly && n.Has(Writes):
		return engine.ErrReadOnly
	case s.full && n.Has(Grows):
		return engine.ErrNoMemory
	}
	return nil
}

// Options is how an Update begins.
type Options struct {
	Keys     []engine.Key // that are known beforehand
	ReadOnly bool
	Watch    *engine.Watch // nil for none
}

// Func is code of a user's. Its context tells calls that are made in the transaction without
// having joined it.
type Func func(ctx context.Context, s *Session) error

// ErrChanged says that a watched key was changed.
var ErrChanged = errors.New("reside: a watched key was changed")

// Kind is what a log calls such a transaction.
func (p *Options) Kind() string {
	switch {
	case p.ReadOnly:
		return "view"
	case p.Watch != nil:
		return "watch"
	}
	return "update"
}

// Update runs fn as one transaction, again and again until it could have all keys that it
// touched. If fn fails or panics, ctx has ended, or the engine is closed before fn returns, all is undone.
func Update(ctx context.Context, e *engine.Engine, p Options, fn Func) error {
	needs := Writes
	if p.ReadOnly {
		needs = 0
	}
	if err := Admit(ctx, e, needs); err != nil {
		return err
	}
	lease, inner := e.Lease(ctx)
	defer lease.End()
	full, err := begin(ctx, lease, e, &p)
	for err == nil {
		s := &Session{lease: lease, readOnly: p.ReadOnly, full: full}
		if err = s.try(inner, p.Watch, fn); err != engine.ErrRestart {
			return s.end(ctx, e, err)
		}
		err = lease.Restart()
	}
	return err
}

// begin takes the keys, and makes room for what may be added; full is true if there is
// none.
func begin(ctx context.Context, lease *engine.Lease, e *engine.Engine, p *Options) (full bool, err error) {
	if p.ReadOnly {
		return false, lease.Begin(p.Keys, false)
	}
	for {
		err := e.AwaitMemory(ctx)
		if full = err == engine.ErrNoMemory; err != nil && !full {
			return false, err
		}
		if err := lease.Begin(p.Keys, false); err != nil || full || !lease.OverLimit() {
			return full, err
		}
		if err := lease.Rollback(); err != nil {
			return full, err
		}
	}
}

// try runs fn once. It returns engine.ErrRestart if it has to run again.
func (s *Session) try(ctx context.Context, w *engine.Watch, fn Func) (err error) {
	returned := false
	defer func() {
		s.err = engine.ErrTxDone
		if !returned {
			_ = s.lease.Rollback()
		}
	}()
	if err = s.checkWatch(w); err == nil {
		err = fn(ctx, s)
	}
	returned = true
	if s.mustRestart || errors.Is(err, engine.ErrRestart) {
		return engine.ErrRestart
	}
	return err
}

// checkWatch fails if a watched key was changed.
func (s *Session) checkWatch(w *engine.Watch) error {
	if w == nil {
		return nil
	}
	tx, err := s.lease.Enter()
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

// end commits what fn has done, or undoes it.
func (s *Session) end(ctx context.Context, e *engine.Engine, err error) error {
	tx, closed := s.lease.Claim()
	if closed != nil {
		return closed
	}
	var m engine.CommitPoint
	if err = cmp.Or(e.Failure(), err, ctx.Err()); err != nil {
		tx.Guard(func() { m = tx.Rollback() })
		_ = e.AwaitCommit(ctx, m) // err may reveal data that is not durable yet
		return err
	}
	tx.Guard(func() { m = tx.Commit() })
	return e.AwaitCommit(ctx, m)
}
