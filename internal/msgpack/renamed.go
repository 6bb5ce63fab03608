package msgpack

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"
	"unicode"
)

// This file detects a stored struct that a type would misread.
//
// A field that was only added, or only removed, changes no value that the program can see. But a stored field that the
// type lacks, beside a field of the type that is not stored, is what a renamed field looks like.

// ErrUnknownField is the cause of the errors in this file.
var ErrUnknownField = errors.New("the type lacks a stored field")

// A FieldName is a name in the encoding of a struct type.
type FieldName struct {
	Struct reflect.Type
	Name   string
}

// unknownFields has the stored fields that a struct has skipped.
type unknownFields struct {
	count   int
	first   []byte // the name of the first
	hasData bool   // one has a value that is not zero
	nonzero []byte // its name
}

// A storedField is the name and the encoded value of a field.
type storedField struct{ name, value []byte }

// checkUnknown returns an error if the struct v, which has been decoded from n fields, has skipped data that may
// belong to it. present tells which of c.fields were stored. zeros has the unknown fields that look like zero values.
func (c *record) checkUnknown(
	r *reader, v reflect.Value, n int, present []bool, unknown *unknownFields, zeros []storedField,
) error {
	if r.rewrites {
		name := showName(unknown.first)
		return Explain(fmt.Sprintf("the type lacks the stored field %s, which would be lost; %s", name, remedies(name)),
			ErrUnknownField)
	}
	if c.anyNames || r.probing {
		return nil
	}
	var absent []string
	for i, f := range c.fields {
		if present[i] || f.omit || !f.hasData {
			continue
		}
		at, ok := f.in(v, false)
		if !ok { // its embedded struct is nil
			continue
		}
		absent = append(absent, f.name)
		for j := 0; j < len(zeros) && !unknown.hasData; j++ {
			if r.wouldSet(zeros[j].value, f.coder, at.Type()) {
				unknown.hasData = true
				unknown.nonzero = zeros[j].name
			}
		}
	}

	switch {
	case unknown.count == n:
		return UnrelatedError(unknown.first, c.firstName())
	case unknown.hasData && absent != nil:
		return RenamedError(unknown.nonzero, absent)
	}
	return nil
}

func (c *record) firstName() string {
	if len(c.fields) == 0 {
		return ""
	}
	return c.fields[0].name
}

// wouldSet reports whether value would give a field of the type t a value other than zero. Only the type tells a
// zero from a pointer to one, or a zero array from a slice of zeros.
func (r *reader) wouldSet(value []byte, c coder, t reflect.Type) bool {
	if r.charge(1, t) != nil {
		return true
	}
	v := reflect.New(t).Elem()
	probe := reader{kit: r.kit, buf: value, budget: r.budget, probing: true}
	err := c.decode(&probe, v)
	r.budget = probe.budget
	return err == nil && !IsEmpty(v)
}

// IsEmpty reports whether v is zero, or an empty slice or map, or a struct of such values.
func IsEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Slice, reflect.Map:
		return v.Len() == 0
	case reflect.Struct:
		for _, field := range v.Fields() {
			if !IsEmpty(field) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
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
	case octets: // an array of bytes, such as a UUID
		return !slices.ContainsFunc(r.bytes(h), func(c byte) bool { return c != 0 })
	case extension:
		t, ok := r.time(h)
		return ok && t.Equal(time.Time{})
	case list, dict:
	default:
		return h.bits == 0
	}

	if r.enter() != nil {
		return false
	}
	for range h.bits {
		if h.kind == dict && (r.peek() != text || r.skip() != nil) {
			return false
		}
		if !r.looksZero() {
			return false
		}
	}
	r.leave()
	return true
}

// maxShownAbsent is the number of absent fields that an error names.
const maxShownAbsent = 5

// RenamedError returns the error for a stored field that a struct lacks, beside fields of the struct that are absent.
func RenamedError(unknown []byte, absent []string) error {
	name := showName(unknown)
	lacking := "its field " + absent[0] + " is"
	if len(absent) > 1 {
		lacking = fmt.Sprintf("its fields %v are", absent[:min(len(absent), maxShownAbsent)])
	}
	text := fmt.Sprintf("the type lacks the stored field %s, and %s not stored; %s", name, lacking, remedies(name))
	return Explain(text, ErrUnknownField)
}

// UnrelatedError returns the error for a stored struct that has none of a type's fields. stored and own are examples
// of the names on either side; own is "" if the type has no stored fields.
func UnrelatedError(stored []byte, own string) error {
	name := showName(stored)
	if own != "" {
		own = ", such as " + own
	}
	text := fmt.Sprintf("the stored value has none of the type's fields%s, so it may have another type; "+
		"it has the field %s; %s", own, name, remedies(name))
	return Explain(text, ErrUnknownField)
}

func remedies(name string) string {
	return fmt.Sprintf(`if it was renamed, tag the new field msgpack:"%[1]s"; `+
		`if it was removed, add a field _ struct{} with the tag msgpack:"-,alias:%[1]s"`, name)
}

// maxShownName is the length of the longest stored name that an error shows.
const maxShownName = 64

// showName returns a stored name if it looks like that of a field, and otherwise a placeholder. It could be a key of a
// former map, such as an email address, and errors contain no stored values.
func showName(name []byte) string {
	const placeholder = "NAME"
	if len(name) == 0 || len(name) > maxShownName {
		return placeholder
	}
	for i, c := range string(name) {
		continues := i > 0 && (unicode.IsDigit(c) || c == '-')
		if !unicode.IsLetter(c) && c != '_' && !continues {
			return placeholder
		}
	}
	return string(name)
}
