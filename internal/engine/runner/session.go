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
	full        bool  // memory was exhausted when the current script began
	diskFull    error // the error for calls that add data, if the disk was full at the start
	mustRestart bool  // the transaction must rerun, even if user code drops ErrRestart
	wantsSync   bool  // a write has asked for a sync, which the commit must wait for
	published   bool  // see NoteMessage
	err         error // the error for all later calls

	// LoopEpoch tells the loops of package table when the transaction first wrote a record. It is 0 until then.
	LoopEpoch uint64
}

// RunKey runs work, a command that uses only the given key, in the session's transaction, which stays open.
func (s *Session) RunKey(ctx context.Context, n Needs, key *engine.Key, work Work) error {
	if s.draft != nil {
		return s.Run(ctx, n, nil, work)
	}
	if err := s.Check(n); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s.NoteSync(ctx, n)

	tx, err := s.lease.EnterKey(ctx, key)
	if err != nil {
		return s.result(err)
	}
	if n.Has(Grows) && tx.OverLimit() {
		s.lease.Leave()
		return s.Run(ctx, n, []engine.Key{*key}, work)
	}
	return s.run(ctx, tx, work)
}

// Run runs work in the session's transaction, which stays open. work may use other keys besides the given ones. With
// the requirement Undo, it may run several commands.
func (s *Session) Run(ctx context.Context, n Needs, keys []engine.Key, work Work) error {
	if err := s.Check(n); err != nil {
		return err
	}
	s.NoteSync(ctx, n)
	if s.draft != nil {
		return s.runDraft(ctx, work)
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	tx, err := s.enter(ctx, n, keys)
	if err != nil {
		return s.result(err)
	}
	return s.run(ctx, tx, work)
}

// enter enters the lease for work with the requirements n, and makes room for any data that the work may add.
//
// The limit is checked for each call, because any number of transactions can be between two writes. It is checked under
// the lock, for the reason that [engine.Tx.OverLimit] gives.
func (s *Session) enter(ctx context.Context, n Needs, keys []engine.Key) (*engine.Tx, error) {
	script := n.Has(Undo) && !n.Has(NoWrites) && !s.readOnly
	s.full = false
	overcommitted := false
	for {
		tx, err := s.lease.Enter(ctx, keys, n.Has(AllKeys))
		if err != nil {
			return nil, err
		}
		mayGrow := n.Has(Grows) || (script && !s.full)
		if !mayGrow || overcommitted || !tx.OverLimit() {
			return tx, nil
		}

		// Eviction locks arbitrary stripes, and would deadlock on those of this call.
		e := tx.Engine()
		s.lease.Leave()
		err = s.lease.AwaitMemory(ctx)
		if err != nil {
			err = Overcommit(ctx, e, err)
			overcommitted = err == nil
		}
		if err == engine.ErrNoMemory && !n.Has(Grows) {
			s.full = true // the script runs, because it may only read or delete
		} else if err != nil {
			return nil, err
		}
	}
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
		tx.BeginCall()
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
	case n.Has(Grows):
		return s.diskFull
	}
	return nil
}

// NoteSync makes the commit wait for a sync if ctx, the context of a call with the requirements n, asks for one.
func (s *Session) NoteSync(ctx context.Context, n Needs) {
	if n.Has(Writes|Undo) && engine.WantsSync(ctx) {
		s.wantsSync = !s.readOnly
	}
}

// NoteMessage records that a call has published a message; see [engine.Tx.HasMessages].
func (s *Session) NoteMessage() { s.published = true }

// CommitContext returns ctx, the context of the transaction, with a request for a sync if one of its calls has made one.
func (s *Session) CommitContext(ctx context.Context) context.Context {
	if s.wantsSync {
		return engine.WithSync(ctx)
	}
	return ctx
}

// OutOfMemory reports whether the store was full when the running work, which has the requirement Undo, began.
func (s *Session) OutOfMemory() bool { return s.full }

// DiskFull returns the error for calls that add data if the disk was full when the session began, or nil.
func (s *Session) DiskFull() error { return s.diskFull }
