package msgpack

import (
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/residedb/reside/internal/typeinfo"
)

// This file tells typeinfo.Type.Compare what the stored fields that a struct lacks have in them.

// ErrUnknownField is the cause of an error for a struct that seems to have a renamed field.
var ErrUnknownField = errors.New("the type lacks a stored field")

// UnknownFieldError returns the error for a result of typeinfo.Type.Compare, or nil if that is "".
func UnknownFieldError(reason string) error {
	if reason == "" {
		return nil
	}
	return Explain(reason, ErrUnknownField)
}

// A FieldName is a name in the encoding of a struct type.
type FieldName struct {
	Struct reflect.Type
	Name   string
}

func unknownField(name, value []byte) typeinfo.UnknownField {
	u := typeinfo.UnknownField{Name: name, Value: value}
	switch kindOf(value[0]) {
	case Bool:
		u.Kind = reflect.Bool
	case String:
		u.Kind = reflect.String
	}
	return u
}

// checkUnknown returns an error if the struct has skipped data that may belong to it.
func (c *record) checkUnknown(r *reader, s typeinfo.Stored) error {
	if r.rewrites {
		return UnknownFieldError(c.Lacks(s.Unknown[0].Name, "which would be lost"))
	}
	if c.anyNames || r.probing {
		return nil
	}
	return UnknownFieldError(c.Compare(s, func(value []byte, f *typeinfo.Field) bool {
		return !LooksZero(value) || r.wouldSet(value, c.all[f.ID])
	}))
}

// wouldSet reports whether value would give f a value other than zero. Only the type tells a zero from a pointer to
// one, or a zero array from a slice of zeros.
func (r *reader) wouldSet(value []byte, f *field) bool {
	if r.charge(1, f.Go) != nil {
		return true
	}
	v := reflect.New(f.Go).Elem()
	probe := reader{kit: r.kit, buf: value, budget: r.budget, depth: 1, probing: true}
	err := f.coder.decode(&probe, v)
	r.budget = probe.budget
	return err == nil && !typeinfo.IsEmpty(v)
}

// LooksZero reports whether b is the encoding of the zero value of some type, or of an empty slice or map.
func LooksZero(b []byte) bool {
	r := reader{buf: b}
	return r.looksZero() && r.at == len(b)
}

// looksZero is like LooksZero for the next value. It consumes the value only if it reports true.
func (r *reader) looksZero() bool {
	h, err := r.next()
	if err != nil {
		return false
	}
	switch h.kind {
	case Bytes: // an array of bytes, such as a UUID
		return !slices.ContainsFunc(r.bytes(h), func(c byte) bool { return c != 0 })
	case Extension:
		t, ok := r.time(h)
		return ok && t.Equal(time.Time{})
	case Array, Map:
	default:
		return h.bits == 0
	}

	if r.enter() != nil {
		return false
	}
	for range h.bits {
		if h.kind == Map && (r.peek() != String || r.skip() != nil) {
			return false
		}
		if !r.looksZero() {
			return false
		}
	}
	r.leave()
	return true
}
