package engine

import "github.com/residedb/reside/internal/ds/slab"

// expiryHeap is a heap of entries by the time at which there is work for them: their
// deadline or that of a field. Each entry knows its place, so that a changed time
// costs O(log n), and the list serves uniform random picks of keys that have a
// deadline. Four children stand below each item: half as many levels as with two,
// and what is moved costs a miss of the cache, for its place stands with it.
type expiryHeap struct {
	times []int64 // unix ms
	refs  []slab.Ref
}

// nextExpiry is the entry that is due first, and when; nil if there is none.
func (sp *space) nextExpiry() (*Entry, int64) {
	if len(sp.expiries.refs) == 0 {
		return nil, never
	}
	return sp.keys.entry(sp.expiries.refs[0]), sp.expiries.times[0]
}

// heapPos is where an entry keeps its place in the heap, nil for a packed string
// without a deadline.
func (e *Entry) heapPos() *int32 {
	switch {
	case !e.packed():
		return &e.asObject().heapPos
	case e.flags&expiryBit != 0:
		return &e.expiry().heapPos
	}
	return nil
}

// expiryOf is when the entry is due, 0 for never.
func (sp *space) expiryOf(e *Entry) int64 {
	pos := e.heapPos()
	if pos == nil || *pos == 0 {
		return 0
	}
	return sp.expiries.times[*pos-1]
}

// setExpiry makes the entry, which the reference names, due at a time, or never if that
// is 0.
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
	if room := cap(h.refs); last < max(room/4, room/2-32) {
		h.times, h.refs = append([]int64(nil), h.times...), append([]slab.Ref(nil), h.refs...)
	}
}

// moved tells the heap of an entry's new reference.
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
