package engine

import "unsafe"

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

	keySaved = -1 // in Tx.undoKeys

	// Estimates, in bytes.
	undoRecordSize = 8 * pointerSize // a slot in the log, with its share of the spare capacity
	closureSize    = 8 * pointerSize // the closure of an inverse operation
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

// onUndo makes a rollback call f.
func (tx *Tx) onUndo(f func()) { tx.appendUndo(undoRecord{fn: f}, 0) }

// appendUndo appends r to the undo log. size is the number of bytes that r keeps alive.
func (tx *Tx) appendUndo(r undoRecord, size int) {
	tx.undo = append(tx.undo, r)
	tx.retained += undoRecordSize + size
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

// logInverse appends r to the undo log as the inverse of a change to the object r.entry. size is the number of bytes
// that r keeps alive.
func (tx *Tx) logInverse(r undoRecord, size int) {
	if tx.tracksUndo() {
		obj := r.entry.asObject()
		id := keyID{obj.space.db, obj.key}
		logged := tx.undoKeys[id]
		if logged == keySaved {
			return
		}
		tx.undoKeys[id] = logged + undoRecordSize + size
	}
	tx.appendUndo(r, size)
}

// logInverseFunc is like logInverse for a change to e that is reverted by calling f.
func (tx *Tx) logInverseFunc(e *Entry, size int, f func()) {
	tx.logInverse(undoRecord{entry: e, fn: f}, closureSize+size)
}

// logInverseOf is like logInverse for a change to one member or field of e.
func (tx *Tx) logInverseOf(e *Entry, op undoOp, member []byte, n int64) {
	tx.logInverse(undoRecord{op: op, entry: e, data: tx.copyForUndo(member, nil), n: n}, len(member))
}

// saveKey logs an undo record that restores key to the entry e, or deletes key if e is nil. For an object,
// the record refers to the current value instead of copying it. The caller must therefore not modify that
// value in place, but must unlink e or give it a new value.
func (tx *Tx) saveKey(s *stripe, key Key, e *Entry) {
	if !tx.needsUndo(key) {
		return
	}

	var name string // a copy of key.B that lives as long as the record
	switch {
	case e == nil:
		name = tx.copyForUndo(key.B, nil)
		tx.appendUndo(undoRecord{op: undoDeleteKey, data: name, n: int64(key.DB)}, len(name))
	case e.packed():
		was := e.copyTo(tx.allocForUndo(e.words()))
		name = unsafe.String(unsafe.SliceData(was.Key()), len(key.B))
		tx.appendUndo(undoRecord{op: undoPutPacked, entry: was, n: int64(key.DB)}, 4*e.words())
	default:
		saved := Key{B: e.Key(), Hash: key.Hash, DB: key.DB}
		restore := e.asObject().saveFields()
		name = e.asObject().key
		tx.retained += 2*closureSize + int(e.Memory())
		tx.onUndo(func() {
			restore()
			s.restoreKey(saved, e)
			tx.packLater(e.asObject())
		})
	}

	if tx.tracksUndo() {
		tx.undoKeys[keyID{key.DB, name}] = keySaved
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
// caller must still log the change itself. It does nothing for a packed entry.
func (tx *Tx) prepareUndo(s *stripe, k Key, e *Entry) {
	if e.packed() {
		return
	}
	obj := e.asObject()
	logged := 0
	if tx.undoKeys != nil {
		logged = tx.undoKeys[keyID{k.DB, obj.key}]
	}
	switch {
	case logged == keySaved:
	case int64(logged) > obj.mem && obj.preimage == nil: // a snapshot in progress follows the value's memory
		tx.saveCopy(s, k, obj)
	case obj.coll != nil:
		tx.logInverse(undoRecord{op: undoEncoding, entry: e, data: obj.coll.Encoding()}, 0)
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
