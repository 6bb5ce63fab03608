package engine

import (
	"math"
	"unsafe"
)

// An undoRecord reverts one change. The frequent changes are described by values, so that a short transaction does
// not allocate. The others are reverted by a closure.
type undoRecord struct {
	op    undoOp
	split int32  // the length of the first of two parts in data
	entry *Entry // the changed object, a copy of a packed entry, or nil
	data  string // from Tx.copyForUndo, or a constant
	n     int64
	fn    func()
}

// An undoOp says how an undoRecord is reverted.
type undoOp uint8

const (
	undoCall         undoOp = iota // call fn
	undoPutPacked                  // restore the packed entry in database n
	undoDeleteKey                  // delete the key data in database n
	undoEncoding                   // convert the collection to the encoding data
	undoDeadline                   // set the object's expiration time to n
	undoPutField                   // restore the hash field and value in data, with the expiration time n
	undoDeleteField                // delete the hash field data
	undoPutScore                   // give the member data the score whose bits are n
	undoDeleteScore                // remove the member data from the sorted set
	undoAddMember                  // add the member data to the set
	undoDeleteMember               // remove the member data from the set
	undoPushFront                  // remove n elements from the head of the list
	undoPushBack                   // remove n elements from the tail of the list
)

// revert runs the undo record r.
func (tx *Tx) revert(r *undoRecord) {
	data := unsafe.Slice(unsafe.StringData(r.data), len(r.data))
	switch {
	case r.op == undoPutPacked:
		k := KeyOf(r.entry.Key()).In(int(r.n))
		tx.eng.stripe(k.Hash).restoreKey(k, r.entry)
	case r.op == undoDeleteKey:
		k := KeyOf(data).In(int(r.n))
		tx.eng.stripe(k.Hash).restoreKey(k, nil)
	case r.entry == nil:
		r.fn()
	default:
		r.revertValue(data, tx.Limits())

		// The change may have affected the object's size and its next expiration.
		obj := r.entry.asObject()
		s := tx.eng.stripe(obj.hash)
		s.account(obj, obj.size())
		s.schedule(obj)

		// The restored elements were absent from a check in the transaction.
		if obj.coll != nil {
			*obj.checkState() = checkState{}
		}
	}
}

// revertValue reverts a change to the object r.entry. data holds the bytes of r.data.
func (r *undoRecord) revertValue(data []byte, lim *Limits) {
	e := r.entry
	switch r.op {
	case undoEncoding:
		e.Collection().Restore(r.data)
	case undoDeadline:
		e.asObject().deadline = r.n
	case undoPutField:
		field := data[:r.split]
		e.Hash().Put(field, data[r.split:], lim.Hash)
		e.Hash().SetDeadline(field, r.n)
	case undoDeleteField:
		e.Hash().Delete(data)
	case undoPutScore:
		e.ZSet().Put(data, math.Float64frombits(uint64(r.n)), lim.ZSet)
	case undoDeleteScore:
		e.ZSet().Remove(data)
	case undoAddMember:
		e.Set().Add(data, lim.Set)
	case undoDeleteMember:
		e.Set().Remove(data)
	case undoPushFront:
		e.List().Delete(0, int(r.n))
	case undoPushBack:
		e.List().Delete(e.List().Len()-int(r.n), int(r.n))
	default:
		r.fn()
	}
}

// The capacity of a block of Tx.undoMemory, in words. It doubles until the records of a typical transaction fit in one
// block, which the next transaction reuses.
const (
	minUndoWords = 64
	maxUndoWords = 4 << 10
)

// allocForUndo returns n words that stay valid until the transaction ends. Their alignment suits a packed entry.
func (tx *Tx) allocForUndo(n int) []uint32 {
	if n > maxUndoWords/4 { // a block would be retained, or mostly wasted
		return make([]uint32, n)
	}
	at := len(tx.undoMemory)
	if at+n > cap(tx.undoMemory) {
		// The records keep the previous block alive.
		words := max(2*cap(tx.undoMemory), 2*n, minUndoWords)
		tx.undoMemory = make([]uint32, 0, min(words, maxUndoWords))
		at = 0
	}
	tx.undoMemory = tx.undoMemory[:at+n]
	return tx.undoMemory[at:]
}

// copyForUndo returns the concatenation of a and b. It stays valid until the transaction ends.
func (tx *Tx) copyForUndo(a, b []byte) string {
	n := len(a) + len(b)
	words := tx.allocForUndo(n/4 + 1) // never empty, so that the containers do not receive a nil slice
	data := unsafe.Slice((*byte)(unsafe.Pointer(&words[0])), n)
	copy(data, a)
	copy(data[len(a):], b)
	return unsafe.String(unsafe.SliceData(data), n)
}
