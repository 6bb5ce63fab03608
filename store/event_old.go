package store

import (
	"bytes"
	"encoding/binary"
	"math"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// An OldValue is the value that a key held when it expired or was evicted. The value stays in memory while the
// OldValue is reachable, and is not copied until a method is called. A method for another type than the value's
// returns nil.
type OldValue struct{ ent *engine.Entry }

// Type returns the type of the value, or NoType if there is no value.
func (v OldValue) Type() Type {
	if v.ent == nil {
		return NoType
	}
	return Type(v.ent.Kind().String())
}

// parts returns a copy of the value's contents as a flat list, such as alternating members and scores for a sorted
// set. It returns nil unless the value has type t.
func (v OldValue) parts(t Type) (list [][]byte) {
	if v.Type() != t {
		return nil
	}
	v.ent.Each(func(parts ...[]byte) {
		for _, p := range parts {
			list = append(list, bytes.Clone(append([]byte{}, p...)))
		}
	})
	return list
}

// String returns a copy of a string value. O(n).
func (v OldValue) String() []byte {
	if v.Type() != StringType {
		return nil
	}
	return append([]byte{}, v.ent.Bytes()...)
}

// List returns the elements of a list, from head to tail. O(n).
func (v OldValue) List() [][]byte { return v.parts(ListType) }

// Set returns the members of a set, in unspecified order. O(n).
func (v OldValue) Set() [][]byte { return v.parts(SetType) }

// An OldScored is a member of an expired or evicted sorted set.
type OldScored struct {
	Member []byte  // the stored encoding
	Score  float64 // never NaN
}

// ZSet returns the members of a sorted set, in ascending order of score. O(n).
func (v OldValue) ZSet() (list []OldScored) {
	parts := v.parts(ZSetType)
	for i := 0; i < len(parts); i += 2 {
		list = append(list, OldScored{parts[i], math.Float64frombits(binary.BigEndian.Uint64(parts[i+1]))})
	}
	return list
}

// An OldField is a field of an expired or evicted hash.
type OldField struct {
	Field, Value []byte    // the stored encodings
	Expires      time.Time // the field's own expiration time; zero if it had none
}

// Hash returns the fields of a hash, in unspecified order. O(n).
func (v OldValue) Hash() (list []OldField) {
	parts := v.parts(HashType)
	for i := 0; i < len(parts); i += 3 {
		f := OldField{Field: parts[i], Value: parts[i+1]}
		if at := binary.BigEndian.Uint64(parts[i+2]); at != 0 {
			f.Expires = time.UnixMilli(int64(at))
		}
		list = append(list, f)
	}
	return list
}
