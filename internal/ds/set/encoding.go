package set

import (
	"strconv"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/packed"
)

// form is the encoding of a set.
type form uint8

const (
	intset form = iota
	listpack
	hashtable
)

var forms = [...]string{"intset", "listpack", "hashtable"}

// Encoding returns the name that OBJECT ENCODING reports.
func (s *Set) Encoding() string { return forms[s.form] }

// Restore converts the set back to an earlier encoding during a rollback.
func (s *Set) Restore(encoding string) {
	if s.Encoding() == encoding {
		return
	}
	for f, name := range forms {
		if name == encoding {
			s.convert(form(f))
		}
	}
}

// widen converts an intset to an encoding that can hold the non-integer member b. It chooses a listpack if the
// members and b fit within lim, and a hash table otherwise.
func (s *Set) widen(b []byte, lim Limits) {
	longest := len(b)
	for _, n := range s.ints {
		longest = max(longest, len(strconv.AppendInt(nil, n, 10)))
	}
	if len(s.ints) >= lim.Packed || longest > lim.MaxSize {
		s.convert(hashtable)
	} else {
		s.convert(listpack)
	}
}

// convert re-encodes the set as f, which must be able to hold all members.
func (s *Set) convert(f form) {
	old := *s
	*s = Set{form: f}
	if f == hashtable {
		s.big = new(dict.Dict)
	}
	old.Each(func(b []byte) bool {
		s.append(b)
		return true
	})
}

// append adds b, which must not be a member, without checking the encoding limits.
func (s *Set) append(b []byte) {
	switch s.form {
	case intset:
		if n, ok := packed.Integer(b); ok {
			s.insert(n)
		}
	case listpack:
		s.small.PushKey(b, 0)
	default:
		s.big.Put(b, dict.Hash(b), nil)
	}
}

// PackedLen returns the length of the set's packed form, or packed.TooLong for a hash table. The form is one byte for
// the encoding, and then the integers or the sequence.
func (s *Set) PackedLen() int {
	switch s.form {
	case intset:
		return 1 + packed.WordLen*len(s.ints)
	case listpack:
		return 1 + s.small.PackedLen()
	}
	return packed.TooLong
}

// Pack is like [packed.Seq.Pack].
func (s *Set) Pack(b []byte) {
	b[0] = byte(s.form)
	if s.form == intset {
		packed.PackWords(b[1:], s.ints)
	} else {
		s.small.Pack(b[1:])
	}
}

// Unpack is like [packed.Seq.Unpack].
func (s *Set) Unpack(b []byte, buf *packed.Buffer) {
	s.big = nil
	s.form = intset
	switch {
	case len(b) == 0: // the first member decides which of the two is used
		s.ints = packed.UnpackWords(nil, s.ints, buf)
		s.small.Unpack(nil, buf)
	case form(b[0]) == intset:
		s.ints = packed.UnpackWords(b[1:], s.ints, buf)
		s.small = packed.Seq{}
	default:
		s.form = listpack
		s.ints = nil
		s.small.Unpack(b[1:], buf)
	}
}

// Detach is like [packed.Seq.Detach].
func (s *Set) Detach() {
	s.ints = append([]int64(nil), s.ints...)
	s.small.Detach()
}
