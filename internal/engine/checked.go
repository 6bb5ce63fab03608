package engine

import (
	"errors"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"
	"weak"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// This file records which Go type's encoding the elements of a collection are known to have.
//
// A handle finds an element by its encoding, so it must check that no other type has stored the elements. It need not
// check those that its own type has added or checked before. The record is a cache: it is neither persisted nor
// replicated, and any change that could outdate it clears it.

// An ElemType identifies a Go type. The engine only compares it, and nil is no type.
type ElemType unsafe.Pointer

// Elems describes the elements that one call adds to a key, or looks for. It lets the command's own lookup test the
// record, which saves a second one.
type Elems struct {
	Type ElemType // the type that has encoded them; not nil

	// MustBeSampled makes the command fail with ErrUnchecked, before any change, unless its lookup sets IsChecked or
	// finds a list whose sample has passed. A lookup that meets the condition clears the field.
	MustBeSampled bool
	// IsChecked is set by each lookup. It is true if the key is missing, or if all elements of a list, or at least one
	// member of another collection, are known to have the encoding of Type.
	IsChecked bool
}

// ErrUnchecked is the error for [Elems.MustBeSampled].
var ErrUnchecked = errors.New("reside: internal signal: the encoding of the key's elements must be checked first")

// found records the result of a lookup, and reports whether the command may continue.
func (e *Elems) found(isChecked, isSampledList bool) bool {
	e.IsChecked = isChecked
	if isChecked || isSampledList {
		e.MustBeSampled = false // the command may have changed data by its next lookup
	}
	return !e.MustBeSampled
}

func (k *Key) elemType() ElemType {
	if k.Elems == nil {
		return nil
	}
	return k.Elems.Type
}

// foundElems is [Elems.found] for the entry e, which may be nil.
func (tx *Tx) foundElems(e *Entry, elems *Elems) bool {
	if e == nil || e.packed() || e.Kind() == String {
		return elems.found(e == nil, false)
	}
	obj := e.asObject()
	if !obj.isChecked(elems.Type) {
		return elems.found(false, e.Kind() == List && obj.checkState().typ == elems.Type)
	}
	// The checked field may be among the expired ones. The fast paths decline such a hash.
	return elems.found(!obj.fieldTTL || !tx.hasExpiredFields(e), false)
}

// withElems returns the results of AcquireWrite for a collection that has a record, or a key that has Elems.
func (c WriteGuard) withElems(elems *Elems, name event.Name) (WriteGuard, Collection) {
	var t ElemType
	if elems != nil {
		t = elems.Type
		if !elems.found(c.obj.isChecked(t), false) {
			c.stripe.unlock() // a new collection is checked, so no empty one is left behind
			return WriteGuard{}, nil
		}
	}
	if state := c.obj.checkState(); state.typ != t {
		state.update(t, !isRemoval(name))
	}
	return c, c.obj.coll
}

// ElemsOf returns the Elems for adding an element of the list e to another list, or nil if its type is unknown. The
// result is valid until the next call.
func (tx *Tx) ElemsOf(e *Entry) *Elems {
	if e.packed() {
		return nil
	}
	state := e.asObject().checkState()
	if state.typ == nil || state.typ == checking || state.unchecked > 0 {
		return nil
	}
	tx.moved = Elems{Type: state.typ}
	return &tx.moved
}

// A checkState is the record of one collection. It is read under the stripe's lock, and written under its exclusive lock.
type checkState struct {
	typ       ElemType // nil if nothing is known, or checking
	unchecked uint32   // at most so many elements have another type's encoding
	check     uint32   // the number of the check in progress
}

// checking is the type of a collection between BeginCheck and EndCheck.
var checking = ElemType(new(byte))

var lastCheck atomic.Uint32

// checkState returns the record of b, which must be a collection. It uses the memory of the field str, which only
// strings need, because a larger object would be in the next size class.
func (b *object) checkState() *checkState { return (*checkState)(unsafe.Pointer(&b.str)) }

// This fails to compile unless the two types have the same size. Each has its only pointer first.
var _ [unsafe.Sizeof(blob{})]byte = [unsafe.Sizeof(checkState{})]byte{}

// update records a change by a writer of the type t.
func (c *checkState) update(t ElemType, mayAdd bool) {
	if c.typ != t && (mayAdd || c.typ == checking) {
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

// isRemoval reports whether the fast path with the given keyspace event only removes elements.
func isRemoval(name event.Name) bool {
	return name == event.LPop || name == event.RPop || name == event.SRem || name == event.ZRem || name == event.HDel
}

// isChecked reports whether all elements of a list, or at least one member of another collection, are known to have the
// encoding of the type t. b must be a collection.
func (b *object) isChecked(t ElemType) bool {
	c := b.checkState()
	return c.typ == t && (c.unchecked == 0 || int64(c.unchecked) < int64(b.coll.Len()))
}

// BeginCheck notes that the caller is about to read elements of e, a result of [Tx.Unpack], and returns the argument
// for EndCheck. The caller may release the lock in between.
func (e *Entry) BeginCheck() (check uint32) {
	check = lastCheck.Add(1)
	*e.asObject().checkState() = checkState{typ: checking, check: check}
	return check
}

// EndCheck records that all elements of e, or only a sample, have the encoding of the type t. It does nothing if e has
// changed since BeginCheck. e must be a collection.
func (e *Entry) EndCheck(check uint32, t ElemType, all bool) {
	if e.packed() {
		return
	}
	obj := e.asObject()
	c := obj.checkState()
	if c.typ != checking || c.check != check {
		return
	}
	*c = checkState{typ: t}
	switch {
	case all:
	case e.Kind() == List:
		c.unchecked = math.MaxUint32 // so that isChecked stays false while the list grows
	default:
		c.unchecked = uint32(min(int64(obj.coll.Len()-1), math.MaxUint32))
	}
}

type cursorKey struct {
	obj weak.Pointer[object]
	typ ElemType
}

// checkCursors maps a cursorKey to the result of CheckCursor. Few collections have one, so objects have no field for it.
var checkCursors sync.Map

// CheckCursor returns the variable in which checks of all members of e for the type t note their progress. Unlike the
// record, it is not cleared by changes, and it lasts as long as the collection. It is initially 0. CheckCursor returns
// nil for a collection that is so small that each check can read it all. e must be a collection.
func (e *Entry) CheckCursor(t ElemType) *atomic.Uint64 {
	const maxSmallLen = 32
	if e.packed() || e.asObject().coll.Len() <= maxSmallLen {
		return nil
	}
	key := cursorKey{weak.Make(e.asObject()), t}
	cursor, exists := checkCursors.LoadOrStore(key, new(atomic.Uint64))
	if !exists {
		runtime.AddCleanup(e.asObject(), func(key cursorKey) { checkCursors.Delete(key) }, key)
	}
	return cursor.(*atomic.Uint64)
}
