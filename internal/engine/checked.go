package engine

import (
	"math"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/effect"
)

// This file records which Go type's encoding the elements of a collection are known to have.
//
// A handle finds an element by its encoding, so it must check that no other type has stored the elements. It need not
// check those that its own type has added or checked before. The record is a cache: it is neither persisted nor
// replicated, and any change that could outdate it clears it.

// An ElemType identifies a Go type. The engine only compares it, and nil is no type.
type ElemType unsafe.Pointer

// A checkState is the record of one collection. It is read under the stripe's lock, and written under its exclusive lock.
type checkState struct {
	typ       ElemType // nil if nothing is known, or checking
	unchecked uint32   // at most so many elements have another type's encoding
	check     uint32   // the number of the check in progress
}

// checking is the type of a collection between BeginCheck and EndCheck. No key has it, so every change calls update.
var checking = ElemType(new(byte))

var lastCheck atomic.Uint32

// checkState returns the record of b, which must be a collection. It uses the memory of the field str, which only
// strings need, because a larger object would be in the next size class.
func (b *object) checkState() *checkState { return (*checkState)(unsafe.Pointer(&b.str)) }

// This fails to compile unless the two types have the same size. Each has its only pointer first.
var _ [unsafe.Sizeof(blob{})]byte = [unsafe.Sizeof(checkState{})]byte{}

// update records the change op by a writer of another type than c.typ.
func (c *checkState) update(op effect.Op) {
	if mayAdd(op) || c.typ == checking {
		*c = checkState{}
	}
}

// mayAdd reports whether op may add an element to a collection, or replace one.
func mayAdd(op effect.Op) bool {
	switch op {
	case effect.ListPop, effect.ListRemove, effect.ListTrim, effect.SetRemove, effect.ZSetRemove, effect.ZSetRemoveRange,
		effect.HashDelete, effect.HashDeadline, effect.Deadline:
		return false
	}
	return true
}

// CheckedType returns the type whose encoding all elements of e are known to have, or nil. e must be a collection.
func (e *Entry) CheckedType() ElemType {
	c := e.asObject().checkState()
	if c.unchecked > 0 || c.typ == checking {
		return nil
	}
	return c.typ
}

// IsChecked reports whether all elements of a list, or at least one member of another collection, are known to have the
// encoding of the type t. e must be a collection.
func (e *Entry) IsChecked(t ElemType) bool {
	obj := e.asObject()
	c := obj.checkState()
	if c.typ != t || c.unchecked == 0 {
		return c.typ == t
	}

	// Len includes expired fields, and the checked one may be among them.
	return !obj.fieldTTL && int64(c.unchecked) < int64(obj.coll.Len())
}

// BeginCheck notes that the caller is about to read elements of e, which must be a collection, and returns the argument
// for EndCheck. The caller may release the lock in between.
func (e *Entry) BeginCheck() (check uint32) {
	check = lastCheck.Add(1)
	*e.asObject().checkState() = checkState{typ: checking, check: check}
	return check
}

// EndCheck records that all elements of a list, or one member of another collection, have the encoding of the type t. It
// does nothing if e has changed since BeginCheck. e must be a collection.
func (e *Entry) EndCheck(check uint32, t ElemType) {
	obj := e.asObject()
	c := obj.checkState()
	if c.typ != checking || c.check != check {
		return
	}
	*c = checkState{typ: t}
	if e.Kind() != List {
		c.unchecked = uint32(min(int64(obj.coll.Len()-1), math.MaxUint32))
	}
}

// IsChecked is like [Entry.IsChecked] for the acquired collection. It reports true if the key does not exist.
func (l *ReadGuard) IsChecked(t ElemType) bool { return l.entry == nil || l.entry.IsChecked(t) }
