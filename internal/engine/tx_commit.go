package engine

import (
	"unsafe"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/effect"
)

// touch remembers a key that was changed while somebody watches, waits or tracks.
type touch struct {
	s           *stripe
	hash        uint64
	id          keyID
	by          *Tracker  // who made the change
	trackers    *trackers // for whom the key was remembered, nil for nobody
	broadcast   bool      // somebody wants to be told of keys with a prefix of it
	expired     bool      // nothing was there, and what has come has expired
	waitersOnly bool      // only those who wait are to hear of it
}

// recordChange is the second half of every mutator: the memory is accounted anew, the
// effect goes to the journal's buffer, and watchers and waiters will hear of it
// at commit. A collection that became empty is deleted; replay runs the same
// mutator, so the effect says it all.
func (tx *Tx) recordChange(s *stripe, k Key, e *Entry, op effect.Op, ints []int64, blobs ...[]byte) {
	tx.changes++
	if !e.packed() {
		if b := e.asObject(); b.coll != nil && b.coll.Len() == 0 {
			tx.unlink(s, k, e)
		} else {
			s.account(b, b.size())
		}
	}
	tx.logEffect(k, op, ints, blobs)
	tx.signalModified(s, k)
	if tx.listeners != nil {
		tx.notifyEffect(e, k, op, ints)
	}
}

// signalModified remembers that the key was changed if anybody cares.
func (tx *Tx) signalModified(s *stripe, k Key) {
	if s.interest != nil {
		tx.addModified(s, k)
	}
}

func (tx *Tx) addModified(s *stripe, k Key) {
	had := tx.untrack(s, k)
	cast := s.interest.prefixes != nil && s.interest.prefixes.matchesPrefix(k.B)
	if had != nil || (cast || s.interest.contains(k)) && !tx.justSignaled(k) {
		tx.retained += len(k.B)
		tx.modified = append(tx.modified, touch{s: s, hash: k.Hash, id: idOf(k), by: tx.tracker, trackers: had, broadcast: cast})
	}
}

// justSignaled reports whether the last touch already tells everyone about this change to k.
func (tx *Tx) justSignaled(k Key) bool {
	if len(tx.modified) == 0 || tx.serving || tx.flushed {
		return false
	}
	t := &tx.modified[len(tx.modified)-1]
	return !t.waitersOnly && t.by == tx.tracker && t.id.db == k.DB && t.id.key == string(k.B)
}

// unlink takes the entry out of the table, for rollback to put it back.
func (tx *Tx) unlink(s *stripe, k Key, e *Entry) {
	if tx.keepUndo {
		tx.saveKey(s, k, e)
	}
	s.unlink(k, e)
}

// logEffect lays the effect out in the transaction's buffer if a journal is there.
func (tx *Tx) logEffect(k Key, op effect.Op, ints []int64, blobs [][]byte) {
	if !tx.logging {
		return
	}
	same := len(tx.log) > 0 && tx.logDB == k.DB && string(tx.logKey) == string(k.B)
	tx.log = effect.Append(tx.log, same, op, k.DB, k.B, ints, blobs)
	tx.logDB, tx.logKey = k.DB, append(tx.logKey[:0], k.B...)
}

// Commit publishes what was done and gives the stripes back. Every waiter of a
// changed key is served before anybody else can see the key. Who shows anything of it
// to others settles its mark before.
func (tx *Tx) Commit() (m CommitPoint) {
	wrote := tx.changes != 0
	if wrote || tx.removals != 0 || len(tx.undo) != 0 {
		tx.publish()
	}
	if tx.logging {
		m = tx.commitPoint(wrote)
	}
	m.FlushAll = tx.flushAll
	tx.unlock()
	return m
}

// seal gives the transaction its number and lets go of what happened in it.
func (tx *Tx) seal() {
	tx.assignSeq()
	tx.deliverEvents()
}

// publish numbers the transaction and tells everybody who cares.
func (tx *Tx) publish() {
	if invariants.Enabled && tx.shared != nil {
		panic("engine: a transaction that only reads has changed something")
	}
	tx.phase |= ending
	tx.seal()
	if len(tx.modified) > 0 || tx.flushed {
		tx.notifyModified()
	}
	tx.reset()
	tx.modified = resetSlice(tx.modified)
	tx.compact()
	tx.phase = 0
}

// notifyModified tells everybody who cares of what was touched.
func (tx *Tx) notifyModified() {
	flushed, me := tx.flushed, tx.tracker // serving waiters makes other transactions of it
	tx.serve(me)
	if flushed {
		tx.eng.tracking.invalidateAll(me)
	}
	tx.broadcast(me)
}

// Rollback undoes everything and gives the stripes back. The transaction was
// begun with undo, or has changed nothing.
func (tx *Tx) Rollback() (m CommitPoint) {
	tx.undoAll()
	if tx.logging {
		m = tx.commitPoint(false)
	}
	tx.unlock()
	return m
}

// undoAll undoes everything. Expired keys that were dropped on the way come back,
// to be dropped again by the next who looks; without undo they stay deleted.
func (tx *Tx) undoAll() {
	if tx.eng.failed.Load() { // the undo log may not match the data
		tx.reset()
		return
	}
	tx.phase |= ending
	if invariants.Enabled && tx.changes > 0 && !tx.keepUndo {
		panic("engine: a transaction without undo failed after a change")
	}
	if !tx.keepUndo && tx.removals > 0 {
		tx.publish()
		return
	}
	for i := len(tx.undo) - 1; i >= 0; i-- {
		tx.undo[i]()
	}
	tx.reset()
	tx.modified = resetSlice(tx.modified)
	tx.phase = 0
}

// reset forgets what was noted; watchers and waiters are still to be told.
func (tx *Tx) reset() {
	tx.undo = resetSlice(tx.undo)
	if tx.retained != 0 {
		tx.retained, tx.undoKeys = 0, nil
	}
	tx.log, tx.logKey = resetSlice(tx.log), resetSlice(tx.logKey)
	tx.events = resetSlice(tx.events)
	tx.changes, tx.removals, tx.flushed, tx.mode = 0, 0, false, reading
}

// maxRetainedBytes is how many bytes of effects, or undo records, a stripe keeps room for.
const maxRetainedBytes = 64 << 10

// resetSlice is the slice without items, for the next transaction; a big one is not
// kept.
func resetSlice[T any](s []T) []T {
	if cap(s) > maxRetainedBytes/int(unsafe.Sizeof(*new(T))) {
		return nil
	}
	clear(s)
	return s[:0]
}
