package command

import (
	"bytes"
	"sort"

	"github.com/residedb/reside/internal/ds/zset"
)

// byLex returns the first and last ascending rank of the members of z that are in a's lexicographical range. If the
// range is empty, first > last. Such a range is well defined only if all scores are equal. If they are not, Redis
// still returns some members instead of an error, and byLex imitates its choice.
func (a *ZRangeArgs) byLex(z *zset.ZSet) (first, last int) {
	lo := a.bounds.lex[0]
	hi := a.bounds.lex[1]
	n := z.Len()
	switch {
	case n == 0, lo.Inf == 0 && hi.Inf == 0 && crossed(lo, hi):
		return 0, -1
	case z.ByRank(0).Score == z.ByRank(n-1).Score:
		return lo.countBelow(z, lo.Open), hi.countBelow(z, !hi.Open) - 1
	case z.Large():
		// Unless the members are in lexicographical order, Redis's result depends on the random levels of its
		// skiplist.
		return sort.Search(n, func(i int) bool { return !lo.above(z.ByRank(i).Member) }),
			sort.Search(n, func(i int) bool { return hi.under(z.ByRank(i).Member) }) - 1
	}
	return a.walkLex(z)
}

func crossed(lo, hi LexBound) bool {
	c := bytes.Compare(lo.B, hi.B)
	if c == 0 {
		return lo.Open || hi.Open
	}
	return c > 0
}

// walkLex imitates Redis's linear scan of a listpack for a lexicographical range, and returns the first and last
// ascending rank. From one end, it advances to the first member that is not before the range, skips LIMIT's offset
// without checking those members, and stops at the first member past the range.
func (a *ZRangeArgs) walkLex(z *zset.ZSet) (first, last int) {
	n := z.Len()
	before := func(i int) bool { return a.bounds.lex[0].above(z.ByRank(i).Member) }
	after := func(i int) bool { return a.bounds.lex[1].under(z.ByRank(i).Member) }
	if before(n-1) || after(0) {
		return 0, -1
	}
	from := 0
	step := 1
	if a.Rev {
		from = n - 1
		step = -1
		before, after = after, before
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

// above reports whether l, as a lower bound, excludes member.
func (l LexBound) above(member []byte) bool {
	if l.Inf != 0 {
		return l.Inf > 0
	}
	c := bytes.Compare(l.B, member)
	return c > 0 || (c == 0 && l.Open)
}

// under reports whether l, as an upper bound, excludes member.
func (l LexBound) under(member []byte) bool {
	if l.Inf != 0 {
		return l.Inf < 0
	}
	c := bytes.Compare(l.B, member)
	return c < 0 || (c == 0 && l.Open)
}

// countBelow returns the number of members of z that are less than l or, if orEqual is true, equal to it. The
// members must be in lexicographical order.
func (l LexBound) countBelow(z *zset.ZSet, orEqual bool) int {
	switch l.Inf {
	case -1:
		return 0
	case 1:
		return z.Len()
	}
	return z.CountLexBelow(l.B, orEqual)
}
