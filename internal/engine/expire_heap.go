package engine

import "github.com/residedb/reside/internal/ds/slab"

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
type expiryHeap struct {
	times []int64 // Unix ms
	refs  []slab.Ref
}

// nextExpiry returns the entry at the top of the expiry heap and its time there, or nil if no entry has a TTL. No
// entry expires before that time.
func (sp *space) nextExpiry() (*Entry, int64) {
	if len(sp.expiries.refs) == 0 {
		return nil, never
	}
	return sp.keys.entry(sp.expiries.refs[0]), sp.expiries.times[0]
}

// heapPos returns a pointer to the entry's position in the expiry heap, or nil for a packed string without a TTL.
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
	h, pos := &sp.expiries, e.heapPos()
	if at == 0 {
		sp.removeExpiry(e)
		return
	}
	if *pos == 0 {
		h.times, h.refs = append(h.times, 0), append(h.refs, r)
		*pos = int32(len(h.refs))
	}
	i := int(*pos) - 1
	h.times[i] = at
	sp.down(sp.up(i))
}

func (sp *space) removeExpiry(e *Entry) {
	pos := e.heapPos()
	if pos == nil || *pos == 0 {
		return
	}
	h := &sp.expiries
	i, last := int(*pos)-1, len(h.refs)-1
	sp.swapHeap(i, last)
	h.times, h.refs = h.times[:last], h.refs[:last]
	*pos = 0
	if i < last {
		sp.down(sp.up(i))
	}
	if capacity := cap(h.refs); last < max(capacity/4, capacity/2-32) {
		h.times, h.refs = append([]int64(nil), h.times...), append([]slab.Ref(nil), h.refs...)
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
	for times := sp.expiries.times; i > 0 && times[i] < times[(i-1)/heapArity]; i = (i - 1) / heapArity {
		sp.swapHeap(i, (i-1)/heapArity)
	}
	return i
}

func (sp *space) down(i int) {
	for times := sp.expiries.times; ; {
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
	*sp.keys.entry(h.refs[i]).heapPos(), *sp.keys.entry(h.refs[j]).heapPos() = int32(i+1), int32(j+1)
}
