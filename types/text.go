package types

import (
	"encoding"
	"reflect"

	"github.com/residedb/reside/internal/msgpack"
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
	return appendText(dst, reflect.ValueOf(&v).Elem())
}

// Decode decodes a value from the text in b.
func (Text[T]) Decode(b []byte) (v T, err error) {
	if err := decodeText(b, reflect.ValueOf(&v).Elem()); err != nil {
		var zero T
		return zero, err
	}
	return v, nil
}

// maxIndirections limits the pointers and interfaces that lead to a text value, because they can form a cycle.
const maxIndirections = 16

var (
	errNilText    = msgpack.Explain("a nil pointer or interface has no text", nil)
	errCyclicText = msgpack.Explain("too many levels of pointers", nil)
	errBadText    = msgpack.Explain("the text is not a valid value of the type", nil)
)

// marshalsText reports whether t converts itself to and from text.
func marshalsText(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) && p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func isIndirect(v reflect.Value) bool {
	return v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface
}

func appendText(dst []byte, v reflect.Value) (_ []byte, err error) {
	defer msgpack.Recover(&err)
	for n := 0; isIndirect(v); n++ {
		if v.IsNil() {
			return dst, errNilText
		} else if n == maxIndirections {
			return dst, errCyclicText
		}
		v = v.Elem()
	}
	form := describeKind(v.Type()).format()
	ownText := marshalsText(v.Type())
	if form != formatMsgpack && !ownText {
		return appendField(dst, v, form)
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	if !ownText {
		return appendJSON(dst, p.Interface())
	}
	b, err := msgpack.Text(p.Interface().(encoding.TextMarshaler))
	return append(dst, b...), err
}

// decodeText decodes b into v, which must be zero. It does not retain b.
func decodeText(b []byte, v reflect.Value) (err error) {
	defer msgpack.Recover(&err)
	for n := 0; v.Kind() == reflect.Pointer; n++ {
		if n == maxIndirections {
			return errCyclicText
		}
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	switch form := describeKind(v.Type()).format(); {
	case v.Kind() == reflect.Interface && v.NumMethod() == 0:
		v.Set(reflect.ValueOf(string(b)))
	case marshalsText(v.Type()):
		if err := v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText(b); err != nil {
			return msgpack.Explain("UnmarshalText failed", err)
		}
	case form == formatMsgpack:
		return decodeJSON(b, v.Addr().Interface())
	case decodeField(b, v, form) != nil: // the cause would reveal the stored bytes
		return errBadText
	}
	return nil
}
