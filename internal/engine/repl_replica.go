package engine

import (
	"bytes"
	"context"
	"fmt"

	"github.com/residedb/reside/internal/effect"
)

// Replica reports whether the engine is a replica: only records change it.
func (e *Engine) Replica() bool { return e.replica.Load() }

// Promote makes a replica an engine that takes writes, and expires and evicts by itself.
// The transaction holds the whole store.
func (tx *Tx) Promote() {
	tx.eng.replica.Store(false)
	tx.eng.demoted = false
	tx.eng.timer.arm(tx.nextExpiry())
	if r := tx.eng.relay.Load(); r != nil {
		(*r).Promoted(tx)
	}
}

// Demote makes the engine a replica. A call that was admitted before gets ErrReplica from its first mutator. The
// transaction holds the whole store.
func (tx *Tx) Demote() {
	e := tx.eng
	e.demoted = true
	if e.replica.Swap(true) {
		return
	}
	if c := e.demotion.Swap(nil); c != nil {
		close(*c)
	}
}

// Demotion returns a channel that is closed when the engine next changes from a primary to a replica. Check the
// current role after calling it.
func (e *Engine) Demotion() <-chan struct{} {
	for {
		if c := e.demotion.Load(); c != nil {
			return *c
		}
		c := make(chan struct{})
		e.demotion.CompareAndSwap(nil, &c)
	}
}

// Demoted reports whether the engine has become a read-only replica, so that the transaction may not write.
func (tx *Tx) Demoted() bool {
	return tx.eng.demoted && (tx.serving || !tx.replaying) && !tx.eng.finishing && tx.eng.readOnly()
}

// Finish runs f, which may keep writing after it has demoted the engine. The transaction holds the whole store, and
// f does not end it.
func (tx *Tx) Finish(f func() error) error {
	e := tx.eng
	e.finishing = !e.replica.Load()
	defer func() { e.finishing = false }()
	return f()
}

// AllowWrites says whether calls may write to the engine while it is a replica.
func (e *Engine) AllowWrites(yes bool) { e.writable.Store(yes) }

func (e *Engine) readOnly() bool { return e.replica.Load() && !e.writable.Load() }

// KeyFilter reports whether a replica that has only some keys of its primary has such a one.
type KeyFilter func(db int, key []byte) bool

// SetKeyFilter makes the finders say ErrKeyNotReplicated of keys that are not of a part; nil is for all keys.
func (e *Engine) SetKeyFilter(has KeyFilter) {
	if has == nil {
		e.keyFilter.Store(nil)
	} else {
		e.keyFilter.Store(&has)
	}
}

// Partial reports whether the engine has a part of the keys only.
func (e *Engine) Partial() bool { return e.keyFilter.Load() != nil }

// checkKeyFilter is ErrKeyNotReplicated for a key that is missing because it is not of the part.
func (tx *Tx) checkKeyFilter(k Key) error {
	if has := tx.eng.keyFilter.Load(); has != nil && !tx.replaying && !(*has)(k.DB, bytes.Clone(k.B)) { // so that keys stay on stacks
		return ErrKeyNotReplicated
	}
	return nil
}

// Applier applies the records of a primary to a replica that others read meanwhile. It is
// for one goroutine, and nobody else changes the replica.
type Applier struct {
	eng *Engine
	in  effect.Reader
}

// NewApplier makes an applier for an engine.
func NewApplier(e *Engine) *Applier { return &Applier{eng: e} }

// Apply does what a record's transaction did, as one: it holds the stripes of the keys
// that the record is about. The number that the replica gives it is the one behind that
// of its last, whatever the record says, and its own record is the same byte for byte. A
// record that does not fit is ErrMalformed and changes nothing. The record is borrowed
// for the call.
func (a *Applier) Apply(rec Record) error {
	tx, err := a.eng.BeginCtx(context.Background(), []Key{a.firstKey(rec)}, false, true)
	if err != nil {
		return err
	}
	for {
		tx.Guard(func() {
			if err = a.run(tx, rec); err != ErrRestart {
				endApply(tx, rec, err)
			}
		})
		if err != ErrRestart {
			break
		}
		tx = tx.Restart()
	}
	if err != nil {
		return fmt.Errorf("record %d: %w", rec.Seq, err)
	}
	return nil
}

// endApply commits the transaction of a record, or rolls it back if applying the record failed.
func endApply(tx *Tx, rec Record, err error) {
	if err != nil {
		tx.Rollback()
		return
	}
	if tx.logging {
		tx.log = append(tx.log[:0], rec.Effects...)
	}
	tx.changes = max(tx.changes, 1) // so that it is numbered, even if all was so already
	tx.Commit()
}

// firstKey is the key that the record begins with.
func (a *Applier) firstKey(rec Record) Key {
	a.in.Reset(rec.Effects)
	if ef, ok := a.in.Next(); ok {
		return KeyOf(ef.Key)
	}
	return KeyOf(nil)
}

// run applies the effects of a record.
func (a *Applier) run(tx *Tx, rec Record) error {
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
