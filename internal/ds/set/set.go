// Package set implements the Redis set type with three encodings: an intset (a sorted slice) for a few integers, a
// packed sequence, the counterpart of Redis's listpack, for a few short strings, and a hash table otherwise.
//
// A Set is not safe for concurrent use.
package set

import (
	"slices"
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/packed"
)

// Limits holds the thresholds above which a set leaves the compact encodings. A set does not convert back when it
// shrinks.
type Limits struct {
	Intset  int // set-max-intset-entries
	Packed  int // set-max-listpack-entries
	MaxSize int // set-max-listpack-value, in bytes
}

// DefaultLimits returns Redis's default limits.
func DefaultLimits() Limits { return Limits{Intset: 512, Packed: 128, MaxSize: 64} }

// Set is a set of byte strings. It uses one of its three encodings at a time.
type Set struct {
	form  form
	ints  []int64 // sorted
	small packed.Seq
	big   *dict.Dict // nil unless form is hashtable
}

// New returns an empty set in the encoding that suits first, the first member to be added.
func New(first []byte, lim Limits) *Set {
	s := new(Set)
	s.ChooseEncoding(first, lim)
	return s
}

// ChooseEncoding gives an empty set the encoding that suits first, the first member to be added.
func (s *Set) ChooseEncoding(first []byte, lim Limits) {
	_, isInt := packed.Integer(first)
	switch {
	case isInt && lim.Intset > 0:
		s.form = intset
	case len(first) > lim.MaxSize || lim.Packed == 0:
		*s = Set{form: hashtable, big: new(dict.Dict)}
	default:
		s.form = listpack
	}
}

// Len returns the number of members.
func (s *Set) Len() int {
	switch s.form {
	case intset:
		return len(s.ints)
	case listpack:
		return s.small.Len()
	}
	return s.big.Len()
}

// Bytes returns the estimated heap memory of the set. O(1).
func (s *Set) Bytes() int64 {
	return int64(unsafe.Sizeof(*s)) + int64(cap(s.ints))*8 + s.small.Bytes() + s.big.Bytes()
}

// CompactEagerly calls [dict.Dict.CompactEagerly] if the set is a hash table.
func (s *Set) CompactEagerly() { s.big.CompactEagerly() }

// Buckets returns the number of slots in the hash table, or 0 for the compact encodings.
func (s *Set) Buckets() int { return s.big.Buckets() }

// Contains reports whether b is a member.
func (s *Set) Contains(b []byte) bool {
	switch s.form {
	case intset:
		n, ok := packed.Integer(b)
		if !ok {
			return false
		}
		_, found := slices.BinarySearch(s.ints, n)
		return found
	case listpack:
		return s.small.Index(b) >= 0
	}
	return s.big.Find(b, dict.Hash(b)).Found()
}

// Expect preallocates space for n more members if they fit the current compact encoding. bytes is their total
// length, and longest is the length of the longest one.
func (s *Set) Expect(n, bytes, longest int, lim Limits) {
	switch {
	case s.form == intset && len(s.ints)+n <= lim.Intset:
		s.ints = slices.Grow(s.ints, n)
	case s.form == listpack && s.Len()+n <= lim.Packed && longest <= lim.MaxSize:
		s.small.ExpectEntries(n, 1, bytes, longest, 0)
	}
}

// Add adds b to the set and reports whether it is new.
func (s *Set) Add(b []byte, lim Limits) bool {
	switch s.form {
	case intset:
		return s.addInt(b, lim)
	case listpack:
		return s.addSmall(b, lim)
	}
	_, added := s.big.Put(b, dict.Hash(b), nil)
	return added
}

func (s *Set) addInt(b []byte, lim Limits) bool {
	n, ok := packed.Integer(b)
	if !ok {
		s.widen(b, lim)
		return s.Add(b, lim)
	}
	if !s.insert(n) {
		return false
	}
	if len(s.ints) > lim.Intset {
		s.convert(hashtable)
	}
	return true
}

// insert adds n to the intset in sorted order and reports whether it is new.
func (s *Set) insert(n int64) bool {
	at, found := slices.BinarySearch(s.ints, n)
	if !found {
		s.ints = slices.Insert(s.ints, at, n)
	}
	return !found
}

func (s *Set) addSmall(b []byte, lim Limits) bool {
	if s.small.Index(b) >= 0 {
		return false
	}
	if s.small.Len() >= lim.Packed || len(b) > lim.MaxSize {
		s.convert(hashtable)
	}
	s.append(b)
	return true
}

// Remove removes b from the set and reports whether it was a member.
func (s *Set) Remove(b []byte) bool {
	switch s.form {
	case intset:
		n, ok := packed.Integer(b)
		at, found := slices.BinarySearch(s.ints, n)
		if !ok || !found {
			return false
		}
		s.ints = slices.Delete(s.ints, at, at+1)
		return true
	case listpack:
		at := s.small.Index(b)
		if at < 0 {
			return false
		}
		s.small.Delete(at, 1)
		return true
	}
	return s.big.Delete(b, dict.Hash(b))
}

// Span returns the number of slots, including empty ones, that Has and At accept. To sample a member uniformly,
// pick random slots until one is occupied.
func (s *Set) Span() int {
	if s.form == hashtable {
		return s.big.Span()
	}
	return s.Len()
}

// Has reports whether slot i, in [0, Span), holds a member.
func (s *Set) Has(i int) bool { return s.form != hashtable || s.big.Has(i) }

// At returns the member in slot i, which must be occupied. The result is valid until the set is modified. buf is
// scratch space for formatting an integer.
func (s *Set) At(i int, buf []byte) []byte {
	switch s.form {
	case intset:
		return strconv.AppendInt(buf[:0], s.ints[i], 10)
	case listpack:
		return s.small.At(i)
	}
	b, _, _ := s.big.At(i)
	return b
}

// AnyMember returns a member of a set that is not empty. The result is valid until the set is modified.
func (s *Set) AnyMember() []byte {
	switch s.form {
	case intset:
		return s.At(0, nil)
	case listpack:
		return s.small.Front()
	}
	return s.big.AnyKey()
}

// Each calls fn with every member until fn returns false. An intset yields its members in ascending order, and a
// packed set in insertion order. A member is valid only during the call.
func (s *Set) Each(fn func(b []byte) bool) {
	if s.form == hashtable {
		s.big.Each(func(b, _, _ []byte) bool { return fn(b) })
		return
	}
	if s.form == listpack {
		s.small.Each(0, true, fn)
		return
	}
	var text [20]byte
	for i := range s.Len() {
		if !fn(s.At(i, text[:])) {
			return
		}
	}
}

// Join iterates over the intersection or the difference of two sets. If shared is true, it calls fn with each
// member of s that is also in other; if shared is false, with each member of s that is not. It stops when fn
// returns false. A nil other is empty. A member is valid only during the call. Join performs O(Len) lookups, in
// memory order if both sets are hash tables.
func (s *Set) Join(other *Set, shared bool, fn func(b []byte) bool) {
	switch {
	case other == nil && shared:
	case other == nil:
		s.Each(fn)
	case s.form == hashtable && other.form == hashtable:
		s.big.Join(other.big, shared, fn)
	default:
		var in Lookup
		in.Init(other, s.Len())
		s.Each(func(b []byte) bool { return in.Contains(b) != shared || fn(b) })
	}
}

// Scan calls fn with up to about n members and returns the next cursor, or 0 when the scan is complete. The compact
// encodings return all remaining members in one call. Their cursor is 0 unless the scan began in a hash table.
func (s *Set) Scan(cursor uint64, n int, fn func(b []byte)) uint64 {
	if s.form == hashtable {
		return s.big.Scan(cursor, n, func(b, _, _ []byte) { fn(b) })
	}
	s.Each(func(b []byte) bool {
		if !dict.Scanned(cursor, b) {
			fn(b)
		}
		return true
	})
	return 0
}

// Ints returns the sorted members of an intset. ok is false for other encodings.
func (s *Set) Ints() (ints []int64, ok bool) { return s.ints, s.form == intset }

// Clone returns a deep copy of the set.
func (s *Set) Clone() *Set {
	return &Set{
		form: s.form, ints: slices.Clone(s.ints), small: s.small.Clone(),
		big: s.big.Clone(),
	}
}
