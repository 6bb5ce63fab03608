package types

import (
	"errors"

	"github.com/residedb/reside/internal/marshal"
)

// Strict is a Codec for the default encoding that rejects two more kinds of values with ErrEncode:
//
//   - a struct with a field that has the tag json:"-" but no msgpack tag, because that field would be stored
//   - a value in an interface that would be read back with another type, such as an int or a struct
//
// For example:
//
//	user := types.NewStringCodec(s, "user:7", types.Strict[User]{})
type Strict[T any] struct{}

// Append appends the default encoding of v to dst.
func (Strict[T]) Append(dst []byte, v T) ([]byte, error) {
	b, err := appendValue(codec{descriptor: describe[T]().strict()}, nil, v)
	return append(dst, b...), causeOf(err)
}

// Decode decodes a value from its default encoding.
func (Strict[T]) Decode(b []byte) (T, error) {
	c := codec{descriptor: describe[T]()}
	if c.format() == marshal.Binary { // UnmarshalBinary may retain its argument
		b = append([]byte{}, b...)
	}
	v, err := decodeValue[T](c, b)
	return v, causeOf(err)
}

// causeOf removes the valueError from an error of a built-in codec, because the handle adds one that names its key.
func causeOf(err error) error {
	var e *valueError
	switch {
	case !errors.As(err, &e):
		return err
	case e.cause == nil:
		return e.kind
	}
	return e.cause
}
