package zset

import (
	"math"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/packed"
)

// Limits holds the thresholds above which a sorted set converts to the large encoding. A set does not convert back
// when it shrinks.
type Limits struct {
	Packed  int // zset-max-listpack-entries
	MaxSize int // zset-max-listpack-value, in bytes
}

// DefaultLimits returns Redis's default limits.
func DefaultLimits() Limits { return Limits{Packed: 128, MaxSize: 64} }

// ZSet is a set of members ordered by score, and then lexicographically.
type ZSet struct {
	small small
	// At most one of the large encodings is in use. Both are nil while the set is small.
	big *big
	lex *lexTree
}

// Entry is a member and its score. Member is valid until the set is modified.
type Entry struct {
	Score  float64
	Member []byte
}

// New returns an empty sorted set that is prepared for n members. The parameter longest is the length in bytes of
// the longest member.
//
// If the members will not all fit the small encoding, the set uses the large one from the start. Converting later
// would not be equivalent: the small encoding stores a score of -0 as 0, so members added before the conversion
// would lose the sign.
func New(n, longest int, lim Limits) *ZSet {
	z := new(ZSet)
	if n > lim.Packed || longest > lim.MaxSize {
		z.grow()
	}
	return z
}

// Len returns the number of members.
func (z *ZSet) Len() int {
	if z.lex != nil {
		return z.lex.root.count
	}
	if z.big != nil {
		return z.big.order.count
	}
	return len(z.small.scores)
}

// Bytes returns the heap memory of the set. O(1).
func (z *ZSet) Bytes() int64 {
	n := int64(unsafe.Sizeof(*z)) + z.small.bytes()
	if z.big != nil {
		n += int64(unsafe.Sizeof(*z.big)) + z.big.names.Bytes() + z.big.order.bytes()
	}
	if z.lex != nil {
		n += int64(unsafe.Sizeof(*z.lex)) + z.lex.bytes
	}
	return n
}

// CompactEagerly calls [dict.Dict.CompactEagerly] if the set has a hash table.
func (z *ZSet) CompactEagerly() {
	if z.big != nil {
		z.big.names.CompactEagerly()
	}
}

// Buckets returns the number of slots in the hash table, or 0 if the encoding has none.
func (z *ZSet) Buckets() int {
	if z.big != nil {
		return z.big.names.Buckets()
	}
	return 0
}

// Score returns the score of member. O(1), or O(log n) in the lexicographic encoding.
func (z *ZSet) Score(member []byte) (score float64, ok bool) {
	if z.big != nil {
		if m := z.big.names.Find(member, dict.Hash(member)); m.Found() {
			return scoreOf(m.Meta()), true
		}
		return 0, false
	}
	if z.lex != nil {
		return 0, z.lex.has(member)
	}
	if i := z.small.find(member); i >= 0 {
		return z.small.scores[i], true
	}
	return 0, false
}

// Put sets member's score, which must not be NaN. It returns the previous score and reports whether the member
// existed. O(log n), but O(n) if it ends the lexicographic encoding.
func (z *ZSet) Put(member []byte, score float64, lim Limits) (old float64, had bool) {
	if z.lex != nil {
		if isPositiveZero(score) {
			return 0, !z.lex.add(member)
		}
		z.leaveLex()
	}
	if z.big == nil {
		tooMany := len(z.small.scores) >= lim.Packed && z.small.find(member) < 0
		if tooMany || len(member) > lim.MaxSize {
			z.grow()
		}
	}
	if z.big != nil {
		return z.big.put(member, score)
	}
	return z.small.put(member, score)
}

// Incr adds by to member's score, or adds member with the score by, and returns the result. It changes nothing, and
// changed is false, if the result is NaN or the existing score. It has the complexity of Put.
func (z *ZSet) Incr(member []byte, by float64, lim Limits) (score float64, changed bool) {
	var old float64
	var had bool
	at := -1 // the index in the small encoding, which saves a second search
	if z.Large() || len(member) > lim.MaxSize {
		old, had = z.Score(member)
	} else if at = z.small.find(member); at >= 0 {
		old = z.small.scores[at]
		had = true
	}

	score = by
	if had {
		score += old
	}
	unchanged := had && score == old
	if unchanged || math.IsNaN(score) {
		return score, false
	}
	if at >= 0 {
		z.small.place(at, member, score) // a sum is -0 only if both terms are
	} else {
		z.Put(member, score, lim)
	}
	return score, true
}

// AppendSorted is a fast way to load a set in the lexicographic encoding. It adds list[0], list[stride],
// list[2*stride] and so on with the score 0, as long as each is greater than all members. It returns the rest of list,
// which is all of it for another encoding. O(1) per member.
func (z *ZSet) AppendSorted(list [][]byte, stride int) [][]byte {
	if z.lex == nil {
		return list
	}
	return z.lex.appendSorted(list, stride)
}

// Expect preallocates space for n more members if they fit the small encoding. bytes is their total length, and longest
// is the length of the longest one.
func (z *ZSet) Expect(n, bytes, longest int, lim Limits) {
	if !z.Large() && z.Len()+n <= lim.Packed {
		z.small.scores = slices.Grow(z.small.scores, n)
		z.small.members.ExpectEntries(n, 1, bytes, longest, packed.WordLen)
	}
}

// Remove deletes member and reports whether it existed. member may alias the set's own memory. O(log n).
func (z *ZSet) Remove(member []byte) bool {
	if z.big != nil {
		return z.big.remove(member)
	}
	if z.lex != nil {
		return z.lex.remove(member)
	}
	return z.small.remove(member)
}

// RemoveRange deletes the members with ranks in [first, last], which must all exist. O(log n) per member.
func (z *ZSet) RemoveRange(first, last int) {
	if !z.Large() && first <= last {
		z.small.removeRange(first, last-first+1)
		return
	}
	for ; first <= last; last-- {
		z.Remove(z.ByRank(first).Member)
	}
}

// Rank returns the zero-based rank of member. ok is false if it does not exist. O(log n).
func (z *ZSet) Rank(member []byte) (rank int, ok bool) {
	if !z.Large() {
		i := z.small.find(member)
		return i, i >= 0
	}
	score, ok := z.Score(member)
	if !ok {
		return 0, false
	}
	return z.rank(searchKey{score: score, member: member}, false), true
}

// rank returns the number of entries less than s, or less than or equal to s if inclusive is true.
func (z *ZSet) rank(s searchKey, inclusive bool) int {
	if z.big != nil {
		return z.big.order.rank(s, inclusive)
	}
	if z.lex != nil {
		return z.lex.rank(s, inclusive)
	}
	return z.small.rank(s, inclusive)
}

// CountBelow returns the number of members whose score is less than score, or less than or equal to it if orEqual
// is true. O(log n).
func (z *ZSet) CountBelow(score float64, orEqual bool) int {
	s := searchKey{score: score, edge: -1}
	switch {
	case orEqual && math.IsInf(score, 1):
		return z.Len()
	case orEqual:
		s.edge = 1
	}
	return z.rank(s, orEqual)
}

// CountLexBelow returns the number of members that are lexicographically less than member, or less than or equal to
// it if orEqual is true. All members must have the same score. O(log n).
func (z *ZSet) CountLexBelow(member []byte, orEqual bool) int {
	if z.Len() == 0 {
		return 0
	}
	return z.CountBefore(z.ByRank(0).Score, member, orEqual)
}

// CountBefore returns the number of entries that sort before (score, member), including an equal entry if inclusive
// is true. The member need not exist. O(log n).
func (z *ZSet) CountBefore(score float64, member []byte, inclusive bool) int {
	return z.rank(searchKey{score: score, member: member}, inclusive)
}

// ByRank returns the entry with rank i, which must be in [0, Len). O(log n).
func (z *ZSet) ByRank(i int) Entry {
	var scratch [1]Entry
	return z.Append(scratch[:0], i, 1, true)[0]
}

// Append appends up to n entries to list, starting at rank i and moving forward or backward. O(log Len + n).
func (z *ZSet) Append(list []Entry, i, n int, forward bool) []Entry {
	if z.big != nil {
		return z.big.order.append(list, i, n, forward)
	}
	if z.lex != nil {
		return z.lex.append(list, i, n, forward)
	}
	return z.small.append(list, i, n, forward)
}

// AppendFrom appends to list up to n entries with scores above score in ascending order or, if forward is false,
// below score in descending order. If orEqual is true, it starts with the entries that have exactly that score.
// O(log Len + n).
func (z *ZSet) AppendFrom(list []Entry, score float64, orEqual bool, n int, forward bool) []Entry {
	s := searchKey{score: score, edge: 1}
	if orEqual == forward {
		s.edge = -1
	}
	if z.big != nil {
		return z.big.order.appendFrom(list, s, n, forward)
	}
	i := z.rank(s, false)
	if !forward {
		i--
	}
	return z.Append(list, i, n, forward)
}

// FirstTwo returns the first two members, or nil in place of those that do not exist. O(log Len).
func (z *ZSet) FirstTwo() (first, second []byte) {
	if z.lex != nil {
		if leaf := z.lex.firstLeaf(); leaf.count >= 2 {
			return leaf.strings.at(0), leaf.strings.at(1)
		}
	}
	var entries [2]Entry
	z.Append(entries[:0], 0, len(entries), true)
	return entries[0].Member, entries[1].Member
}

// AppendLex appends to list up to n members in [low, high), in ascending or descending order. All members must have the
// score 0. O(log Len + n) in the lexicographic encoding, and otherwise O(n log Len).
func (z *ZSet) AppendLex(list [][]byte, low, high []byte, n int, forward bool) [][]byte {
	if z.lex != nil {
		return z.lex.appendLex(list, low, high, n, forward)
	}
	first := z.rank(searchKey{member: low}, false)
	end := z.rank(searchKey{member: high}, false)
	for i := range min(n, end-first) {
		at := first + i
		if !forward {
			at = end - 1 - i
		}
		list = append(list, z.ByRank(at).Member)
	}
	return list
}

// NthLex returns the last member that AppendLex would append, or nil. n must be positive. O(log Len).
func (z *ZSet) NthLex(low, high []byte, n int, forward bool) []byte {
	first := z.rank(searchKey{member: low}, false)
	end := z.rank(searchKey{member: high}, false)
	n = min(n, end-first)
	if n <= 0 {
		return nil
	}
	if forward {
		return z.ByRank(first + n - 1).Member
	}
	return z.ByRank(end - n).Member
}

// batch is the number of entries that Each fetches at a time.
const batch = 32

// Each calls fn with the entries starting at rank i, forward or backward, until fn returns false. fn must not
// modify the set.
func (z *ZSet) Each(i int, forward bool, fn func(Entry) bool) {
	var scratch [batch]Entry
	step := batch
	if !forward {
		step = -batch
	}
	for ; i >= 0 && i < z.Len(); i += step {
		for _, e := range z.Append(scratch[:0], i, batch, forward) {
			if !fn(e) {
				return
			}
		}
	}
}

// Span returns the number of slots, including empty ones, that Has and At accept. To sample an entry uniformly,
// pick random slots until one is occupied.
func (z *ZSet) Span() int {
	if z.big != nil {
		return z.big.names.Span()
	}
	return z.Len()
}

// Has reports whether slot i, in [0, Span), holds an entry.
func (z *ZSet) Has(i int) bool { return z.big == nil || z.big.names.Has(i) }

// At returns the entry in slot i, which must be occupied. Slot numbers need not be ranks. O(1), or O(log n) in the
// lexicographic encoding.
func (z *ZSet) At(i int) Entry {
	if z.big == nil {
		return z.ByRank(i)
	}
	member, _, meta := z.big.names.At(i)
	return Entry{scoreOf(meta), member}
}

// AnyMember returns a member of a set that is not empty. The result is valid until the set is modified.
func (z *ZSet) AnyMember() []byte {
	if z.big == nil {
		return z.ByRank(0).Member
	}
	return z.big.names.AnyKey()
}

// Scan calls fn with up to about n entries and returns the next cursor, or 0 when the scan is complete. The small
// encoding returns all remaining entries in one call. Its cursor is 0 unless the scan began in a large encoding.
func (z *ZSet) Scan(cursor uint64, n int, fn func(Entry)) uint64 {
	if z.lex != nil {
		return z.lex.scan(cursor, n, fn)
	}
	if z.big != nil {
		if isLexCursor(cursor) {
			cursor = 0 // the orders of the encodings are unrelated, so the scan starts again
		}
		return z.big.names.Scan(cursor, n, func(member, _, meta []byte) { fn(Entry{scoreOf(meta), member}) })
	}
	z.small.each(0, true, func(e Entry) bool {
		if !dict.Scanned(cursor, e.Member) {
			fn(e)
		}
		return true
	})
	return 0
}

// Clone returns a deep copy of the set. O(n), with bulk memory copies.
func (z *ZSet) Clone() *ZSet {
	if z.big != nil {
		return &ZSet{big: z.big.clone()}
	}
	if z.lex != nil {
		return &ZSet{lex: z.lex.clone()}
	}
	return &ZSet{small: z.small.clone()}
}
