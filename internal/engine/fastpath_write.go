package engine

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/engine/protected"
)

// This file implements the write fast path. It updates a key under the stripe lock, without a Tx, and passes the
// effect to the journal. If it declines, it changes nothing, and the caller must run the command in a transaction. The
// package comment lists the conditions.
//
// A parameter named second is the Unix time to record as the key's last access, or 0 for none. A returned
// CommitPoint must be passed to AwaitCommit before the result is exposed.

// WriteGuard holds a stripe's lock during a fast-path write. The holder calls Record for each change and then
// Release, or calls Cancel. See also [WriteGuard.Guard].
type WriteGuard struct {
	stripe *stripe
	obj    *object // the acquired collection, or nil
	second uint32  // the access time to record in obj
	guardFlags
}

// guardFlags is part of WriteGuard. It is a separate struct because the compiler keeps only structs of at most four
// fields in registers.
type guardFlags struct {
	existed bool // obj was not created for this write
	isCopy  bool // obj belongs to a workingCopy
	logging bool
	changed bool
}

// AcquireWrite is the fast path for changing a few elements of a collection. name is the keyspace event of the
// change. It locks the key's stripe and returns the collection, and the caller must call Release promptly. If the key
// is missing and create is set, it creates an empty collection, the zero value of its type.
//
// AcquireWrite returns a nil collection, with nothing locked, if the caller must use a transaction instead, for
// example because the key does not hold a collection of this kind, or because a field has a TTL.
func (e *Engine) AcquireWrite(
	ctx context.Context, k *Key, kind Kind, name event.Name, create bool, second uint32,
) (guard WriteGuard, coll Collection) {
	guard, ent := e.lockFast(ctx, k, kind, name, create, 0)
	if guard.stripe == nil {
		return guard, nil
	}

	guard.second = second
	guard.existed = ent != nil
	if !guard.existed || ent.packed() {
		return guard.withoutObject(k, kind, name, ent)
	}
	guard.obj = ent.asObject()
	if k.Elems != nil || guard.obj.checkState().typ != nil {
		return guard.withElems(k.Elems, name)
	}
	return guard, guard.obj.coll
}

// withoutObject returns the results of AcquireWrite for k, whose entry old is a packed collection or nil.
func (c WriteGuard) withoutObject(k *Key, kind Kind, name event.Name, old *Entry) (WriteGuard, Collection) {
	s := c.stripe
	sp := s.spaces[k.DB]
	if old != nil && k.Elems != nil && !k.Elems.found(false, false) {
		s.unlock()
		return WriteGuard{}, nil
	}

	// The record of a member check needs an object.
	needsObject := k.Hash == sp.hot.hash || (old == nil && (k.Elems != nil || !mayPack(k.B, kind)))
	if !needsObject && sp.hot.vote(k.Hash) {
		needsObject = s.makeHot(sp, k.Hash)
		old = sp.keys.get(k) // it may have moved
	}

	switch {
	case !needsObject:
		c.obj = &s.copyForWrite(k, kind, old).object
		c.isCopy = true
	case old != nil:
		c.obj = old.unpacked()
		s.replacePacked(*k, old, c.obj)
	default:
		// No other caller sees the empty collection, because Release and Cancel delete it if nothing was added.
		c.obj = s.linkEmpty(k, kind, c.second).asObject()
		return c.withElems(k.Elems, name)
	}
	return c, c.obj.coll
}

// workingCopy returns the copy that embeds c.obj. c.isCopy must be set.
func (c *WriteGuard) workingCopy() *workingCopy { return (*workingCopy)(unsafe.Pointer(c.obj)) }

// linkEmpty creates an empty collection for the missing key k and returns its entry. The caller must hold the
// stripe's lock. If linkEmpty panics, it closes the engine and unlocks the stripe.
func (s *stripe) linkEmpty(k *Key, kind Kind, second uint32) *Entry {
	// The caller of AcquireWrite has no guard to defer yet, so a panic here would leave the stripe locked.
	guard := WriteGuard{stripe: s}
	defer guard.Guard()

	sp := s.spaces[k.DB]
	obj := sp.spare
	access := s.accessFast(k, nil, second)
	if obj != nil && kind == List && obj.key == string(k.B) {
		sp.spare = nil
		obj.access = access
		obj.deadline = 0
	} else {
		obj = kind.collectionType().empty()
		obj.init(*k, kind, access)
	}
	*obj.checkState() = checkState{typ: k.elemType()}
	s.link(obj, k.DB)

	// This disarms the deferred Guard. The stripe stays locked for the caller.
	guard.stripe = nil
	return &obj.Entry
}

// maxSpareBytes is the size of the largest empty list that a space retains.
const maxSpareBytes = 256

// unlinkEmpty deletes the key of the empty collection obj. A queue that is kept short becomes empty all the time, so
// the space retains one list for linkEmpty. Only the same key reuses it, because obj.key must not change.
func (s *stripe) unlinkEmpty(obj *object) {
	sp := obj.space // unlink clears it
	s.unlink(obj.asKey(), &obj.Entry)
	if obj.Kind() == List && !obj.movedOut && len(obj.key) <= maxPackedKey && obj.coll.Bytes() <= maxSpareBytes {
		obj.List().Reuse()
		sp.spare = obj
	}
}

// CountLookup counts a keyspace hit or miss, for a command whose lookup Redis counts as a read.
func (c *WriteGuard) CountLookup(found bool) {
	if found {
		c.stripe.stats.hits++
	} else {
		c.stripe.stats.misses++
	}
}

// Record records that the caller has changed k. The effect must be the one that the corresponding mutator records.
func (c *WriteGuard) Record(k *Key, op effect.Op, ints []int64, blobs ...[]byte) {
	c.changed = true
	if c.logging {
		// The stripe's Tx is idle while the guard holds the lock, so its buffer can be borrowed.
		c.stripe.tx.appendEffect(k, op, ints, blobs)
	}
}

// Release commits the recorded changes, if any, and unlocks the stripe. It records an access to an acquired
// collection, and deletes the collection if it is empty.
func (c *WriteGuard) Release() (point CommitPoint) {
	s := c.stripe

	// A new collection gets its access field from linkEmpty or store, and must not be counted twice.
	if c.existed && (c.second != 0 || s.eng.config.Load().Policy.TracksUse()) {
		if c.changed || !s.eng.config.Load().Policy.lrm() {
			c.obj.access = s.accessFast(nil, &c.obj.Entry, c.second)
		}
	}

	switch obj := c.obj; {
	case obj == nil:
	case c.isCopy:
		c.releaseCopy()
	case obj.coll.Len() == 0:
		// This applies even without a change, because AcquireWrite may have created the collection. The deletion
		// needs no effect of its own: replaying the removal of the last element repeats it.
		s.unlinkEmpty(obj)
	case c.changed:
		s.account(obj, obj.collectionOverhead()+obj.coll.Bytes())
		if obj.mem <= maxPackableObject && !obj.isHot() {
			s.packObject(obj)
		}
	}

	// The record must reach the journal under the stripe lock. Two writes to one key could otherwise be logged in the
	// opposite order, and recovery would end with the wrong value.
	if c.changed {
		point.Wrote = c.logging
		if c.logging {
			s.commitLog()
		} else {
			s.commits++
		}
		s.eng.fireOnChange()
	}
	if s.needsCompaction {
		s.compact()
	}

	// The position is read after commitLog, so that it includes this write. A caller that changed nothing needs it
	// too, because its result may depend on an earlier write that is not durable yet.
	point.Position = s.seq

	// The deferred Guard stays armed until here, so that a panic between the change and its record fails the engine.
	c.stripe = nil
	s.unlock()
	return point
}

// releaseCopy stores the working copy, or only its access field if it is unchanged, and frees it.
func (c *WriteGuard) releaseCopy() {
	w := c.workingCopy()
	if w.origin != nil {
		w.origin.access = w.access
	}
	if c.changed {
		c.stripe.store(w, c.second)
	}
	w.free()
}

// Cancel unlocks the stripe without recording an access, for a caller that has changed nothing and will use a
// transaction instead. It deletes a collection that AcquireWrite has created.
func (c *WriteGuard) Cancel() {
	switch {
	case c.isCopy:
		c.workingCopy().free()
	case c.obj != nil && !c.existed:
		c.stripe.unlinkEmpty(c.obj)
	}
	c.stripe.unlock()
	c.stripe = nil
}

// commitLog passes the effects that Record has buffered to the journal, as one transaction.
func (s *stripe) commitLog() {
	replayed := s.eng.replica.Load() // a replica's own writes never take the fast path
	s.seq = s.eng.journal.commit(&s.tx.log, 0, replayed, true)
	s.tx.resetLog()
}

// lockFast locks the stripe of key for a fast-path write whose keyspace event is name, and returns the entry, which is
// nil if the key is missing and create is set. now is the time in Unix milliseconds if the write sets a TTL, and
// otherwise 0. If the fast path does not apply, lockFast returns the zero WriteGuard and holds no lock.
func (e *Engine) lockFast(
	ctx context.Context, key *Key, kind Kind, name event.Name, create bool, now int64,
) (WriteGuard, *Entry) {
	if ctxDone(ctx) || e.refusesSync(ctx) {
		return WriteGuard{}, nil
	}
	if e.slowPath.Load() != 0 && e.needsTx(ctx) {
		return WriteGuard{}, nil
	}
	s := e.stripe(key.Hash)
	if !s.gate.TryLockRaw() {
		return WriteGuard{}, nil
	}

	// Starting a snapshot, attaching a journal and demoting the engine all need this stripe, so they are checked
	// under its lock. If checked before, the write could alter a snapshot, miss the log, or change a replica.
	sp := s.fastSpace(key.DB)
	if sp == nil || s.isReserved(key.Hash, false) || s.observed(key) {
		return s.decline()
	}

	// blocksWrites checks again for a closed engine, because Close may have passed this stripe since needsTx.
	if replay, ok := ctx.(*ReplayContext); ok {
		if !replay.begin(e) {
			return s.decline()
		}
	} else if e.blocksWrites() || !e.withinLimit() {
		return s.decline()
	}
	logging := e.Logging()
	if logging && !e.journalAdmits() {
		return s.decline()
	}

	old := sp.keys.get(key)
	if old == nil {
		if !create || len(key.B) > maxPackedKey || e.Partial() {
			return s.decline()
		}
	} else if !old.isPlain(kind) && !e.fastWritable(old, kind, now) {
		return s.decline()
	}

	// The fast path sends no events. Which ones the write would cause depends on whether the key exists.
	if l := e.listeners.Load(); l != nil && l.wantsWrite(key, name, old == nil, now != 0) {
		return s.decline()
	}
	return WriteGuard{stripe: s, guardFlags: guardFlags{logging: logging}}, old
}

// decline unlocks the unchanged stripe, and returns the results with which lockFast declines a write. It is not
// inlined, so that lockFast stays short.
//
//go:noinline
func (s *stripe) decline() (WriteGuard, *Entry) {
	s.gate.Unlock()
	return WriteGuard{}, nil
}

// fastSpace returns the space of database db if the fast path may write to its unreserved keys, and otherwise nil. The
// caller must hold the gate's mutex.
func (s *stripe) fastSpace(db int) *space {
	// While the gate is open, its mutex does not keep shared readers from seeing a partial write.
	if s.gate.IsOpen() || db >= len(s.spaces) {
		return nil
	}

	// A fast write changes values in place without saving them, so the snapshot would read the new contents.
	if sp := s.spaces[db]; sp != nil && sp.snapshot == nil {
		return sp
	}
	return nil
}

// observed reports whether k has a watcher, waiter or tracker, or may need a history.
func (s *stripe) observed(k *Key) bool { return (s.interest != nil || s.recording) && s.hasObserver(k) }

func (s *stripe) hasObserver(k *Key) bool {
	if s.recording && protected.MayHaveHistory(k.B) {
		return true
	}
	return s.interest != nil && s.interest.observes(k)
}

// Pseudo-kinds for lockFast. No entry has these kinds.
const (
	rawString = None // a raw-encoded string of any length
	anyValue  = Kind(0xff)
)

// isPlain reports whether e has the given kind and no TTL, and is either packed or an unshared collection. It is the
// common case of fastWritable, and is inlined.
func (e *Entry) isPlain(kind Kind) bool {
	if e.packed() {
		return e.flags&(expiryBit|kindBits) == entryFlags(kind)
	}
	obj := (*object)(unsafe.Pointer(e)) // asObject would exceed the budget for inlining
	return e.flags == entryFlags(kind) && kind != String && obj.heapPos == 0 && !obj.shared && obj.preimage == nil
}

// fastWritable reports whether ent has the given kind and the fast path may modify it. A String must be packed. Any
// other value must have no field TTLs, and must not be shared with a fork or snapshot. The key must not have expired
// at now, which is in Unix milliseconds, or 0 if the caller has not read the clock. Only the system clock is read
// here, because another clock could panic while the stripe is locked.
func (e *Engine) fastWritable(ent *Entry, kind Kind, now int64) bool {
	if ent.Kind() != kind && kind != anyValue {
		if kind != rawString || ent.Kind() != String || ent.form() != formRaw {
			return false
		}
	}

	// The check in fastSpace does not cover a preimage: a snapshot goes on reading large values after it has finished
	// their space, and a rename can bring such a value here.
	if !ent.packed() {
		if obj := ent.asObject(); kind == String || obj.fieldTTL || obj.shared || obj.preimage != nil {
			return false
		}
	}

	// An expired key is left to a transaction, which logs its deletion. Replay does not expire keys, so it would
	// otherwise apply this write to the old value.
	at := ent.Deadline()
	if at == 0 {
		return true
	}
	if now == 0 && !e.systemClock {
		return false
	}
	return e.liveAt(at, now)
}
