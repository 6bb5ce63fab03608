package stream

import (
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// pendingList is a pending entries list (PEL). It is ordered by ID and stored as a B-tree of runs of adjacent
// entries:
//
//	older ▸ tree ▸ | run | run | run |   tail ▸ | run |
//
// Runs keep the tree small enough for the CPU cache, and it changes only once for many entries. Consumers that keep
// up need only the tail. No run is empty, except for the tail of an empty list. The zero value is an empty list.
type pendingList struct {
	older   btreeref.Ref[stretch] // nil until there is a second run
	tail    stretch
	count   int
	bytes   int64  // heap memory
	epoch   uint32 // changes with each clone
	idsOnly bool   // the list is a consumer's index, and has no delivery data
}

// stretch is a run and the lower bound of its ID range. The range ends where the next stretch begins.
type stretch struct {
	from ID
	*run
}

type run struct {
	ids        []ID
	deliveries []delivery // parallel to ids, or nil
	epoch      uint32     // epoch of the list that created the run; see pendingList.own
}

// delivery is a Pending without its ID.
type delivery struct {
	time, count int64
	consumer    int32
}

// maxRunLen is the maximum number of entries in a run.
const maxRunLen = 32

func (r *run) at(i int) Pending {
	if r.deliveries == nil {
		return Pending{ID: r.ids[i]}
	}
	d := r.deliveries[i]
	return Pending{r.ids[i], d.time, d.count, d.consumer}
}

// copyFrom returns a new run (a sorted batch of pending entries) with copies of r's entries, starting at index i.
func (r *run) copyFrom(i int) *run {
	c := &run{ids: slices.Clone(r.ids[i:])}
	if r.deliveries != nil {
		c.deliveries = slices.Clone(r.deliveries[i:])
	}
	return c
}

// delete removes the entries with indexes from i to j-1.
func (r *run) delete(i, j int) {
	r.ids = slices.Delete(r.ids, i, j)
	if r.deliveries != nil {
		r.deliveries = slices.Delete(r.deliveries, i, j)
	}
}

// bytes returns the heap memory of the run, which may be nil.
func (r *run) bytes() int64 {
	if r == nil {
		return 0
	}
	return 64 + int64(cap(r.ids))*Size + int64(cap(r.deliveries))*int64(unsafe.Sizeof(delivery{}))
}

// clone returns a copy of the pending list that shares its storage copy-on-write. O(1).
func (ps *pendingList) clone() pendingList {
	ps.epoch++
	c := *ps
	if older := btreeref.Get(ps.older); older != nil {
		c.older = btreeref.To(older.Clone())
	}
	return c
}

// find locates id in the pending list, which is stored in sorted batches called runs. It returns the run and the
// index at which id is stored or would be inserted, and reports whether id is present. The run is nil if id
// precedes all runs.
func (ps *pendingList) find(id ID) (s stretch, at int, ok bool) {
	if id.Before(ps.tail.from) {
		btreeref.Get(ps.older).DescendLessOrEqual(stretch{from: id}, func(before stretch) bool {
			s = before
			return false
		})
	} else {
		s = ps.tail
	}
	if s.run == nil {
		return s, 0, false
	}
	if n := len(s.ids); n == 0 || s.ids[n-1].Before(id) { // Fast path: a new entry.
		return s, n, false
	}
	for s.ids[at].Before(id) { // processors prefetch for a linear search, but not for a binary one
		at++
	}
	return s, at, s.ids[at] == id
}

// link inserts r, a sorted batch of pending entries, into the list, with the given ID as the lower bound of its
// range. It replaces any batch with the same lower bound.
func (ps *pendingList) link(from ID, r *run) stretch {
	s := stretch{from, r}
	r.epoch = ps.epoch
	ps.bytes += r.bytes()
	switch {
	case from == ps.tail.from:
		ps.bytes -= ps.tail.bytes()
		ps.tail = s
	case from.Before(ps.tail.from):
		ps.linkOlder(s)
	default:
		ps.linkOlder(ps.tail)
		ps.tail = s
	}
	return s
}

func (ps *pendingList) linkOlder(s stretch) {
	if btreeref.Get(ps.older) == nil {
		ps.older = treeOf(func(a, b stretch) bool { return a.from.Before(b.from) })
		ps.bytes += treeSize
	}
	if old, replaced := btreeref.Get(ps.older).ReplaceOrInsert(s); replaced {
		ps.bytes -= old.bytes()
	} else {
		ps.bytes += slotSize
	}
}

// own returns a writable version of s, a batch of pending entries (copy-on-write). If a clone of the list shares
// the batch, own replaces it with a copy. If s has no batch, own inserts an empty one.
func (ps *pendingList) own(s stretch) stretch {
	switch {
	case s.run == nil:
		return ps.link(ID{}, new(run))
	case s.epoch != ps.epoch:
		return ps.link(s.from, s.copyFrom(0))
	}
	return s
}

func (ps *pendingList) get(id ID) (p Pending, ok bool) {
	s, at, ok := ps.find(id)
	if ok {
		p = s.at(at)
	}
	return p, ok
}

// put adds a pending entry and returns the run that holds it. If an entry with the same ID exists, put replaces it and
// returns the old entry. If put must split a full run, it first calls split, unless that is nil, with the two halves.
func (ps *pendingList) put(pending Pending, split func(lower, upper stretch)) (stretch stretch, old Pending, had bool) {
	stretch, at, had := ps.find(pending.ID)
	if at == maxRunLen && stretch == ps.tail { // entries that arrive in order leave full runs
		r := &run{ids: make([]ID, 0, maxRunLen)}
		if !ps.idsOnly {
			r.deliveries = make([]delivery, 0, maxRunLen)
		}
		stretch = ps.link(pending.ID, r)
		at = 0
	}
	d := delivery{pending.Time, pending.Count, pending.consumer}
	stretch = ps.own(stretch)
	if had {
		old = stretch.at(at)
		if !ps.idsOnly {
			stretch.deliveries[at] = d
		}
		return stretch, old, true
	}
	if len(stretch.ids) == maxRunLen {
		const half = maxRunLen / 2
		upper := ps.link(stretch.ids[half], stretch.copyFrom(half))
		stretch.delete(half, maxRunLen)
		if split != nil {
			split(stretch, upper)
		}
		return ps.put(pending, nil)
	}
	before := stretch.bytes()
	stretch.ids = slices.Insert(stretch.ids, at, pending.ID)
	if !ps.idsOnly {
		stretch.deliveries = slices.Insert(stretch.deliveries, at, d)
	}
	ps.bytes += stretch.bytes() - before
	ps.count++
	return stretch, old, false
}

// delete removes the entry with the given ID, and returns the rest of its run and the entry.
func (ps *pendingList) delete(id ID) (s stretch, p Pending, ok bool) {
	s, at, ok := ps.find(id)
	if !ok {
		return s, p, false
	}
	s = ps.own(s)
	p = s.at(at)
	s.delete(at, at+1)
	ps.count--
	switch empty := len(s.ids) == 0; {
	case ps.count == 0:
		ps.tail.from = ID{}
	case empty && s == ps.tail:
		ps.tail, _ = btreeref.Get(ps.older).DeleteMax()
		ps.bytes -= slotSize + s.bytes()
	case empty:
		btreeref.Get(ps.older).Delete(s)
		ps.bytes -= slotSize + s.bytes()
	case s != ps.tail && 3*len(s.ids) < cap(s.ids):
		ps.link(s.from, s.copyFrom(0))
	}
	return s, p, true
}

// each calls fn, in order, with the pending entries, starting at the given ID (inclusive). It stops when fn returns
// false.
func (ps *pendingList) each(from ID, fn func(p Pending) bool) {
	if ps.count == 0 {
		return
	}
	first, at, _ := ps.find(from)
	more := true
	visit := func(s stretch) bool {
		for ; more && at < len(s.ids); at++ {
			more = fn(s.at(at))
		}
		at = 0
		return more
	}
	if older := btreeref.Get(ps.older); older != nil {
		older.AscendGreaterOrEqual(first, visit)
	}
	visit(ps.tail)
}

// edges returns the first and the last ID, or zero IDs if the list is empty.
func (ps *pendingList) edges() (first, last ID) {
	ps.each(ID{}, func(p Pending) bool {
		first, last = p.ID, ps.tail.ids[len(ps.tail.ids)-1]
		return false
	})
	return first, last
}
