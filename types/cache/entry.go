package cache

import (
	"sync/atomic"
	"unsafe"
)

// This file defines entries, and how a reader copies one without a lock.
//
// An entry is either immutable or mutable. The key, value, hash, weight and TTL of an immutable entry never change, and
// a write replaces it. Only Set creates mutable entries, so that it need not allocate: it overwrites such an entry in
// place, and reuses an evicted one for another key. Every change happens under the lock of the entry's shard, and an
// entry never moves to another shard. Code that holds that lock can therefore read any entry. If it needs the entry
// after unlocking, it calls freeze, which makes the entry immutable for good.
//
// The state of an entry is a seqlock:
//
//	writer   lock ▸ state busy ▸ change the fields ▸ insert into the table, if new ▸ state with the next version ▸ unlock
//	reader   load the state ▸ copy the fields ▸ same state, and not busy? ▸ compare the copied key ▸ valid
//
// A reader that fails takes the lock. A reader that succeeds has the key, the value and the TTL of one write:
//
//   - Order. The compiler moves no memory access across an atomic operation, and each access to the state has one on
//     both sides; see storeRelease. On amd64, loads are not reordered with loads, nor stores with stores. Large copies
//     may use non-temporal stores, which are exempt, so entries above maxMutableSize are immutable. A copy that contains
//     any part of a later write is thus followed by a load of the state that finds it busy or newer.
//   - No version repeats. An entry becomes immutable when it has used up its versions, so a reader may pause for any
//     time.
//   - A torn copy is never used. It may pair a string's pointer with another string's length, or an interface's type
//     with another type's data. Until it is validated it is only copied. Even the key is compared afterward, which is
//     also what rejects an entry that has been reused for another key.
//   - A torn copy is harmless to the garbage collector, which looks at each pointer word by itself, and never at a
//     length, a capacity or an interface's type word. Go never tears an aligned word, so each pointer is one that was
//     stored. Its object is alive: the writer uses typed assignments, whose write barrier shades the overwritten
//     pointer, as that of an atomic.Pointer does. The runtime also scans the vector registers that a copy passes through.
//   - A valid copy was current at some moment of the read. A spare is busy from its eviction until it is in the table
//     again, and any other entry that was removed never changes again.
//
// The race detector would report the discarded copies, and other processors would need barriers. In those builds, all
// entries are immutable, and all stores are atomic; see seqlocks.
//
// The eviction policy reads the hash and the access field of an entry without the shard lock. The hash changes only
// after an eviction, which needs the policy's lock. A reader may record a late access in an entry that has been
// reused, which only makes the count of the new key inexact.

// maxMutableSize is the size of the largest mutable entry, in bytes.
const maxMutableSize = 256

// A header is the first field of an entry, and stands for the entry in code without type parameters.
type header struct {
	state      atomic.Uint32 // a state; changed only under the shard lock
	access     atomic.Uint32 // see package tinylfu; with Options.LRU, the index of the entry's lruNode
	hash       uint64
	freshUntil int64 // end of the TTL, in Unix milliseconds
}

// An entry is a key and its value.
type entry[K comparable, V any] struct {
	header header
	key    K
	value  V
}

// entryOf returns the entry that h belongs to, or nil if h is nil.
func entryOf[K comparable, V any](h *header) *entry[K, V] { return (*entry[K, V])(unsafe.Pointer(h)) }

// keyOf returns the key of the entry that h belongs to.
func keyOf[K comparable](h *header) K {
	type prefix struct {
		header header
		key    K
	}
	return (*prefix)(unsafe.Pointer(h)).key
}

// A wideEntry is an entry of a cache with Options.IdleTTL or Options.Weigh.
type wideEntry[K comparable, V any] struct {
	entry  entry[K, V]
	extras extras
}

type extras struct {
	idleUntil atomic.Int64 // end of Options.IdleTTL, in Unix milliseconds
	weight    int64
}

// extras returns the further fields of e, which must be a wideEntry.
func (c *core) extras(e *header) *extras {
	return (*extras)(unsafe.Add(unsafe.Pointer(e), c.extrasOffset))
}

func (c *core) weightOf(e *header) int64 {
	if !c.opts.weighted {
		return 1
	}
	return c.extras(e).weight
}

func (c *core) setWeight(e *header, weight int64) {
	if c.opts.weighted {
		c.extras(e).weight = weight
	}
}

// A state holds the version and the flags of an entry. Only an immutable entry has the four fields in the middle.
//
//	| version 17 | staleCut 8 | failures 3 | queued 1 | absent 1 | mutable 1 | busy 1 |
type state uint32

const (
	busy    state = 1 << iota // the entry is being written, or awaits reuse
	mutable                   // the entry may be overwritten and reused
	absent                    // negative entry: the loader reported that the key does not exist
	queued                    // a refresh is waiting for its turn

	failuresShift = 4
	staleCutShift = 7
	versionShift  = 15

	failuresMask state = 7 << failuresShift
	staleCutMask state = 255 << staleCutShift
	lastVersion  state = (1<<17 - 1) << versionShift
)

// failures returns the number of consecutive refreshes that have failed.
func (s state) failures() int { return int(s & failuresMask >> failuresShift) }

// staleCut returns the number of 255ths by which the stale period is shortened; see limitExpiry.
func (s state) staleCut() int64 { return int64(s & staleCutMask >> staleCutShift) }

func (e *header) loadState() state { return state(e.state.Load()) }

func (e *header) has(flag state) bool { return e.loadState()&flag != 0 }

// setState replaces the bits of mask in the state of e. The caller must hold the shard lock, or e must be new.
func (e *header) setState(mask, bits state) { storeRelease(&e.state, uint32(e.loadState()&^mask|bits)) }

// freeze makes e immutable. The caller must hold the shard lock.
func (e *header) freeze() {
	if e.has(mutable) {
		e.setState(mutable, 0)
	}
}

// beginWrite makes readers reject the mutable entry e until endWrite is called.
func (e *header) beginWrite() { e.setState(0, busy) }

// endWrite publishes the changes since beginWrite.
func (e *header) endWrite() {
	next := e.loadState() - busy + 1<<versionShift
	if next >= lastVersion {
		next &^= mutable
	}
	storeRelease(&e.state, uint32(next))
}

// A view is a consistent copy of the fields of a header that determine the entry's freshness.
type view struct {
	entry      *header // nil if there is no entry
	state      state
	freshUntil int64
}

// view returns the view of e. The caller must hold the shard lock, or e must be immutable.
func (e *header) view() view { return view{e, e.loadState(), e.freshUntil} }

// hasValue reports whether there is an entry, and it is not negative.
func (v view) hasValue() bool { return v.entry != nil && v.state&absent == 0 }

// storeRelease is like n.Store, except that later loads may overtake it. An atomic store would wait for all earlier
// cache misses. The loads keep the compiler from moving other accesses across the store, and from eliminating it.
func storeRelease(n *atomic.Uint32, to uint32) {
	if !seqlocks {
		n.Store(to)
		return
	}
	n.Load()
	*(*uint32)(unsafe.Pointer(n)) = to
	n.Load()
}

// storeRelease64 is storeRelease for 64 bits.
func storeRelease64(n *atomic.Uint64, to uint64) {
	if !seqlocks {
		n.Store(to)
		return
	}
	n.Load()
	*(*uint64)(unsafe.Pointer(n)) = to
	n.Load()
}

// storeReleasePointer is storeRelease for a slot of a table.
func storeReleasePointer(slot *atomic.Pointer[header], to *header) {
	if !seqlocks {
		slot.Store(to)
		return
	}
	slot.Load()
	*(**header)(unsafe.Pointer(slot)) = to
	slot.Load()
}
