package zset

import (
	"cmp"
	"slices"
	"unsafe"
)

// small is the encoding of a small sorted set: a sorted slice of entries.
type small struct {
	items []item
	names int64 // total length of the members
}

type item struct {
	score  float64
	member string
}

func (i *item) entry() Entry {
	if i.member == "" {
		return Entry{i.score, []byte{}} // not nil, which would mean no member
	}
	return Entry{i.score, unsafe.Slice(unsafe.StringData(i.member), len(i.member))}
}

// find returns the index of member, or -1 if it does not exist.
func (s *small) find(member []byte) int {
	last := len(member) - 1
	for i, e := range s.items {
		// Comparing the last byte first saves most calls of memequal.
		if len(e.member) == len(member) && (last < 0 || e.member[last] == member[last]) && e.member == string(member) {
			return i
		}
	}
	return -1
}

func (s *small) put(member []byte, score float64) (old float64, had bool) {
	if score == 0 {
		score = 0 // normalize -0: a Redis listpack stores it as the integer 0
	}
	key := searchKey{score: score, member: member}
	at := s.find(member)
	if at < 0 {
		s.items = slices.Insert(s.items, s.rank(key, false), item{score, string(member)})
		s.names += int64(len(member))
		return 0, false
	}
	old = s.items[at].score
	if old == score {
		return old, true
	}
	to := s.rank(key, false)
	s.items[at].score = score
	if to != at && to != at+1 {
		shift(s.items, at, to)
	}
	return old, true
}

func (s *small) remove(member []byte) bool {
	i := s.find(member)
	if i < 0 {
		return false
	}
	s.names -= int64(len(member))
	s.items = slices.Delete(s.items, i, i+1)
	return true
}

// rank returns the number of entries less than key, or less than or equal to key if inclusive is true.
func (s *small) rank(key searchKey, inclusive bool) int {
	lo, hi := 0, len(s.items)
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if c := s.items[mid].compare(key); c < 0 || (c == 0 && inclusive) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

func (i *item) compare(with searchKey) int {
	switch {
	case i.score < with.score:
		return -1
	case i.score > with.score:
		return 1
	case with.edge != 0:
		return -with.edge
	}
	return cmp.Compare(i.member, view(with.member))
}

// view returns b as a string without copying.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

func (s *small) append(list []Entry, i, n int, forward bool) []Entry {
	step := 1
	if !forward {
		step = -1
	}
	for ; n > 0 && i >= 0 && i < len(s.items); i += step {
		list = append(list, s.items[i].entry())
		n--
	}
	return list
}

func (s *small) bytes() int64 { return int64(cap(s.items))*int64(unsafe.Sizeof(item{})) + s.names }
