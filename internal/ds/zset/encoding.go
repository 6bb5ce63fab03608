package zset

import (
	"math"

	"github.com/residedb/reside/internal/ds/packed"
)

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

// grow converts the set from the small encoding to a hash table and a B+tree.
func (z *ZSet) grow() {
	b := newBig()
	z.small.each(0, true, func(e Entry) bool {
		b.put(e.Member, e.Score)
		return true
	})
	*z = ZSet{big: b}
}

// shrink converts the set from a large encoding to the small one.
func (z *ZSet) shrink() {
	var s small
	z.Each(0, true, func(e Entry) bool {
		s.push(e)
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

// PackedLen returns the length of the set's packed form, or packed.TooLong for a large encoding. The form is the members
// and then the scores.
func (z *ZSet) PackedLen() int {
	if z.Large() {
		return packed.TooLong
	}
	return z.small.members.PackedLen() + packed.WordLen*len(z.small.scores)
}

// Pack is like [packed.Seq.Pack].
func (z *ZSet) Pack(b []byte) {
	z.small.members.Pack(b)
	packed.PackWords(b[z.small.members.PackedLen():], z.small.scores)
}

// Unpack is like [packed.Seq.Unpack].
func (z *ZSet) Unpack(b []byte, buf *packed.Buffer) {
	scoresAt := len(b)
	if len(b) > 0 {
		scoresAt -= packed.WordLen * packed.Count(b)
	}
	z.big = nil
	z.lex = nil
	z.small.members.Unpack(b[:scoresAt], buf)
	z.small.scores = packed.UnpackWords(b[scoresAt:], z.small.scores, buf)
}

// Detach is like [packed.Seq.Detach].
func (z *ZSet) Detach() {
	z.small.scores = append([]float64(nil), z.small.scores...)
	z.small.members.Detach()
}
