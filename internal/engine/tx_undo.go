package engine

import (
	"slices"
	"unsafe"
)

// A transaction with undo appends a record to its undo log for each change, and a rollback runs the records in
// reverse order. There are two kinds of record for keys:
//
//   - An inverse operation reverts one change to a value. Its cost is that of the change. See [Tx.logInverse].
//   - A saved key restores the whole key, whatever the key holds by then. A mutator saves a key when it creates,
//     replaces or deletes the value, which needs no copy of an object's value. See [Tx.saveKey].
//
// Later changes to a saved key need no records. A key whose inverse operations have grown larger than its value is
// saved too, by a copy whose cost is amortized over those operations. So the log is proportional to the data that
// the transaction touches, and not to the number of its commands.
//
// Finding out whether a key is saved takes a map, which a short transaction should not pay for. The map is
// therefore created only when the log reaches trackUndoFrom bytes.

const (
	trackUndoFrom = 32 << 10

	minUndoWords = 64 // smallest capacity of Tx.undoMemory

	keySaved = -1 // in Tx.undoKeys

	// Estimates, in bytes.
	undoRecordSize = 8 * pointerSize // a slot in the log and a small closure
	inverseSize    = 8 * pointerSize // the closure of an inverse operation
	undoKeySize    = 8 * pointerSize // an entry of Tx.undoKeys
	pointerSize    = int(unsafe.Sizeof(uintptr(0)))
	sliceSize      = int(unsafe.Sizeof([]byte(nil)))
)

// UndoBytes estimates the memory that the transaction retains until it ends: undo records, the values that they
// keep alive, buffered effects, events and invalidations, and scratch memory for results. O(1).
func (tx *Tx) UndoBytes() int {
	return tx.retained + len(tx.undoKeys)*undoKeySize + len(tx.log) + len(tx.arena.bytes) +
		len(tx.arena.parts)*sliceSize + len(tx.arena.entries)*(sliceSize+8) +
		len(tx.events)*int(unsafe.Sizeof(Event{})) + len(tx.modified)*int(unsafe.Sizeof(touch{}))
}

// An undoRecord reverts one change by calling fn. A packed string, the most common saved key, is restored from was and
// db instead, which needs no allocation.
type undoRecord struct {
	fn  func()
	was *Entry
	db  int
}

// onUndo appends a record to the undo log.
func (tx *Tx) onUndo(f func()) {
	tx.undo = append(tx.undo, undoRecord{fn: f})
	tx.retained += undoRecordSize
}

// revert runs the undo record r.
func (tx *Tx) revert(r undoRecord) {
	if r.fn != nil {
		r.fn()
		return
	}
	k := KeyOf(r.was.Key()).In(r.db)
	tx.eng.stripe(k.Hash).restoreKey(k, r.was)
}

// savePacked logs an undo record that restores the packed string e in database db, and returns the record's copy of e.
func (tx *Tx) savePacked(e *Entry, db int) *Entry {
	at := len(tx.undoMemory)
	n := e.words()
	if at+n > cap(tx.undoMemory) { // the records keep the previous block alive
		at = 0
		tx.undoMemory = make([]uint32, 0, max(4*n, minUndoWords))
	}
	tx.undoMemory = tx.undoMemory[:at+n]
	was := e.copyTo(tx.undoMemory[at:])
	tx.undo = append(tx.undo, undoRecord{was: was, db: db})
	tx.retained += undoRecordSize + 4*n
	return was
}

// needsUndo reports whether a change to k needs a record in the undo log. It does not if the transaction has no
// undo log, or if the log already holds k's whole earlier value.
func (tx *Tx) needsUndo(k Key) bool {
	return tx.keepUndo && (tx.undoKeys == nil || !tx.saved(k))
}

func (tx *Tx) saved(k Key) bool { return tx.undoKeys[keyID{k.DB, string(k.B)}] == keySaved }

// tracksUndo reports whether the transaction counts the size of its undo records for each key, in tx.undoKeys.
// prepareUndo uses those sizes to decide when a copy of a value would be smaller than its records. To keep small
// transactions cheap, tracksUndo creates the map, and so starts the counting, only once the undo log retains
// trackUndoFrom bytes.
func (tx *Tx) tracksUndo() bool {
	if tx.undoKeys == nil && tx.retained >= trackUndoFrom {
		tx.undoKeys = map[keyID]int{}
	}
	return tx.undoKeys != nil
}

// logInverse appends f to the undo log as the inverse of a change to the object e. size is the number of bytes that
// f keeps alive. After f has run, the entry's memory and expiration are recomputed.
func (tx *Tx) logInverse(s *stripe, e *Entry, size int, f func()) {
	obj := e.asObject()
	size += inverseSize
	if tx.tracksUndo() {
		id := keyID{obj.space.db, obj.key}
		logged := tx.undoKeys[id]
		if logged == keySaved {
			return
		}
		tx.undoKeys[id] = logged + undoRecordSize + size
	}

	tx.retained += size
	tx.onUndo(func() {
		f()
		s.account(obj, obj.size())
		s.schedule(obj)
	})
}

// saveKey logs an undo record that restores key to the entry e, or deletes key if e is nil. For a collection or long
// string, the record refers to the current value instead of copying it. The caller must therefore not modify that
// value in place, but must unlink e or give it a new value.
func (tx *Tx) saveKey(s *stripe, key Key, e *Entry) {
	if !tx.needsUndo(key) {
		return
	}

	var name []byte // a copy of key.B that lives as long as the record
	db := key.DB
	switch {
	case e == nil:
		saved := Key{slices.Clone(key.B), key.Hash, db}
		name = saved.B
		tx.retained += inverseSize + len(name)
		tx.onUndo(func() { s.restoreKey(saved, nil) })
	case e.packed():
		name = tx.savePacked(e, db).Key()
	default:
		saved := Key{e.Key(), key.Hash, db}
		restore := e.asObject().saveFields()
		name = saved.B
		tx.retained += 2*inverseSize + int(e.Memory())
		tx.onUndo(func() {
			restore()
			s.restoreKey(saved, e)
		})
	}

	if tx.tracksUndo() {
		tx.undoKeys[keyID{key.DB, unsafe.String(unsafe.SliceData(name), len(name))}] = keySaved
	}
}

// restoreKey makes old the entry of k during a rollback. If old is nil, it deletes the key.
func (s *stripe) restoreKey(k Key, old *Entry) {
	now := s.lookup(k)
	if now != nil && now == old {
		s.account(old.asObject(), old.size())
		s.schedule(old.asObject())
		return
	}
	if now != nil {
		s.unlink(k, now)
	}
	if old != nil {
		s.relink(k, old)
	}
}

// saveFields returns a function that restores the object's own fields. It does not restore the contents of the
// value.
func (b *object) saveFields() func() {
	str := b.str
	deadline := b.deadline
	form := b.form()
	shared := b.shared
	return func() {
		b.str = str
		b.deadline = deadline
		b.shared = shared
		b.setForm(form)
	}
}

// prepareUndo updates the undo log before the value of e, the entry of k, is changed. If the undo records for k
// already take more memory than the value, it saves a copy of the whole value, so that later changes to k need no
// records. Otherwise, if e is a collection, it logs the current encoding so that a rollback restores that too; the
// caller must still log the change itself. It does nothing for a packed (short) string.
func (tx *Tx) prepareUndo(s *stripe, k Key, e *Entry) {
	if e.packed() {
		return
	}
	obj := e.asObject()
	switch logged := tx.undoKeys[keyID{k.DB, obj.key}]; {
	case logged == keySaved:
	case int64(logged) > obj.mem && obj.preimage == nil: // a snapshot in progress follows the value's memory
		tx.saveCopy(s, k, obj)
	case obj.coll != nil:
		coll := obj.coll
		was := obj.coll.Encoding()
		tx.logInverse(s, e, 0, func() { coll.Restore(was) })
	}
}

// saveCopy moves the current value of obj into the undo log, and lets obj continue with a copy.
func (tx *Tx) saveCopy(s *stripe, k Key, obj *object) {
	tx.saveKey(s, k, &obj.Entry)
	if coll := obj.coll; coll != nil {
		kind := obj.Kind().collectionType()
		was := kind.share(coll)
		tx.onUndo(func() { kind.assign(coll, was) })
	}
	s.unshare(obj)
}
