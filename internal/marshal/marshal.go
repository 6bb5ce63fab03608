// Package marshal implements the built-in encodings of package types for values whose types are known only at run time:
// the choice of a type's format, the text and JSON encodings, and the fields of a stream entry or a hash. Package types
// adds the forms that need no reflection.
package marshal

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/msgpack"
)

// The errors that package types exports.
var (
	ErrDecode = errors.New("reside: cannot decode the stored value as the handle's type")
	ErrEncode = errors.New("reside: cannot encode the value")
)

// Append appends to dst the encoding that a handle of v's type would store for v.
func Append(dst []byte, v any) ([]byte, error) { return appendAny(dst, v, msgpack.Store) }

func appendAny(dst []byte, v any, mode msgpack.Mode) ([]byte, error) {
	switch v := v.(type) { // the plain types pay for no reflection
	case string:
		return append(dst, v...), nil
	case []byte:
		return append(dst, v...), nil
	case int:
		return strconv.AppendInt(dst, int64(v), 10), nil
	case int64:
		return strconv.AppendInt(dst, v, 10), nil
	case nil:
		return dst, ErrEncode
	case time.Time:
		return v.AppendBinary(dst)
	}
	value := reflect.ValueOf(v)
	b, err := appendField(dst, value, FormatOf(value.Type()), mode)
	switch {
	case err == nil:
		return b, nil
	case errors.Is(err, msgpack.ErrTooLong):
		return dst, effect.ErrTooLong
	}
	return dst, fmt.Errorf("%w: %w", ErrEncode, err)
}

// Decode decodes b, as produced by Append, into v, which must hold its type's zero value.
func Decode(b []byte, v reflect.Value) error {
	if err := decodeField(b, v, FormatOf(v.Type())); err != nil {
		v.SetZero()
		return explainDecode(err)
	}
	return nil
}

// DecodeFields decodes alternating field names and values into v, a struct or a map, as a Stream decodes an entry.
func DecodeFields(pairs [][]byte, v reflect.Value) error {
	l := LayoutOf(v.Type(), false)
	switch {
	case l.element == 0 && (l.fields == nil || len(l.fields.All) == 0):
		return ErrDecode
	case l.element == 0 && len(pairs) == 0: // the reply of HGETALL for a missing key
		return nil
	}
	if err := l.Decode(pairs, v, new(Strings)); err != nil {
		v.SetZero()
		return explainDecode(err)
	}
	return nil
}

// explainDecode returns ErrDecode, with the text of cause if that cannot contain a value.
func explainDecode(cause error) error {
	if why := (*msgpack.Error)(nil); errors.As(cause, &why) {
		return fmt.Errorf("%w: %w", ErrDecode, why)
	}
	return ErrDecode
}

// A Codec is the interface types.Codec.
type Codec[T any] interface {
	Append(dst []byte, v T) ([]byte, error)
	Decode(b []byte) (T, error)
}

// AppendWith calls c.Append, and converts a panic into an error.
func AppendWith[T any](c Codec[T], dst []byte, v T) (_ []byte, err error) {
	defer msgpack.Recover(&err)
	return c.Append(dst, v)
}

// DecodeWith calls c.Decode, and converts a panic into an error.
func DecodeWith[T any](c Codec[T], b []byte) (_ T, err error) {
	defer msgpack.Recover(&err)
	return c.Decode(b)
}

// Default is a types.Codec with the encoding that handles use if they have no codec.
type Default[T any] struct{ Mode msgpack.Mode }

// Append appends the encoding of v to dst.
func (d Default[T]) Append(dst []byte, v T) ([]byte, error) {
	if reflect.TypeFor[T]().Kind() == reflect.Interface { // the encoding must not depend on the dynamic type
		boxed := v
		return appendAny(dst, &boxed, d.Mode)
	}
	return appendAny(dst, v, d.Mode)
}

// Decode decodes a value from b. An UnmarshalBinary method of T may retain b.
func (Default[T]) Decode(b []byte) (v T, err error) {
	err = Decode(b, reflect.ValueOf(&v).Elem())
	return v, err
}
