package zset

import "github.com/residedb/reside/internal/ds/dict"

// Visit is an incremental iterator over a snapshot of a sorted set, which may change in the meantime. A small set
// is copied. If the set has a dict, it visits only that, which also holds the scores, so the entries are not in score
// order. The lexicographic encoding is visited in order.
type Visit struct {
	small small       // the copied entries of a small set
	names *dict.Visit // nil unless the set has a dict
	lex   *lexVisit   // nil unless the set has the lexicographic encoding
}

// Visit starts an incremental iteration over a snapshot of the set. Only one visit may be open at a time, and the
// caller must Close it. If fixed is true, the caller guarantees that the set does not change during the visit.
// O(1), except that a small set is copied.
func (z *ZSet) Visit(fixed bool) *Visit {
	if z.lex != nil {
		return &Visit{lex: z.lex.visit(fixed)}
	}
	if z.big == nil {
		return &Visit{small: z.small.clone()}
	}
	return &Visit{names: z.big.names.Visit(fixed)}
}

// Len returns the number of entries in the snapshot.
func (v *Visit) Len() int {
	if v.names != nil {
		return v.names.Len()
	}
	if v.lex != nil {
		return v.lex.count
	}
	return len(v.small.scores)
}

// Whole reports whether v is independent of the sorted set. If so, reading needs no lock, and later writes
// do not affect v.
func (v *Visit) Whole() bool { return v.names == nil }

// Read fetches the next batch of about n entries for Each, and reports whether more may follow. The caller must
// hold the lock that protects the set.
func (v *Visit) Read(n int) (more bool) {
	if v.lex != nil {
		return v.lex.read()
	}
	return v.names != nil && v.names.Read(n)
}

// Each calls fn with the entries of the batch that Read fetched. A member is valid only during the call. Each needs
// no lock.
func (v *Visit) Each(fn func(Entry)) {
	if v.names != nil {
		v.names.Each(func(member, _, meta []byte) { fn(Entry{scoreOf(meta), member}) })
		return
	}
	if v.lex != nil {
		for i := range v.lex.leaf.len() {
			fn(Entry{Member: v.lex.leaf.at(i)})
		}
		return
	}
	v.small.each(0, true, func(e Entry) bool {
		fn(e)
		return true
	})
}

// Close ends the snapshot iteration. The caller must hold the lock that protects the set.
func (v *Visit) Close() {
	if v.names != nil {
		v.names.Close()
	}
}
