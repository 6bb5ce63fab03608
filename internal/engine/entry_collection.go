package engine

import (
	"slices"
	"sync"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/ds/packed"
	"github.com/residedb/reside/internal/engine/protected"
)

// This file converts a small collection between its two layouts, a packed entry and an object. A conversion is not a
// change: it has no effect, event or undo record.
//
//	read         packed ▸ working copy
//	fast write   packed ▸ working copy ▸ change ▸ packed, or an object if it no longer fits
//	transaction  packed ▸ object ▸ changes ▸ end of the transaction ▸ packed, if it fits
//
// Mutators, undo records, cursors and histories therefore deal only with objects. See also entry_hot.go.

// packable is a collection that has a packed form while it is small; see package packed.
type packable interface {
	Collection
	PackedLen() int
	Pack(b []byte)
	Unpack(b []byte, buf *packed.Buffer)
	Detach()
}

// maxPackableObject is an accounted size above which no object can be packed. It allows for the free space of a
// collection that has shrunk, and saves writes to large collections all other checks.
const maxPackableObject = 8 * packed.MaxLen

func (e *Entry) isPackedCollection() bool { return e.packed() && e.Kind() != String }

// mayPack reports whether the key's name allows a collection of the given kind to be packed.
func mayPack(key []byte, kind Kind) bool {
	return len(key) <= maxPackedKey && !protected.NeverPacked(key, uint8(kind))
}

// packedForm returns coll and the length of its packed form, or nil if it has none.
func packedForm(coll Collection) (packable, int) {
	p, ok := coll.(packable)
	if !ok {
		return nil, 0
	}
	n := p.PackedLen()
	if n > packed.MaxLen {
		return nil, 0
	}
	return p, n
}

// spareObjects holds, for each kind, objects that a transaction has unpacked and packed again. Most writes to a small
// collection in a transaction therefore do not allocate.
var spareObjects [kindBits + 1]sync.Pool

// unpacked returns an unlinked object without a key, which has a copy of the packed collection e.
func (e *Entry) unpacked() *object {
	obj, _ := spareObjects[e.Kind()].Get().(*object)
	if obj == nil {
		obj = e.Kind().collectionType().empty()
	}
	obj.coll.(packable).Unpack(e.Bytes(), nil)
	return obj
}

// packObject replaces the linked collection obj by a packed entry, unless it is too large or has to remain an object.
// It reports whether it has done so.
func (s *stripe) packObject(obj *object) bool {
	// Only an object has room for the record of a member check, and a snapshot may still be reading the value.
	if obj.checkState().typ != nil || obj.preimage != nil || obj.isHot() {
		return false
	}
	coll, n := packedForm(obj.coll)
	if coll == nil || !mayPack(obj.Key(), obj.Kind()) {
		return false
	}

	// A cursor identifies its collection by the address.
	k := obj.asKey()
	if s.hasCursors() && s.hasCursorOn(k, &obj.Entry) {
		return false
	}
	e := s.replace(k, packedSpec{k.B, n, obj.deadline, obj.Kind(), 0, obj.access}, nil)
	coll.Pack(e.Bytes())
	return true
}

// replacePacked replaces old, the packed entry of k, by the unlinked collection obj, which takes over its metadata.
func (s *stripe) replacePacked(k Key, old *Entry, obj *object) {
	obj.init(k, old.Kind(), old.access)
	obj.deadline = old.Deadline()

	// The word is reused. Removing it could free the whole index, and would shift other words.
	sp := s.space(k.DB)
	at, _ := sp.keys.find(k.B, k.Hash)
	s.beginWrite()
	s.addMemory(sp, -s.unregister(sp, old))
	sp.keys.release(at.Ref())
	at.Set(sp.keys.placeObject(obj))
	s.registerObject(sp, obj)
}

// unpack returns e, the entry of k, after converting it to an object if it is a packed collection.
func (tx *Tx) unpack(s *stripe, k Key, e *Entry) *Entry {
	if !e.isPackedCollection() {
		return e
	}
	if invariants.Enabled && tx.shared != nil {
		panic("engine: attempt to unpack a collection in a shared read-only transaction")
	}

	was := tx.phase
	tx.phase |= editing
	obj := e.unpacked()
	s.replacePacked(k, e, obj)
	tx.addToPack(obj)

	// While a reader has the key, a snapshot or another reader may retain the object.
	if !tx.reader {
		*obj.marks() |= private
	}
	tx.phase = was
	return &obj.Entry
}

// Unpack returns the entry of the collection at k, which the transaction has looked up, as an object. Unlike a packed
// collection, an object has an identity and can have a record of its member check. The transaction must not be a shared
// read.
func (tx *Tx) Unpack(k Key) *Entry {
	s := tx.eng.stripe(k.Hash)
	return tx.unpack(s, k, s.lookup(k))
}

// packLater makes the transaction pack obj at its end, if that is possible then.
func (tx *Tx) packLater(obj *object) {
	if obj.mem <= maxPackableObject && obj.coll != nil && !obj.isHot() && *obj.marks()&awaitsPacking == 0 {
		tx.addToPack(obj)
	}
}

func (tx *Tx) addToPack(obj *object) {
	// A transaction that creates and deletes a key again and again must not retain all of its values.
	if len(tx.toPack) == cap(tx.toPack) {
		tx.toPack = slices.DeleteFunc(tx.toPack, func(obj *object) bool {
			if obj.space == nil {
				*obj.marks() = 0
			}
			return obj.space == nil
		})
		tx.toPack = slices.Grow(tx.toPack, len(tx.toPack))
	}
	*obj.marks() |= awaitsPacking
	tx.toPack = append(tx.toPack, obj)
}

// objectMarks is the state of an object during a transaction.
type objectMarks uint8

const (
	awaitsPacking objectMarks = 1 << iota // the object is in Tx.toPack
	private                               // the transaction has unpacked the object, and no one else can refer to it
)

// marks returns the marks of b. They use a field that only packed entries need, because a larger object would be in the
// next size class.
func (b *object) marks() *objectMarks { return (*objectMarks)(&b.keyLen) }

// packAll packs the collections that were passed to packLater. The transaction must hold their stripes, and have no undo
// records, which refer to objects.
func (tx *Tx) packAll() {
	// After a panic, the data may be inconsistent.
	if tx.eng.failed.Load() {
		tx.toPack = nil
		return
	}

	tx.phase |= ending
	for _, obj := range tx.toPack {
		isPrivate := *obj.marks()&private != 0
		*obj.marks() = 0
		s := tx.eng.stripe(obj.hash)
		if invariants.Enabled && !tx.holds(s) {
			panic("engine: a transaction ends without the stripe of a collection that it has used")
		}

		// FLUSHDB drops a space without unlinking its objects.
		sp := obj.space
		if sp == nil || sp != s.space(sp.db) {
			continue
		}

		// Only an unpacked collection votes, because the others may never be packable.
		if isPrivate && sp.hot.vote(obj.hash) {
			s.makeHot(sp, obj.hash)
		}
		if s.packObject(obj) && isPrivate {
			kind := obj.Kind()
			kind.collectionType().recycle(obj)
			spareObjects[kind].Put(obj)
		}
	}
	tx.toPack = resetSlice(tx.toPack)
	tx.compact()
	tx.phase &^= ending
}
