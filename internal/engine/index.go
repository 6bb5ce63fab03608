package engine

import (
	"iter"
	"math/rand/v2"

	"github.com/residedb/reside/internal/base/prefetch"
	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/ds/slab"
)

// index is the hash table of a space, which maps keys to entries:
//
//	words  | hash | reference |   ▸ block in the slab heap: a packed entry
//	                              ▸ slot in objects
//
// See package dict for the layout of the words and the guarantees of a scan.
type index struct {
	words   dict.Index
	heap    slab.Heap
	objects []*object
	free    []uint32 // unused slots of objects
}

// References from objectRef upward denote objects. No slab heap has enough blocks to reach that range.
const objectRef = slab.Ref(3 << 30)

func (x *index) len() int { return x.words.Len() }

// entry returns the entry that r refers to.
func (x *index) entry(r slab.Ref) *Entry {
	if r >= objectRef {
		return &x.objects[r-objectRef].Entry
	}
	return entryIn(x.heap.Block(r))
}

// find returns the hash table slot and the entry for key. The entry is nil if the key does not exist.
func (x *index) find(key []byte, hash uint64) (dict.Slot, *Entry) {
	// The table holds only 32 bits of each hash, so a match may be another key.
	for at := x.words.First(hash); at.Found(); at = x.words.Next(at, hash) {
		if e := x.entry(at.Ref()); short.Equal(e.Key(), key) {
			return at, e
		}
	}
	return dict.Slot{}, nil
}

// get returns the entry for k, or nil. It is faster than find, because the first reference nearly always decides.
func (x *index) get(k *Key) *Entry {
	switch r := x.words.FirstRef(k.Hash); {
	case r == 0:
		return nil
	case r >= objectRef:
		if obj := x.objects[r-objectRef]; obj.key == string(k.B) {
			return &obj.Entry
		}
	default:
		if e := entryIn(x.heap.Block(r)); short.Equal(e.slice(e.keyOffset(), int(e.keyLen)), k.B) {
			return e
		}
	}
	_, e := x.find(k.B, k.Hash) // another key has the same 32 bits of hash
	return e
}

// addObject inserts obj, whose key must not be in the index. Amortized O(1).
func (x *index) addObject(obj *object) { x.words.Insert(obj.hash, x.placeObject(obj)) }

// placeObject gives obj a slot, and returns its reference.
func (x *index) placeObject(obj *object) slab.Ref {
	obj.slot = x.freeSlot()
	x.objects[obj.slot] = obj
	return objectRef + slab.Ref(obj.slot)
}

// freeSlot returns an unused index of x.objects. It takes one from the free list x.free, or grows x.objects if that
// list is empty.
//
// After compaction has shortened x.objects, the list may hold stale indexes beyond the end of the slice, which
// freeSlot discards. Because x.objects grows only when the list is empty, a stale index never becomes valid again,
// so no index is handed out twice.
func (x *index) freeSlot() uint32 {
	for len(x.free) > 0 {
		slot := x.free[len(x.free)-1]
		x.free = x.free[:len(x.free)-1]
		if int(slot) < len(x.objects) {
			return slot
		}
	}
	x.objects = append(x.objects, nil)
	return uint32(len(x.objects) - 1)
}

// add allocates and inserts a packed entry, whose key must not be in the index. The caller writes the value.
// Amortized O(1).
func (x *index) add(hash uint64, spec packedSpec) (slab.Ref, *Entry) {
	r, block := x.heap.Alloc(spec.length())
	e := spec.write(block)
	x.words.Insert(hash, r)
	return r, e
}

// remove deletes the entry in the given hash table slot and frees its storage. Amortized O(1).
func (x *index) remove(at dict.Slot) {
	// Remove invalidates the slot, so the reference must be read first.
	r := at.Ref()
	x.words.Remove(at)
	x.release(r)
	if x.len() == 0 {
		// Clear detaches an open snapshot from the heap. The snapshot would otherwise look for its chunks in the new,
		// empty heap. It loses nothing, because each unread block was saved when it was freed.
		x.heap.Clear()
		*x = index{}
	}
}

// release frees the block or object slot that r refers to.
func (x *index) release(r slab.Ref) {
	if r < objectRef {
		x.heap.Free(r, x.entry(r).length())
		return
	}
	x.objects[r-objectRef] = nil
	x.free = append(x.free, uint32(r-objectRef))
}

// A slab heap is compacted when its free blocks exceed the used ones divided by one of these numbers. A compaction copies
// all used blocks, so a higher number costs more time.
const (
	limitedRatio  = 6 // with MaxMemory, which does not count free blocks
	resizingRatio = 4 // after a value has changed its size, which may leave its old block unused for good
	deletingRatio = 2 // after a deletion, because more usually follow, and would make the copying useless
)

// sparse reports whether the index has enough unused memory to need compaction. ratio applies unless c has a limit.
func (x *index) sparse(c *Config, ratio int64) bool {
	return x.sparseHeap(c, ratio) || x.sparseObjects()
}

// sparseHeap is the part of sparse that concerns the slab heap.
func (x *index) sparseHeap(c *Config, ratio int64) bool {
	if c.MaxMemory != 0 {
		ratio = limitedRatio
	}
	return x.heap.Fragmented(ratio)
}

// sparseObjects reports whether most slots of x.objects are free, so that they should be compacted. It reports
// false while a snapshot is reading this index, because the snapshot reads the slots in order.
func (x *index) sparseObjects() bool {
	const minSpare = 32
	return len(x.free) > max(len(x.objects)/2, minSpare) && !x.heap.Visited()
}

// The work of one call of compact, in units of about the time to copy a byte. The budget keeps the stripe locked
// for well under a millisecond.
const (
	compactBudget = 256 << 10
	entryCost     = 64
	slotCost      = 8
	chunkCost     = 2 << 10
)

// compact does a bounded amount of compaction to reclaim the index's unused memory. Entries may move, so the caller
// must not keep a pointer to an entry or its bytes across the call. The parameter due is the database's expiry
// heap, in which compact updates the references to moved entries.
func (x *index) compact(c *Config, due *expiryHeap) {
	if x.sparseObjects() {
		x.compactObjects(due)
	}
	if x.sparseHeap(c, resizingRatio) {
		x.compactHeap(due)
	}
}

// compactHeap moves packed entries to new slab chunks, so that the garbage collector can free the old chunks. It
// updates their references in the expiry heap.
func (x *index) compactHeap(due *expiryHeap) {
	if !x.heap.Compacting() {
		x.heap.StartCompaction()
	}
	for budget := compactBudget; budget > 0 && x.heap.Compacting(); budget -= chunkCost {
		emptied := x.heap.Evacuate(entryLength, func(from, to slab.Ref, b []byte) {
			e := entryIn(b)
			x.redirect(KeyOf(e.Key()).Hash, from, to)
			due.moved(e, to)
			budget -= entryCost + len(b)
		})

		// An optimistic reader may still be reading the chunk when it is reused. That read cannot validate, because
		// stripe.compact has called beginWrite.
		x.heap.Recycle(emptied)
	}
}

// compactObjects shortens x.objects by moving objects from its end into free slots. That can leave indexes beyond
// the new end in x.free; freeSlot skips them.
func (x *index) compactObjects(due *expiryHeap) {
	spare := x.free // oldest first: keys deleted in order leave the lowest slots there
	for budget := compactBudget; budget > 0 && len(spare) > 0; budget -= slotCost {
		last := len(x.objects) - 1
		free := spare[0]
		switch {
		case int(free) > last:
			// An earlier step has cut this slot off.
			spare = spare[1:]
		case x.objects[last] == nil:
			x.objects = x.objects[:last]
		default:
			obj := x.objects[last]

			// The hash table finds the word by its old reference, so obj.slot must not change before redirect.
			x.redirect(obj.hash, objectRef+slab.Ref(obj.slot), objectRef+slab.Ref(free))
			due.moved(&obj.Entry, objectRef+slab.Ref(free))
			obj.slot = free
			x.objects[free] = obj
			x.objects[last] = nil
			spare = spare[1:]
			budget -= entryCost
		}
	}

	// The slices are copied because reslicing would keep the large arrays alive.
	x.free = append([]uint32(nil), spare...)
	if len(x.objects) < cap(x.objects)/2 {
		x.objects = append([]*object(nil), x.objects...)
	}
}

// redirect updates the hash table after the entry with the given hash has moved: it replaces the entry's old
// reference with its new one.
func (x *index) redirect(hash uint64, from, to slab.Ref) {
	x.words.SlotOf(dict.ItemOf(hash, from)).Set(to)
}

// at returns the entry in hash table slot i, or nil if the slot is empty. i must be in [0, x.span()).
func (x *index) at(i int) *Entry {
	if r := x.words.At(i); r != 0 {
		return x.entry(r)
	}
	return nil
}

func (x *index) span() int { return x.words.Span() }

// all returns an iterator over the entries. The loop body must not change the index.
func (x *index) all() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for i := range x.span() {
			if e := x.at(i); e != nil && !yield(e) {
				return
			}
		}
	}
}

// pick returns a uniformly random entry. The index must not be empty. At least a tenth of the slots are in use, so
// few attempts are needed.
func (x *index) pick(r *rand.Rand) *Entry {
	for {
		if e := x.at(r.IntN(x.span())); e != nil {
			return e
		}
	}
}

// scan calls emit for about n entries, from cursor on; see [dict.Dict.Scan]. It returns the next cursor, or 0 at the end.
func (x *index) scan(cursor uint64, n int, emit func(*Entry)) (next uint64) {
	load := func(r slab.Ref) {
		if r < objectRef {
			prefetch.Range(x.heap.Start(r), 1)
		}
	}
	return x.words.Scan(cursor, n, load, func(r slab.Ref) { emit(x.entry(r)) })
}
