package zset

import "github.com/residedb/reside/internal/ds/dict"

// Visit is an incremental iterator over a snapshot of a sorted set, which may change in the meantime. A small set
// is copied. For a large set it visits only the dict, which also holds the scores, so the entries are not in score
// order.
type Visit struct {
	small []item      // the copied entries of a small set
	names *dict.Visit // nil for a small set
}

// Visit starts an incremental iteration over a snapshot of the set. Only one visit may be open at a time, and the
// caller must Close it. If fixed is true, the caller guarantees that the set does not change during the visit.
// O(1), except that a small set is copied.
func (z *ZSet) Visit(fixed bool) *Visit {
	if z.big == nil {
		return &Visit{small: z.Clone().small.items}
	}
	return &Visit{names: z.big.names.Visit(fixed)}
}

// Len returns the number of entries in the snapshot.
func (v *Visit) Len() int {
	if v.names != nil {
		return v.names.Len()
	}
	return len(v.small)
}

// Whole reports whether v holds a complete copy of the sorted set. If so, reading needs no lock, and later writes
// do not affect v.
func (v *Visit) Whole() bool { return v.names == nil }

// Read fetches the next batch of about n entries for Each, and reports whether more may follow. The caller must
// hold the lock that protects the set.
func (v *Visit) Read(n int) (more bool) { return v.names != nil && v.names.Read(n) }

// Each calls fn with the entries of the batch that Read fetched. A member is valid only during the call. Each needs
// no lock.
func (v *Visit) Each(fn func(Entry)) {
	if v.names != nil {
		v.names.Each(func(member, _, meta []byte) { fn(Entry{scoreOf(meta), member}) })
		return
	}
	for i := range v.small {
		fn(v.small[i].entry())
	}
}

// Close ends the snapshot iteration. The caller must hold the lock that protects the set.
func (v *Visit) Close() {
	if v.names != nil {
		v.names.Close()
	}
}
