package runner

import (
	"cmp"
	"context"
	"errors"

	"github.com/residedb/reside/internal/engine"
)

// Session is the handle through which calls join a user transaction. It outlives the engine's transaction, so that
// late calls get an error.
type Session struct {
	lease       *engine.Lease
	draft       Draft // set instead of lease in a remote transaction
	readOnly    bool
	full        bool  // memory was exhausted at the start, so no call may add data
	diskFull    error // the error for calls that add data, if the disk was full at the start
	mustRestart bool  // the transaction must rerun, even if user code drops ErrRestart
	err         error // the error for all later calls
}

// Run runs work in the session's transaction, which stays open.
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

// Check returns an error if an operation with the requirements n may not run in the session.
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
	case n.Has(Grows):
		return s.diskFull
	}
	return nil
}

// DiskFull returns the error for calls that add data if the disk was full when the session began, or nil.
func (s *Session) DiskFull() error { return s.diskFull }

// Options configures a call to Update.
type Options struct {
	ReadOnly bool
	Watch    *engine.Watch // keys that must be unchanged, or nil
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

// Update runs fn as one transaction that begins on keys, and reruns it until the transaction holds all the keys that
// fn touches. All changes are rolled back if fn fails or panics, or if ctx is done or the engine is closed before fn
// returns.
func Update(ctx context.Context, e *engine.Engine, keys []engine.Key, p Options, fn Func) error {
	rejected := Admit(ctx, e, 0)
	if rejected == nil && !p.ReadOnly {
		rejected = e.Admit(ctx)
	}
	if rejected != nil && !engine.OnlyGrowth(rejected) {
		return rejected
	}
	both := new(struct { // one allocation instead of two
		lease engine.Lease
		first Session
	})
	lease, inner := &both.lease, both.lease.Init(ctx, e)
	defer lease.End()
	full, err := begin(ctx, lease, e, keys, p.ReadOnly)
	for s := &both.first; err == nil; s = new(Session) {
		s.lease, s.readOnly, s.full, s.diskFull = lease, p.ReadOnly, full, rejected
		if err = s.try(inner, p.Watch, fn); err != engine.ErrRestart {
			return s.end(ctx, e, err)
		}
		err = lease.Restart()
	}
	return err
}

// begin starts the lease's transaction on keys. Unless the transaction is read-only, it first evicts keys to get
// within MaxMemory. If nothing more can be evicted, it starts the transaction anyway and returns full == true.
func begin(ctx context.Context, lease *engine.Lease, e *engine.Engine, keys []engine.Key, readOnly bool) (full bool, err error) {
	if readOnly || e.Config().MaxMemory == 0 {
		return false, lease.Begin(keys, false)
	}
	for {
		err := e.AwaitMemory(ctx)
		if full = err == engine.ErrNoMemory; err != nil && !full {
			return false, err
		}
		if err := lease.Begin(keys, false); err != nil || full || !lease.OverLimit() {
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
	if s.mustRestart || err != nil && errors.Is(err, engine.ErrRestart) {
		return engine.ErrRestart
	}
	return err
}

// checkWatch returns ErrChanged if a key of w has changed. w may be nil.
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

// end commits the transaction and waits for durability. It rolls back instead if err is not nil, ctx is done, or
// the engine has failed.
func (s *Session) end(ctx context.Context, e *engine.Engine, err error) error {
	tx, closed := s.lease.Claim()
	if closed != nil {
		return closed
	}
	var m engine.CommitPoint
	if err != nil || ctx.Err() != nil || e.Failure() != nil {
		err = cmp.Or(e.Failure(), err, ctx.Err())
		tx.Guard(func() { m = tx.Rollback() })
		return AwaitCommit(ctx, e, m, err)
	}
	tx.Guard(func() { m = tx.Commit() })
	return e.AwaitCommit(ctx, m)
}
