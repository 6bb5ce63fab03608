package types

import (
	"reflect"

	"github.com/residedb/reside/internal/marshal"
)

// Text is a Codec for data that other Redis clients read or write. It never uses a binary encoding:
//
//	events := types.NewStreamCodec(s, "events", types.Text[map[string]any]{})
//
// A type that implements [encoding.TextMarshaler] and [encoding.TextUnmarshaler] uses them, so a time.Time is in RFC
// 3339 format. Strings, byte slices, numbers and bools are stored as in the default encoding. A pointer or an
// interface is stored as the value that it refers to. All other types are stored as by [JSON].
//
// Text does not record types, so it decodes an interface as a string, except within JSON. A nil pointer or interface
// cannot be encoded, except in a struct field.
//
// In a [Stream], each field of an entry is encoded in this way. Nil pointers and interfaces are omitted, and the
// fields of embedded structs are fields of the entry. A json tag renames or omits a field; without one, a msgpack tag
// does.
type Text[T any] struct{}

// Append appends the text of v to dst.
func (Text[T]) Append(dst []byte, v T) ([]byte, error) {
	return marshal.AppendText(dst, reflect.ValueOf(&v).Elem())
}

// Decode decodes a value from the text in b.
func (Text[T]) Decode(b []byte) (v T, err error) {
	if err := marshal.DecodeText(b, reflect.ValueOf(&v).Elem()); err != nil {
		var zero T
		return zero, err
	}
	return v, nil
}
