package msgpack

import (
	"reflect"

	"github.com/residedb/reside/internal/typeinfo"
)

// A Mode specifies the purpose of an encoding, and thereby the values that are rejected.
type Mode uint8

// The modes.
const (
	// Store rejects a type that has a part that cannot be stored.
	Store Mode = iota
	// Exact also rejects a field that is hidden only from JSON, and a value in an interface that would change its type.
	Exact
	// Member is like Hashed for a value that is read back. It also rejects a value in an interface that would be decoded
	// as a value with another encoding, or as bytes.
	Member
	// Hashed is like Store for a value that is identified by its encoding. So it encodes a marshaler in an interface as
	// bytes, as earlier releases do.
	Hashed
	// Lookup is for a value that is only compared with stored ones. It rejects no loss.
	Lookup
	// HashedLookup is like Lookup, with the encoding of Hashed.
	HashedLookup
)

func (m Mode) isHashed() bool { return m == Member || m == Hashed || m == HashedLookup }

// Check returns an error if m rejects the root t.
func (m Mode) Check(t *typeinfo.Type) error {
	switch m {
	case Store, Member, Hashed:
		return LossError(t.Losses(typeinfo.Dropped))
	case Exact:
		return LossError(t.Losses(typeinfo.Dropped | typeinfo.HiddenFromJSON))
	}
	return nil
}

// LossError returns the error for a value with the given losses, or nil if there are none.
func LossError(losses typeinfo.Losses) error {
	if losses.List == nil {
		return nil
	}
	return &Error{msg: losses.String()}
}

// A root is the coder of a type whose values are encoded on their own, or in an interface.
type root struct {
	coder  coder
	typ    *typeinfo.Type
	passed [HashedLookup + 1]bool // by mode: the type needs no further check
}

// rootFor returns the cached root for t.
func (k *state) rootFor(t reflect.Type) *root {
	r := k.roots[t]
	if r == nil {
		described := typeinfo.Msgpack.Of(t)
		r = &root{coder: k.coderFor(t, described), typ: described}
		k.roots[t] = r
	}
	return r
}

// check returns an error if the mode rejects the type.
func (r *root) check(mode Mode) error {
	if r.passed[mode] {
		return nil
	}
	return r.checkLosses(mode)
}

func (r *root) checkLosses(mode Mode) error {
	err := mode.Check(r.typ)
	r.passed[mode] = err == nil
	return err
}
