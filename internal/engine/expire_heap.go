package engine

import (
	"slices"

	"github.com/residedb/reside/internal/base/prefetch"
	"github.com/residedb/reside/internal/ds/slab"
)

// expiryHeap is a min-heap of entries, ordered by the earliest expiration time of the key or any of its fields.
// Each entry stores its heap index, so an update costs O(log n). The array also serves for uniform sampling of keys
// with a TTL.
//
// An entry's time in the heap may be earlier than its expiration time. Extending a TTL, as a cache does on most
// writes, therefore leaves the heap unchanged. When active expiration finds such an entry at the top, it moves the
// entry to its real time.
//
// The heap is 4-ary, which halves the depth of a binary heap. That matters because moving an item updates the index
// in its entry, which costs a cache miss.
//
// For the same reason, a removal usually leaves a hole: an item with a time but no entry. The next insertion fills it,
// so a full cache replaces keys without moving items. The top of the heap is never a hole.
type expiryHeap struct {
	times []int64    // Unix ms
	refs  []slab.Ref // of the entry, or holeRef plus an index in holes
	holes []int32    // the indexes of the holes
}

const (
	maxHoles = 256
	holeRef  = slab.Ref(1<<32 - maxHoles)
)

// holeLimit returns the number of holes that the heap may have.
func (h *expiryHeap) holeLimit() int { return min(len(h.refs)/4, maxHoles) }

func (h *expiryHeap) clone() expiryHeap {
	return expiryHeap{slices.Clone(h.times), slices.Clone(h.refs), slices.Clone(h.holes)}
}

// scheduled returns the entry at index i of the expiry heap, or nil for a hole.
func (sp *space) scheduled(i int) *Entry {
	if r := sp.expiries.refs[i]; r < holeRef {
		return sp.keys.entry(r)
	}
	return nil
}

// nextExpiry returns the entry at the top of the expiry heap and its time there, or nil if no entry has a TTL. No
// entry expires before that time.
func (sp *space) nextExpiry() (*Entry, int64) {
	if len(sp.expiries.refs) == 0 {
		return nil, never
	}
	return sp.keys.entry(sp.expiries.refs[0]), sp.expiries.times[0]
}

// heapPos returns a pointer to the entry's position in the expiry heap, or nil for a packed entry without a TTL.
func (e *Entry) heapPos() *int32 {
	switch {
	case !e.packed():
		return &e.asObject().heapPos
	case e.flags&expiryBit != 0:
		return &e.expiry().heapPos
	}
	return nil
}

// expiryOf returns the time at which e is scheduled in the expiry heap, or 0 if it is not in the heap.
func (sp *space) expiryOf(e *Entry) int64 {
	pos := e.heapPos()
	if pos == nil || *pos == 0 {
		return 0
	}
	return sp.expiries.times[*pos-1]
}

// setExpiry schedules e, whose reference is r, in the expiry heap for the given time in Unix milliseconds. A time
// of 0 removes e from the heap.
func (sp *space) setExpiry(e *Entry, r slab.Ref, at int64) {
	h := &sp.expiries
	pos := e.heapPos()
	switch {
	case at == 0:
		sp.removeExpiry(e)
	case *pos != 0:
		i := int(*pos) - 1
		h.times[i] = at
		i = sp.up(i)
		sp.down(i)

		// Moving the top item down may have raised a hole in its place, which nextExpiry cannot handle.
		sp.trimHoles()
	case len(h.holes) > 0:
		sp.fillHole(pos, r, at)
	default:
		h.times = append(h.times, at)
		h.refs = append(h.refs, r)

		// The position is stored first, because up updates it if the item moves.
		*pos = int32(len(h.refs))
		sp.up(len(h.refs) - 1)
	}
}

// fillHole schedules the entry with the reference r in the newest hole, and stores its position in *pos. If the hole
// has children and an earlier time, the entry keeps that time.
func (sp *space) fillHole(pos *int32, r slab.Ref, at int64) {
	h := &sp.expiries
	last := len(h.holes) - 1
	i := int(h.holes[last])
	h.holes = h.holes[:last]
	h.refs[i] = r
	*pos = int32(i + 1)

	// A later time could exceed those of the children, and hide them from active expiration. Keeping the earlier time
	// is safe, because expireEntry checks the real one.
	if at < h.times[i] {
		h.times[i] = at
		sp.up(i)
	} else if heapArity*i+1 >= len(h.times) {
		h.times[i] = at
	}
}

// prefetchInsertion prefetches the hole that the next insertion fills, if there is one.
func (h *expiryHeap) prefetchInsertion() {
	if n := len(h.holes); n > 0 {
		prefetch.Value(&h.times[h.holes[n-1]])
		prefetch.Value(&h.refs[h.holes[n-1]])
	}
}

// prefetchRemoval prefetches the item of e, if it has one.
func (h *expiryHeap) prefetchRemoval(e *Entry) {
	if pos := e.heapPos(); pos != nil && *pos != 0 {
		prefetch.Value(&h.refs[*pos-1])
	}
}

// removeExpiry removes e from the expiry heap, if it is there.
func (sp *space) removeExpiry(e *Entry) {
	pos := e.heapPos()
	if pos == nil || *pos == 0 {
		return
	}

	h := &sp.expiries
	i := *pos - 1
	if i > 0 && len(h.holes) < h.holeLimit() {
		h.refs[i] = holeRef + slab.Ref(len(h.holes))
		h.holes = append(h.holes, i)
	} else {
		sp.removeItem(int(i))
		sp.trimHoles()
	}

	// The position is cleared last, because removeItem writes to it when it swaps the item to the end.
	*pos = 0
}

// trimHoles removes holes until they are within their limit and none is at the top of the heap.
func (sp *space) trimHoles() {
	h := &sp.expiries
	for len(h.holes) > 0 {
		last := len(h.holes) - 1
		if top := h.refs[0]; top >= holeRef { // make it the last hole
			other := h.holes[last]
			h.refs[0] = h.refs[other]
			h.refs[other] = top
			h.holes[top-holeRef] = other
			h.holes[last] = 0
		} else if len(h.holes) <= h.holeLimit() {
			return
		}

		// The list is shortened last, because removeItem records the moves of this hole in it.
		sp.removeItem(int(h.holes[last]))
		h.holes = h.holes[:last]
	}
}

// removeItem removes the item at index i of the expiry heap.
func (sp *space) removeItem(i int) {
	h := &sp.expiries
	last := len(h.refs) - 1
	sp.swapHeap(i, last)
	h.times = h.times[:last]
	h.refs = h.refs[:last]
	if i < last {
		// The item from the end may come from another subtree, so it may have to move in either direction.
		i = sp.up(i)
		sp.down(i)
	}

	if capacity := cap(h.refs); last < max(capacity/4, capacity/2-32) {
		h.times = append([]int64(nil), h.times...)
		h.refs = append([]slab.Ref(nil), h.refs...)
	}
}

// moved updates the heap after compaction has moved e to the reference r.
func (h *expiryHeap) moved(e *Entry, r slab.Ref) {
	if pos := e.heapPos(); pos != nil && *pos != 0 {
		h.refs[*pos-1] = r
	}
}

const heapArity = 4

func (sp *space) up(i int) int {
	times := sp.expiries.times
	for i > 0 {
		parent := (i - 1) / heapArity
		if times[i] >= times[parent] {
			break
		}
		sp.swapHeap(i, parent)
		i = parent
	}
	return i
}

func (sp *space) down(i int) {
	times := sp.expiries.times
	for {
		least := i
		for child := heapArity*i + 1; child <= heapArity*(i+1) && child < len(times); child++ {
			if times[child] < times[least] {
				least = child
			}
		}
		if least == i {
			return
		}
		sp.swapHeap(i, least)
		i = least
	}
}

func (sp *space) swapHeap(i, j int) {
	if i == j {
		return
	}
	h := &sp.expiries
	h.times[i], h.times[j] = h.times[j], h.times[i]
	h.refs[i], h.refs[j] = h.refs[j], h.refs[i]
	sp.recordIndex(i)
	sp.recordIndex(j)
}

// recordIndex stores the index i in the entry or hole that has moved there.
func (sp *space) recordIndex(i int) {
	if r := sp.expiries.refs[i]; r < holeRef {
		*sp.keys.entry(r).heapPos() = int32(i + 1)
	} else {
		sp.expiries.holes[r-holeRef] = int32(i)
	}
}
