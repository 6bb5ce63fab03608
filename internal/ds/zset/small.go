package zset

import (
	"bytes"
	"slices"

	"github.com/residedb/reside/internal/ds/packed"
)

// small is the encoding of a small sorted set: its scores and its members, both in the order of the entries.
type small struct {
	scores  []float64
	members packed.Seq
}

// find returns the index of member, or -1 if it does not exist.
func (s *small) find(member []byte) int { return s.members.Index(member) }

func (s *small) put(member []byte, score float64) (old float64, had bool) {
	if score == 0 {
		score = 0 // normalize -0: a Redis listpack stores it as the integer 0
	}
	from := s.find(member)
	had = from >= 0
	if had {
		old = s.scores[from]
	}
	if had && old == score {
		return old, true
	}
	s.place(from, member, score)
	return old, had
}

// place gives a new score to member, whose index is from, or adds it if from is -1. score must not be -0.
func (s *small) place(from int, member []byte, score float64) {
	// The rank must be found while the entries are still in order.
	to := s.rank(searchKey{score: score, member: member}, false)
	if from < 0 {
		from = len(s.scores)
		s.push(Entry{score, member})
	}
	s.scores[from] = score
	shift(s.scores, from, to)
	if to > from {
		to-- // the rank counts the entry itself
	}
	s.members.Move(from, to)
}

// push adds e after the last entry.
func (s *small) push(e Entry) {
	s.scores = append(s.scores, e.Score)
	s.members.PushKey(e.Member, packed.WordLen)
}

func (s *small) remove(member []byte) bool {
	i := s.find(member)
	if i < 0 {
		return false
	}
	s.removeRange(i, 1)
	return true
}

// removeRange removes n entries, starting at index i.
func (s *small) removeRange(i, n int) {
	s.scores = slices.Delete(s.scores, i, i+n)
	s.members.Delete(i, n)
}

// rank returns the number of entries less than key, or less than or equal to key if inclusive is true.
func (s *small) rank(key searchKey, inclusive bool) int {
	hi := upperBound(s.scores, key.score)
	if key.edge > 0 || hi == 0 || s.scores[hi-1] != key.score {
		return hi
	}
	lo := lowerBound(s.scores[:hi], key.score)
	if key.edge < 0 {
		return lo
	}

	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if c := bytes.Compare(s.members.At(mid), key.member); c < 0 || (c == 0 && inclusive) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// each calls fn with the entries starting at index i, forward or backward, until fn returns false.
func (s *small) each(i int, forward bool, fn func(Entry) bool) {
	if i < 0 || i >= len(s.scores) {
		return
	}
	step := 1
	if !forward {
		step = -1
	}
	s.members.Each(i, forward, func(member []byte) bool {
		e := Entry{s.scores[i], member}
		i += step
		return fn(e)
	})
}

func (s *small) append(list []Entry, i, n int, forward bool) []Entry {
	if n <= 0 {
		return list
	}
	s.each(i, forward, func(e Entry) bool {
		list = append(list, e)
		n--
		return n > 0
	})
	return list
}

func (s *small) clone() small { return small{slices.Clone(s.scores), s.members.Clone()} }

func (s *small) bytes() int64 { return int64(cap(s.scores))*packed.WordLen + s.members.Bytes() }
