package engine

import (
	"unsafe"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/wire/bufpool"
)

// touch records a modified key that has watchers, waiters or trackers.
type touch struct {
	stripe      *stripe
	hash        uint64
	id          keyID
	by          *Tracker  // the tracker that made the change, or nil
	trackers    *trackers // the clients that tracked the key, or nil
	broadcast   bool      // the key matches a broadcast prefix
	expired     bool      // the key was missing, and its new entry has already expired
	waitersOnly bool      // notify waiters but not watchers
	redelivery  bool      // notify only waiters with WakeOnRedelivery
}

// recordChange completes a change to k; every mutator calls it last. It updates the memory accounting, buffers the
// effect for the journal, and queues the notifications for commit. It also deletes a collection that has become
// empty. That deletion is not logged separately, because replaying the effect repeats it.
func (tx *Tx) recordChange(s *stripe, k Key, e *Entry, op effect.Op, ints []int64, blobs ...[]byte) {
	if invariants.Enabled {
		tx.checkChange(s, k)
	}
	tx.changes++
	if tx.mayRecord(s) {
		tx.recordOp(s, &k, op)
	}
	tx.recordModification(e)
	tx.keepAlive(k, e)
	if !e.packed() {
		obj := e.asObject()
		if obj.coll != nil && obj.checkState().typ != nil {
			obj.checkState().update(k.elemType(), mayAdd(op))
		}
		if obj.coll != nil && obj.coll.Len() == 0 {
			tx.unlink(s, k, e)
		} else {
			s.account(obj, obj.size())
			tx.packLater(obj)
		}
	}

	tx.logEffect(k, op, ints, blobs)
	tx.signalModified(s, k)
	if tx.listeners != nil {
		tx.notifyEffect(e, k, op, ints, blobs)
	}
}

// signalModified records that k was changed, so that its watchers, waiters and trackers are notified at commit.
func (tx *Tx) signalModified(s *stripe, k Key) {
	if s.interest != nil {
		tx.addModified(s, k)
	}
}

func (tx *Tx) addModified(s *stripe, k Key) {
	trackedBy := tx.untrack(s, k)
	broadcast := s.interest.prefixes != nil && s.interest.prefixes.matchesPrefix(k.B)
	if trackedBy == nil {
		observed := broadcast || s.interest.contains(k)
		if !observed || tx.justSignaled(k) {
			return
		}
	}

	tx.retained += len(k.B)
	tx.modified = append(tx.modified, touch{
		stripe:    s,
		hash:      k.Hash,
		id:        idOf(k),
		by:        tx.tracker,
		trackers:  trackedBy,
		broadcast: broadcast,
	})
}

// justSignaled reports whether the last item of tx.modified, the list of keys whose clients are notified at commit,
// is already a change to k by the same client. A further change to k then needs no new item.
func (tx *Tx) justSignaled(k Key) bool {
	if len(tx.modified) == 0 || tx.serving || tx.flushed {
		return false
	}
	t := &tx.modified[len(tx.modified)-1]
	return !t.waitersOnly && t.by == tx.tracker && t.id.db == k.DB && t.id.key == string(k.B)
}

// unlink removes e, the entry of k, and logs an undo record that restores it.
func (tx *Tx) unlink(s *stripe, k Key, e *Entry) {
	if tx.keepUndo {
		tx.saveKey(s, k, e)
	}
	s.unlink(k, e)
}

// logEffect appends an effect to the transaction's record. It does nothing if no journal is attached.
func (tx *Tx) logEffect(k Key, op effect.Op, ints []int64, blobs [][]byte) {
	if tx.logging {
		tx.appendEffect(&k, op, ints, blobs)
	}
}

// appendEffect appends an effect to tx.log. It omits the key if the previous effect has the same one.
func (tx *Tx) appendEffect(k *Key, op effect.Op, ints []int64, blobs [][]byte) {
	same := len(tx.log) > 0 && effect.HasKey(tx.log[tx.logKeyAt:], k.DB, k.B)
	if !same {
		tx.logKeyAt = len(tx.log)
	}
	log := effect.Append(tx.log, same, op, k.DB, k.B, ints, blobs)
	if cap(tx.log) > maxRetainedBytes && cap(log) != cap(tx.log) {
		bufpool.Discard(tx.log)
	}
	tx.log = log
}

// resetLog empties the buffer of effects, and frees it if it is too large to retain. [Record.Large] relies on that.
func (tx *Tx) resetLog() {
	tx.log = tx.log[:0]
	if cap(tx.log) > maxRetainedBytes {
		tx.log = nil
	}
}

// Commit publishes the transaction's changes and releases its stripes. The waiters of each changed key are served
// before any other caller can see the key. The caller must pass the returned commit point to [Engine.AwaitCommit]
// before it exposes any result.
func (tx *Tx) Commit() (point CommitPoint) {
	tx.endLease() // of a large read
	wrote := tx.changes != 0
	if wrote || tx.removals != 0 || len(tx.undo) != 0 {
		tx.publish()
	}
	if tx.logging {
		point = tx.commitPoint(wrote)
	}
	point.FlushAll = tx.flushAll
	tx.unlock()
	return point
}

// seal assigns the transaction its sequence number, writes its record to the journal, and delivers its events.
func (tx *Tx) seal() {
	tx.commitLibraries()
	tx.assignSeq()
	if tx.recorded {
		tx.endHistories(true)
	}
	tx.deliverEvents()
}

// publish performs a commit without unlocking: it seals the transaction, notifies watchers, waiters and trackers,
// and resets the transaction's state.
func (tx *Tx) publish() {
	if invariants.Enabled && tx.shared != nil {
		panic("engine: commit of changes in a shared read-only transaction")
	}
	tx.phase |= ending
	tx.seal()
	if len(tx.modified) > 0 || tx.flushed {
		tx.notifyModified()
		tx.modified = resetSlice(tx.modified)
	}

	tx.reset()
	tx.compact()
	tx.phase = 0
}

// notifyModified notifies the watchers, waiters and trackers of the modified keys.
func (tx *Tx) notifyModified() {
	// Both fields are saved because serving waiters reuses tx.
	flushed := tx.flushed
	self := tx.tracker

	tx.serve(self)
	if flushed {
		tx.eng.tracking.invalidateAll(self)
	}
	tx.broadcast(self)
}

// Rollback undoes all changes and releases the stripes. The transaction must have begun with undo, or have changed
// nothing.
func (tx *Tx) Rollback() (point CommitPoint) {
	tx.endLeaseAndUndo()
	if tx.logging {
		point = tx.commitPoint(false)
	}
	tx.unlock()
	return point
}

// undoAll reverts the transaction's changes by running the undo log in reverse. That also restores expired keys
// that the transaction deleted; the next lookup deletes them again.
//
// If the transaction has no undo log, the only changes that it may have made are deletions of expired keys. undoAll
// cannot revert those, and commits them instead.
func (tx *Tx) undoAll() {
	if tx.eng.failed.Load() { // the undo log may not match the data
		tx.reset()
		return
	}
	tx.phase |= ending
	if invariants.Enabled && tx.changes > 0 && !tx.keepUndo {
		panic("engine: cannot roll back changes: transaction has no undo log")
	}
	if !tx.keepUndo && tx.removals > 0 {
		tx.publish()
		return
	}

	tx.revertFrom(0)
	tx.reset()
	tx.modified = resetSlice(tx.modified)
	tx.phase = 0
}

// revertFrom runs the undo records from index first on, in reverse.
func (tx *Tx) revertFrom(first int) {
	for i := len(tx.undo) - 1; i >= first; i-- {
		tx.revert(&tx.undo[i])
	}
}

// reset clears the transaction's undo log, effects, events and counters. It keeps tx.modified, whose watchers and
// waiters are still to be notified.
func (tx *Tx) reset() {
	if tx.recorded { // seal has ended those of a commit
		tx.endHistories(false)
	}
	if len(tx.undo) != 0 {
		tx.undo = resetSlice(tx.undo)
		tx.undoMemory = tx.undoMemory[:0]
	}
	if tx.retained != 0 {
		tx.retained = 0
		tx.undoKeys = nil
	}
	if len(tx.log) != 0 {
		tx.resetLog()
	}
	if len(tx.events) != 0 {
		tx.events = resetSlice(tx.events)
	}
	if tx.libraries != nil {
		tx.libraries = nil
	}
	tx.changes = 0
	tx.removals = 0
	tx.flushed = false
	tx.mode = reading
}

// maxRetainedBytes is the size of the largest buffer, such as for effects or undo records, that a stripe retains
// between transactions.
const maxRetainedBytes = 64 << 10

// resetSlice returns s cleared and truncated for reuse, or nil if s is too large to retain.
func resetSlice[T any](s []T) []T {
	if cap(s) > maxRetainedBytes/int(unsafe.Sizeof(*new(T))) {
		return nil
	}
	clear(s)
	return s[:0]
}
