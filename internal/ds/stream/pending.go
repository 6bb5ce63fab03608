package stream

import (
	"slices"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// pendings are what is pending in a group, in the order of their IDs, in runs of neighbours:
//
//	older ▸ tree ▸ | run | run | run |   tail ▸ | run |
//
// So the tree is small enough for a cache of the processor, and changes once for many entries.
// Consumers who keep up need the tail alone. No run is empty, but for the tail when nothing is pending.
type pendings struct {
	older btreeref.Ref[stretch]
	tail  stretch
	n     int
	epoch uint64 // changes with each clone
}

// stretch is a run, and the ID from which on entries belong into it, up to that of the next one.
type stretch struct {
	from ID
	*run
}

type run struct {
	list  []Pending
	epoch uint64 // of who made it: see pendings.own
}

// longestRun is how many entries a run has at most.
const longestRun = 32

func newPendings() pendings {
	return pendings{older: treeOf(func(a, b stretch) bool { return a.from.Before(b.from) }), tail: stretch{run: new(run)}}
}

// clone is O(1): both have the same runs from now on.
func (ps *pendings) clone() pendings {
	ps.epoch++
	c := *ps
	c.older = btreeref.To(btreeref.Get(ps.older).Clone())
	return c
}

// find tells where an entry stands, or would. The run is nil if that is before all.
func (ps *pendings) find(id ID) (s stretch, at int, ok bool) {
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
	for at < len(s.list) && s.list[at].ID.Before(id) { // a processor fetches ahead for this, not for halving
		at++
	}
	return s, at, at < len(s.list) && s.list[at].ID == id
}

// link makes a run, in place of one that begins at the same ID.
func (ps *pendings) link(from ID, list []Pending) stretch {
	s := stretch{from, &run{list, ps.epoch}}
	if from.Before(ps.tail.from) {
		btreeref.Get(ps.older).ReplaceOrInsert(s)
		return s
	}
	if from != ps.tail.from {
		btreeref.Get(ps.older).ReplaceOrInsert(ps.tail)
	}
	ps.tail = s
	return s
}

// own is a run that nobody else has, in place of one that somebody may have, or of none.
func (ps *pendings) own(s stretch) stretch {
	switch {
	case s.run == nil:
		return ps.link(ID{}, nil)
	case s.epoch != ps.epoch:
		return ps.link(s.from, slices.Clone(s.list))
	}
	return s
}

func (ps *pendings) get(id ID) (p Pending, ok bool) {
	s, at, ok := ps.find(id)
	if ok {
		p = s.list[at]
	}
	return p, ok
}

// put adds an entry, or replaces that of its ID.
func (ps *pendings) put(p Pending) (old Pending, had bool) {
	s, at, had := ps.find(p.ID)
	if at == longestRun && s == ps.tail { // entries that come in order leave full runs
		s, at = ps.link(p.ID, make([]Pending, 0, longestRun)), 0
	}
	if s = ps.own(s); had {
		old, s.list[at] = s.list[at], p
		return old, true
	}
	if len(s.list) == longestRun {
		const half = longestRun / 2
		ps.link(s.list[half].ID, slices.Clone(s.list[half:]))
		s.list = s.list[:half]
		return ps.put(p)
	}
	s.list = slices.Insert(s.list, at, p)
	ps.n++
	return old, false
}

func (ps *pendings) delete(id ID) (p Pending, ok bool) {
	s, at, ok := ps.find(id)
	if !ok {
		return p, false
	}
	s = ps.own(s)
	p = s.list[at]
	s.list = slices.Delete(s.list, at, at+1)
	ps.n--
	switch empty := len(s.list) == 0; {
	case ps.n == 0:
		ps.tail.from = ID{}
	case empty && s == ps.tail:
		ps.tail, _ = btreeref.Get(ps.older).DeleteMax()
	case empty:
		btreeref.Get(ps.older).Delete(s)
	case s != ps.tail && 3*len(s.list) < cap(s.list):
		s.list = slices.Clone(s.list)
	}
	return p, true
}

// each calls fn with the entries from an ID on, until it returns false.
func (ps *pendings) each(from ID, fn func(p Pending) bool) {
	first, at, _ := ps.find(from)
	more := true
	visit := func(s stretch) bool {
		for ; more && at < len(s.list); at++ {
			more = fn(s.list[at])
		}
		at = 0
		return more
	}
	btreeref.Get(ps.older).AscendGreaterOrEqual(first, visit)
	visit(ps.tail)
}

// edges are the first and the last ID, if there is one.
func (ps *pendings) edges() (first, last ID) {
	if ps.n == 0 {
		return first, last
	}
	head, ok := btreeref.Get(ps.older).Min()
	if !ok {
		head = ps.tail
	}
	return head.list[0].ID, ps.tail.list[len(ps.tail.list)-1].ID
}
