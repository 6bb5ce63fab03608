package marshal

import (
	"bytes"
	"reflect"
	"slices"
	"time"

	"github.com/residedb/reside/internal/msgpack"
)

// This file detects an entry that a struct would misread, by the rule that package msgpack applies to a map.

// checkUnknown returns an error if the struct v has skipped fields of an entry that may belong to it. decoded tells
// which of l.fields the entry has.
func (l *Layout) checkUnknown(pairs [][]byte, v reflect.Value, decoded []bool) error {
	isUnknown := func(name []byte) bool {
		return l.find(name, decoded) < 0 && !slices.Contains(l.excluded, string(name))
	}
	absent := l.absentFields(v, decoded)
	hasKnown := slices.Contains(decoded, true)
	if hasKnown && absent == nil {
		return nil
	}

	var renamed []byte
	for i := 0; i < len(pairs); i += 2 {
		if !isUnknown(pairs[i]) {
			hasKnown = true
		} else if renamed == nil && absent != nil && l.mayHaveData(pairs[i+1], absent) {
			renamed = append([]byte{}, pairs[i]...)
		}
	}
	if !hasKnown {
		own := ""
		if l.written > 0 {
			own = l.fields[0].name
		}
		return msgpack.UnrelatedError(pairs[0], own)
	}
	if renamed == nil {
		return nil
	}

	names := make([]string, len(absent))
	for i, f := range absent {
		names[i] = f.name
	}
	return msgpack.RenamedError(renamed, names)
}

// absentFields returns the fields of v that were not decoded, although the type always writes them.
func (l *Layout) absentFields(v reflect.Value, decoded []bool) (absent []*entryField) {
	for i := range l.fields {
		f := &l.fields[i]
		if f.omitEmpty || l.hasDecoded(f.path, decoded) {
			continue
		}
		// The inlined form of an embedded struct is expected only if the entry has begun it.
		isExpected := i < l.written || (len(f.path) > 1 && l.hasDecoded(f.path[:len(f.path)-1], decoded))
		if field, ok := msgpack.Field(v, f.path, false); ok && isExpected && field.Type().Size() > 0 {
			absent = append(absent, f)
		}
	}
	return absent
}

// hasDecoded reports whether the struct field at path, or a part of it, was decoded under any name.
func (l *Layout) hasDecoded(path []int, decoded []bool) bool {
	for i := range l.fields {
		if decoded[i] && msgpack.Overlaps(l.fields[i].path, path) {
			return true
		}
	}
	return false
}

var zeroTime, _ = time.Time{}.MarshalBinary()

// mayHaveData reports whether value, of a field whose type is unknown, may be other than zero. The text "0" is zero for
// a number but not for a string, so the types of the absent fields decide such cases.
func (l *Layout) mayHaveData(value []byte, absent []*entryField) bool {
	isZeroArray := len(bytes.Trim(value, "\x00")) == 0 // or an empty string
	if !isZeroArray && string(value) != "0" && !bytes.Equal(value, zeroTime) && !msgpack.LooksZero(value) {
		return true
	}
	return slices.ContainsFunc(absent, func(f *entryField) bool {
		v := reflect.New(l.typ.FieldByIndex(f.path).Type).Elem()
		return decodeField(bytes.Clone(value), v, f.form) == nil && !msgpack.IsEmpty(v)
	})
}
