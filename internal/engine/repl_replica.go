package engine

import (
	"bytes"
	"cmp"
	"context"

	"github.com/residedb/reside/internal/effect"
)

// Replica reports whether the engine is a replica.
func (e *Engine) Replica() bool { return e.replica.Load() }

// Freeze marks a replica as a fixed copy, whose writes fail with ErrFrozen. It must be called after the data has
// been loaded, and before the engine is used. Code that would promote a replica or give it a primary must check Frozen
// first.
func (e *Engine) Freeze() {
	e.frozen = true
	e.demoted = true // the mutators then also stop a caller that does not use Admit
}

// Frozen reports whether Freeze has been called.
func (e *Engine) Frozen() bool { return e.frozen }

// ReplicaError returns the error with which the engine rejects writes while it is a replica.
func (e *Engine) ReplicaError() error {
	if e.frozen {
		return ErrFrozen
	}
	return cmp.Or(e.leadErr, ErrReplica)
}

// Promote turns a replica into a primary, which accepts writes and expires and evicts keys itself. The transaction
// must hold all stripes.
func (tx *Tx) Promote() {
	tx.eng.replica.Store(false)
	tx.eng.demoted = false
	tx.eng.MarkSynced()

	// arm does nothing on a replica. The existing TTLs have therefore not armed the timer, and this call must follow
	// the change of role.
	tx.eng.timer.arm(tx.nextExpiry())
	if propagator := tx.eng.propagator.Load(); propagator != nil {
		(*propagator).Promoted(tx)
	}
}

// Demote turns the engine into a replica. A write that has already passed Admit is still stopped: its first mutator
// returns ErrReplica. The transaction must hold all stripes.
func (tx *Tx) Demote() {
	e := tx.eng
	e.demoted = true

	// The role changes before the channel is taken. A caller of Demotion that gets a newer channel then sees the
	// role, and does not wait for a change that has already happened.
	if wasReplica := e.replica.Swap(true); wasReplica {
		return
	}
	e.ExpectFirstSync()
	if c := e.demotion.Swap(nil); c != nil {
		close(*c)
	}
}

// Demotion returns a channel that is closed when the engine next changes from a primary to a replica. The channel
// does not signal a change that has already happened, so the caller should get the channel first and then check
// Replica.
func (e *Engine) Demotion() <-chan struct{} {
	for {
		if c := e.demotion.Load(); c != nil {
			return *c
		}

		// Demote closes only the stored channel, so the loop returns that one even if another caller wins the race.
		c := make(chan struct{})
		e.demotion.CompareAndSwap(nil, &c)
	}
}

// Demoted reports whether the engine has become a read-only replica, so that the transaction may not write.
func (tx *Tx) Demoted() bool {
	if !tx.eng.demoted {
		return false
	}

	// The primary's changes are allowed. A blocked command that they wake is a local write, although it runs in the
	// same transaction.
	if tx.replaying && !tx.serving {
		return false
	}
	return !tx.eng.finishing && tx.eng.readOnly()
}

// Finish calls f, and lets f keep writing even if f itself turns the engine from a primary into a read-only
// replica. Such writes would otherwise fail with ErrReplica. The transaction must hold all stripes, and f must not
// end it.
func (tx *Tx) Finish(f func() error) error {
	e := tx.eng
	e.finishing = !e.replica.Load()
	defer func() { e.finishing = false }()
	return f()
}

// AllowWrites sets whether the engine accepts writes while it is a replica. A frozen engine never does.
func (e *Engine) AllowWrites(yes bool) { e.writable.Store(yes && !e.frozen) }

func (e *Engine) readOnly() bool { return e.replica.Load() && !e.writable.Load() }

// A ReplayContext marks the call of a single-key fast path as a write from the primary. The fast path then runs only
// on a replica, and ignores MaxMemory. The context must be passed to the fast path itself, not as the parent of
// another. The caller must have passed AdmitRecord.
type ReplayContext struct {
	context.Context
	// Begin is called with the key's stripe locked, before any change. If it fails, the fast path declines.
	Begin func() error
}

// begin reports whether the write may proceed on e. The caller must hold a stripe, so that the role cannot change.
func (c *ReplayContext) begin(e *Engine) bool {
	return e.replica.Load() && !e.closed.Load() && c.Begin() == nil
}

// KeyFilter reports whether a partial replica copies the given key from its primary.
type KeyFilter func(db int, key []byte) bool

// SetKeyFilter declares which keys a partial replica copies from its primary. Looking up a missing key that the
// filter rejects then returns ErrKeyNotReplicated. A nil filter accepts all keys.
func (e *Engine) SetKeyFilter(has KeyFilter) {
	if has == nil {
		e.keyFilter.Store(nil)
	} else {
		e.keyFilter.Store(&has)
	}
}

// Partial reports whether the engine holds only a subset of its primary's keys.
func (e *Engine) Partial() bool { return e.keyFilter.Load() != nil }

// checkKeyFilter returns ErrKeyNotReplicated if the missing key k is outside the subset that a partial replica
// copies.
func (tx *Tx) checkKeyFilter(k Key) error {
	if tx.replaying || tx.eng.copiesKey(k) {
		return nil
	}
	return ErrKeyNotReplicated
}

// copiesKey reports whether the engine would have k if its primary did.
func (e *Engine) copiesKey(k Key) bool {
	// Passing k.B itself to a function value would make the keys of all lookups escape to the heap.
	has := e.keyFilter.Load()
	return has == nil || (*has)(k.DB, bytes.Clone(k.B))
}

// Applier applies a primary's records to a replica that is being read concurrently. It is not safe for concurrent
// use, and must be the replica's only writer.
type Applier struct {
	eng *Engine
	in  effect.Reader
}

// NewApplier returns an Applier for e.
func NewApplier(e *Engine) *Applier { return &Applier{eng: e} }

// Apply applies rec atomically, locking only the stripes of its keys. The replica assigns its own next sequence
// number, regardless of rec.Seq, and logs the same effects byte for byte. If the record is invalid, Apply returns
// ErrMalformed and changes nothing. It does not retain rec.
//
// Apply has no context, so it is only for an engine without user transactions.
func (a *Applier) Apply(rec Record) error { return a.ApplyCtx(context.Background(), rec) }

// ApplyCtx is like Apply, but fails and changes nothing if ctx is done while a lease has reserved one of the keys.
// A wait calls the [WaitHook] of ctx.
func (a *Applier) ApplyCtx(ctx context.Context, rec Record) error {
	return Attempt(ctx, func(ctx context.Context) error { return a.apply(ctx, rec) })
}

func (a *Applier) apply(ctx context.Context, rec Record) error {
	tx, err := a.eng.BeginCtx(ctx, Plan{Keys: []Key{a.firstKey(rec.Effects)}, Undo: true})
	if err != nil {
		return err
	}

	// Only the first key is locked in advance, so a later one may force a restart. The undo log then reverts the
	// effects so far, which would otherwise be applied twice.
	for {
		tx.Guard(func() {
			if err = a.run(tx, rec); err != ErrRestart {
				endApply(tx, rec, err)
			}
		})
		if err != ErrRestart {
			break
		}
		tx, err = tx.RestartCtx(ctx)
		if err != nil {
			return err
		}
	}
	if err != nil {
		return recordError(rec.Seq, err)
	}
	return nil
}

// endApply commits the transaction of a record, or rolls it back if applying the record failed.
func endApply(tx *Tx, rec Record, err error) {
	if err != nil {
		tx.Rollback()
		return
	}

	// The mutators have recorded effects of their own, but those can differ: one that changes nothing may record
	// nothing.
	if tx.logging {
		tx.log = append(tx.log[:0], rec.Effects...)
	}
	tx.changes = max(tx.changes, 1) // force a sequence number even if the effects changed nothing
	tx.Commit()
}

// Prefetch warms the CPU cache for the first MaxPrefetch of the next n records, whose effects the callback returns.
func (a *Applier) Prefetch(n int, effects func(i int) []byte) {
	var keys [MaxPrefetch]Key
	n = min(n, len(keys))
	for i := range n {
		keys[i] = a.firstKey(effects(i))
	}
	a.eng.prefetchKeys(keys[:n])
}

// firstKey returns the key of the first of the encoded effects, or the empty key if there is none.
func (a *Applier) firstKey(effects []byte) Key {
	a.in.Reset(effects)
	if ef, ok := a.in.Next(); ok {
		return KeyOf(ef.Key).In(ef.DB)
	}
	return KeyOf(nil)
}

// run applies the effects of a record.
func (a *Applier) run(tx *Tx, rec Record) error {
	// This is set for each attempt, because a restarted transaction does not inherit it.
	tx.replaying = true
	tx.SetNow(rec.Clock)
	a.in.Reset(rec.Effects)
	for ef, ok := a.in.Next(); ok; ef, ok = a.in.Next() {
		if err := tx.Apply(ef); err != nil {
			return err
		}
	}
	return a.in.Err()
}
