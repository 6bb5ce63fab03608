package engine

import (
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/ds/packed"
	"github.com/residedb/reside/internal/ds/set"
	"github.com/residedb/reside/internal/ds/zset"
)

// A workingCopy presents a packed collection as an object for the duration of one command, without allocating. The
// object is not linked into a database.
type workingCopy struct {
	object // must be first; see WriteGuard.workingCopy and ReadGuard.freeCopy

	origin *Entry       // the packed entry, or nil if a fast write is creating the key
	db     int          // the database of a fast write
	next   *workingCopy // in arena.copies

	containers // object.coll points to one of them
	buf        packed.Buffer
	keyBuf     [maxPackedKey]byte // the key if origin is nil
}

type containers struct {
	hash hash.Hash
	list list.List
	set  set.Set
	zset zset.ZSet
}

// workingCopies is a pool instead of a field of each stripe, because shared readers need copies too, and the memory of
// a pool stays in the cache of its processor.
var workingCopies sync.Pool

// newWorkingCopy returns a copy of the collection with the packed form b, or an empty collection if b is empty. Of the
// object, it sets only the collection. If readOnly is set, the result refers to b, which must not change meanwhile.
func newWorkingCopy(kind Kind, b []byte, readOnly bool) *workingCopy {
	w, _ := workingCopies.Get().(*workingCopy)
	if w == nil {
		w = new(workingCopy)
	}

	w.buf.ReadOnly = readOnly && !invariants.Enabled
	switch kind {
	case Hash:
		w.containers.hash.Unpack(b, &w.buf)
		w.coll = &w.containers.hash
	case List:
		w.list.Unpack(b, &w.buf)
		w.coll = &w.list
	case Set:
		w.set.Unpack(b, &w.buf)
		w.coll = &w.set
	default:
		w.zset.Unpack(b, &w.buf)
		w.coll = &w.zset
	}
	return w
}

// describe gives w the key and the metadata of the packed entry e.
func (w *workingCopy) describe(e *Entry, hash uint64) {
	w.origin = e
	w.Entry = Entry{flags: entryFlags(e.Kind()), access: e.loadAccess()}
	w.key = unsafe.String(unsafe.SliceData(e.Key()), e.keyLen)
	w.object.hash = hash
	w.deadline = e.Deadline()
}

// free returns w to the pool.
func (w *workingCopy) free() {
	if invariants.Enabled {
		w.buf = packed.Buffer{} // so that a later use gives wrong results
	}
	workingCopies.Put(w)
}

// maxTxCopies is the number of working copies of one command. Each takes a few kilobytes, so a command with more keys
// allocates exact copies instead; see [Entry.Collection].
const maxTxCopies = 16

// workingCopyOf returns an entry with the contents of the packed collection e, which is valid until ResetArena.
func (tx *Tx) workingCopyOf(e *Entry, hash uint64) *Entry {
	if tx.arena.numCopies == maxTxCopies {
		return e
	}

	// Only a multiTx can unlock its stripes during a read, and other writers may then move the block; see BeginRead.
	w := newWorkingCopy(e.Kind(), e.Bytes(), tx.multi == nil)
	w.describe(e, hash)
	w.mem = e.size()

	w.next = tx.arena.copies
	tx.arena.copies = w
	tx.arena.numCopies++
	return &w.Entry
}

// freeCopies frees the working copies of the arena.
func (a *arena) freeCopies() {
	for a.copies != nil {
		w := a.copies
		a.copies = w.next
		w.next = nil
		w.free()
	}
	a.numCopies = 0
}

// copyForWrite returns the working copy for a fast write to k. old is its packed entry, or nil if it is missing.
func (s *stripe) copyForWrite(k *Key, kind Kind, old *Entry) *workingCopy {
	var w *workingCopy
	if old != nil {
		w = newWorkingCopy(kind, old.Bytes(), false)
		w.describe(old, k.Hash)
	} else {
		w = newWorkingCopy(kind, nil, false)
		w.origin = nil
		w.Entry = Entry{flags: entryFlags(kind)}
		w.key = unsafe.String(&w.keyBuf[0], copy(w.keyBuf[:], k.B))
		w.object.hash = k.Hash
		w.deadline = 0
	}
	w.db = k.DB
	return w
}

// store makes w, which a fast write has changed, the value of its key. second is the access time for a new key.
func (s *stripe) store(w *workingCopy, second uint32) {
	k := Key{B: w.Key(), Hash: w.object.hash, DB: w.db}
	old := w.origin
	if w.coll.Len() == 0 {
		if old != nil {
			s.unlink(k, old)
		}
		return
	}
	if old == nil {
		w.access = s.accessFast(&k, nil, second)
	}

	coll, n := packedForm(w.coll)
	if coll == nil {
		s.storeAsObject(k, w)
		return
	}
	var e *Entry
	spec := packedSpec{k.B, n, w.deadline, w.Kind(), 0, w.access}
	switch {
	case old == nil:
		e = s.add(k, spec, nil)
	case old.fits(n, w.deadline):
		// Optimistic readers decline a collection at its flags, so the seqlock version need not change. The block need
		// not be saved either, because fastSpace has ruled out a snapshot.
		e = old
		e.valueLen = uint16(n)
	default:
		e = s.replace(k, spec, nil)
	}
	coll.Pack(e.Bytes())
}

// storeAsObject implements store for a collection that has no packed form.
func (s *stripe) storeAsObject(k Key, w *workingCopy) {
	// The object takes over the collection's memory, which may be large, and copies only what is in w's buffer.
	w.coll.(packable).Detach()
	obj := w.Kind().collectionType().fork(w.coll)
	w.containers = containers{}

	if w.origin != nil {
		s.replacePacked(k, w.origin, obj)
		return
	}
	obj.init(k, w.Kind(), w.access)
	s.link(obj, k.DB)
}
