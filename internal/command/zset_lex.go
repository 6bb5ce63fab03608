package command

import (
	"bytes"
	"sort"

	"github.com/residedb/reside/internal/ds/zset"
)

// byLex is the first and last rank, counted forward, of a range of members. Where all
// have the same score they are in order. Where they are not Redis answers all the same,
// and so does this.
func (a *ZRangeArgs) byLex(z *zset.ZSet) (first, last int) {
	lo, hi, n := a.r.lex[0], a.r.lex[1], z.Len()
	switch {
	case n == 0 || lo.Inf == 0 && hi.Inf == 0 && crossed(lo, hi):
		return 0, -1
	case z.ByRank(0).Score == z.ByRank(n-1).Score:
		return lo.countBelow(z, lo.Open), hi.countBelow(z, !hi.Open) - 1
	case z.Large():
		// What a skiplist finds depends on chance, unless the order is that of the members.
		return sort.Search(n, func(i int) bool { return !lo.above(z.ByRank(i).Member) }),
			sort.Search(n, func(i int) bool { return hi.under(z.ByRank(i).Member) }) - 1
	}
	return a.walkLex(z)
}

func crossed(lo, hi LexBound) bool {
	c := bytes.Compare(lo.B, hi.B)
	return c > 0 || c == 0 && (lo.Open || hi.Open)
}

// walkLex finds what Redis finds in a packed set: from one end it goes to the first member
// that is not before the range, leaves out as many as LIMIT says, whatever they are, and
// goes on to the first that is behind the range.
func (a *ZRangeArgs) walkLex(z *zset.ZSet) (first, last int) {
	n := z.Len()
	before := func(i int) bool { return a.r.lex[0].above(z.ByRank(i).Member) }
	after := func(i int) bool { return a.r.lex[1].under(z.ByRank(i).Member) }
	if before(n-1) || after(0) {
		return 0, -1
	}
	from, step := 0, 1
	if a.Rev {
		from, step, before, after = n-1, -1, after, before
	}
	for before(from) {
		from += step
	}
	if after(from) {
		return 0, -1
	}
	to := from + step*int(min(max(a.Offset, 0), int64(n)))
	for 0 <= to && to < n && !after(to) {
		to += step
	}
	if a.Rev {
		return to + 1, from
	}
	return from, to - 1
}

// above reports whether a range that begins with the bound leaves the member out.
func (l LexBound) above(member []byte) bool {
	c := bytes.Compare(l.B, member)
	return l.Inf > 0 || l.Inf == 0 && (c > 0 || c == 0 && l.Open)
}

// under reports whether a range that ends with the bound leaves the member out.
func (l LexBound) under(member []byte) bool {
	c := bytes.Compare(l.B, member)
	return l.Inf < 0 || l.Inf == 0 && (c < 0 || c == 0 && l.Open)
}

// countBelow is how many members, which are in order, are less than the bound.
func (l LexBound) countBelow(z *zset.ZSet, orEqual bool) int {
	switch l.Inf {
	case -1:
		return 0
	case 1:
		return z.Len()
	}
	return z.CountLexBelow(l.B, orEqual)
}
