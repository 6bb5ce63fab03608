package runner

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// Session is the handle through which calls join a user transaction. It outlives the engine's transaction, so that
// late calls get an error.
type Session struct {
	lease       *engine.Lease
	draft       Draft // set instead of lease in a remote transaction
	readOnly    bool
	full        bool  // memory was exhausted at the start, so no call may add data
	limited     bool  // the store has a memory limit, and the transaction has not added data yet
	diskFull    error // the error for calls that add data, if the disk was full at the start
	mustRestart bool  // the transaction must rerun, even if user code drops ErrRestart
	err         error // the error for all later calls
}

// RunKey runs work, a command that uses only the given key, in the session's transaction, which stays open.
func (s *Session) RunKey(ctx context.Context, n Needs, key *engine.Key, work Work) error {
	if err := s.Check(n); err != nil || s.draft != nil || s.mustCheckMemory(n) {
		return s.Run(ctx, n, []engine.Key{*key}, work)
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	tx, err := s.lease.EnterKey(ctx, key)
	if err != nil {
		return s.result(err)
	}
	return s.run(ctx, tx, work)
}

// Run runs work in the session's transaction, which stays open. work may use other keys besides the given ones. With
// the requirement Undo, it may run several commands.
func (s *Session) Run(ctx context.Context, n Needs, keys []engine.Key, work Work) error {
	if err := s.Check(n); err != nil {
		return err
	}
	if s.draft != nil {
		return s.runDraft(ctx, work)
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	tx, err := s.lease.Enter(ctx, keys, n.Has(AllKeys), n.Has(Undo))
	if err == nil && s.mustCheckMemory(n) {
		tx, err = s.ensureMemory(ctx, tx, n, keys)
	}
	if err != nil {
		return s.result(err)
	}
	return s.run(ctx, tx, work)
}

// mustCheckMemory reports whether a call with the requirements n is the first that adds data to a store with a limit.
func (s *Session) mustCheckMemory(n Needs) bool { return s.limited && n.Has(Grows) }

// ensureMemory evicts keys if other writers have filled the store since the transaction began. Any number of
// transactions can be running, so the check at their start does not bound the excess.
func (s *Session) ensureMemory(ctx context.Context, tx *engine.Tx, n Needs, keys []engine.Key) (_ *engine.Tx, err error) {
	e := tx.Engine()
	for freed := true; freed && err == nil && tx.OverLimit(); {
		s.lease.Leave()
		if freed, err = e.EvictUnreserved(); err == nil {
			tx, err = s.lease.Enter(ctx, keys, n.Has(AllKeys), n.Has(Undo))
		}
	}

	s.limited = err != nil
	s.full = err == engine.ErrNoMemory
	return tx, err
}

// run runs work in tx, which the caller has entered, and leaves the lease.
func (s *Session) run(ctx context.Context, tx *engine.Tx, work Work) (err error) {
	returned := false
	defer func() {
		if !returned {
			tx.Interrupted()
		}
		s.lease.Leave()
	}()

	before := tx.Progress()
	for err == nil {
		err = work(tx)
		if err != engine.ErrRestart || tx.Progress() != before {
			break
		}
		err = s.lease.Extend(ctx)
	}
	returned = true
	return s.result(err)
}

// result returns err, the result of a call, and notes whether the transaction has to restart.
func (s *Session) result(err error) error {
	s.mustRestart = err == engine.ErrRestart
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
