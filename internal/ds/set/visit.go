package set

import "github.com/residedb/reside/internal/ds/dict"

// Visit is an incremental iterator over a snapshot of a set, which may change in the meantime. A small set is
// copied; for a hash table, see dict.Visit.
type Visit struct {
	small *Set        // the copy of a small set
	table *dict.Visit // nil for a small set
}

// Visit starts an incremental iteration over a snapshot of the set. Only one visit may be open at a time, and the
// caller must Close it. If fixed is true, the caller guarantees that the set does not change during the visit.
// O(1), except that a small set is copied.
func (s *Set) Visit(fixed bool) *Visit {
	if s.form != hashtable {
		return &Visit{small: s.Clone()}
	}
	return &Visit{table: s.big.Visit(fixed)}
}

// Len returns the number of members in the snapshot.
func (v *Visit) Len() int {
	if v.table != nil {
		return v.table.Len()
	}
	return v.small.Len()
}

// Whole reports whether v holds a complete copy of the set. If so, reading needs no lock, and later writes do not
// affect v.
func (v *Visit) Whole() bool { return v.table == nil }

// Read fetches the next batch of about n members for Each, and reports whether more may follow. The caller must
// hold the lock that protects the set.
func (v *Visit) Read(n int) (more bool) { return v.table != nil && v.table.Read(n) }

// Each calls fn with the members of the batch that Read fetched, in no particular order. A member is valid only
// during the call. Each needs no lock.
func (v *Visit) Each(fn func(member []byte)) {
	if v.table != nil {
		v.table.Each(func(m, _, _ []byte) { fn(m) })
		return
	}
	v.small.Each(func(m []byte) bool {
		fn(m)
		return true
	})
}

// Close ends the snapshot iteration. The caller must hold the lock that protects the set.
func (v *Visit) Close() {
	if v.table != nil {
		v.table.Close()
	}
}
