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
		s.small.PushBack(b)
	default:
		s.big.Put(b, dict.Hash(b), nil)
	}
}
