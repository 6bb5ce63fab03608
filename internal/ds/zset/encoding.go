package zset

import "math"

// Encoding returns the name that OBJECT ENCODING reports.
func (z *ZSet) Encoding() string {
	if z.Large() {
		return "skiplist"
	}
	return "listpack"
}

// Restore converts the set back to an earlier encoding during a rollback.
func (z *ZSet) Restore(encoding string) {
	if z.Large() && encoding == "listpack" {
		z.shrink()
	}
}

// grow converts the set from a sorted slice to a hash table and a B+tree.
func (z *ZSet) grow() {
	items := z.small.items
	z.small = small{}
	z.big = newBig()
	for i := range items {
		e := items[i].entry()
		z.big.put(e.Member, e.Score)
	}
}

// shrink converts the set from a large encoding to a sorted slice.
func (z *ZSet) shrink() {
	var s small
	z.Each(0, true, func(e Entry) bool {
		s.items = append(s.items, item{e.Score, string(e.Member)})
		s.names += int64(len(e.Member))
		return true
	})
	*z = ZSet{small: s}
}

// UseLex converts a large set to the lexicographic encoding if all its scores are +0. Otherwise it does nothing. O(n).
func (z *ZSet) UseLex() {
	if z.big == nil {
		return
	}
	lex := new(lexTree)
	var entries []Entry
	var members [][]byte
	const perBatch = 1024
	for rank := 0; rank < z.Len(); rank += perBatch {
		entries = z.Append(entries[:0], rank, perBatch, true)
		members = members[:0]
		for _, e := range entries {
			if !isPositiveZero(e.Score) {
				return
			}
			members = append(members, e.Member)
		}
		lex.appendSorted(members, 1)
	}
	*z = ZSet{lex: lex}
}

func isPositiveZero(score float64) bool { return math.Float64bits(score) == 0 }

// leaveLex converts the set from the lexicographic encoding to the one that has scores. O(n).
func (z *ZSet) leaveLex() {
	b := newBig()
	z.Each(0, true, func(e Entry) bool {
		b.put(e.Member, 0)
		return true
	})
	*z = ZSet{big: b}
}

// Large reports whether the set uses a large encoding, even if it has since shrunk.
func (z *ZSet) Large() bool { return z.big != nil || z.lex != nil }
