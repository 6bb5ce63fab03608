package set

import (
	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/short"
)

const (
	minIndexed = 16  // with fewer members or lookups, linear searches cost less than building an index
	maxIndexed = 128 // the default of set-max-listpack-entries
)

// A Lookup tests many strings for membership in one set. For a packed set, it builds a temporary hash table, which
// replaces a linear search per string. It is valid until the set is modified.
type Lookup struct {
	set     *Set
	indexed bool
	data    []byte                 // the concatenated members
	ends    [maxIndexed + 1]uint32 // member i, counted from 1, is data[ends[i-1]:ends[i]]
	slots   [4 * maxIndexed]uint8  // the number of a member, or 0; linear probing
}

// Init prepares the zero Lookup for about n lookups in s.
func (l *Lookup) Init(s *Set, n int) {
	l.set = s
	l.indexed = s.form == listpack && min(n, s.Len()) >= minIndexed && s.Len() <= maxIndexed
	if !l.indexed {
		return
	}
	run := s.small.Run(0, s.Len())
	l.data = run.Data
	for i := range run.Len() {
		l.ends[i+1] = l.ends[i] + uint32(run.Length(i))
		*l.slot(l.data[l.ends[i]:l.ends[i+1]]) = uint8(i + 1)
	}
}

// Contains reports whether b is a member of the set.
func (l *Lookup) Contains(b []byte) bool {
	if !l.indexed {
		return l.set.Contains(b)
	}
	return *l.slot(b) != 0
}

// slot returns the slot that holds b, or else the empty slot at which the search ends.
func (l *Lookup) slot(b []byte) *uint8 {
	for at := dict.Hash(b); ; at++ {
		slot := &l.slots[at%uint64(len(l.slots))]
		if i := *slot; i == 0 || short.Equal(l.data[l.ends[i-1]:l.ends[i]], b) {
			return slot
		}
	}
}
