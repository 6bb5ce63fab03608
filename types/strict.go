package types

import (
	"errors"
	"reflect"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
)

// Strict is a Codec that stores the same bytes as the default encoding, but fails with ErrEncode instead of losing a
// part of the value:
//
//	user := types.NewStringCodec(s, "user:7", types.Strict[User]{})
//
// It decodes each value that it has encoded, and compares the two. It therefore rejects a struct with an unexported
// field that is not zero, and a value in an interface that would change its type, such as an int or a struct. It also
// rejects a struct with a field that has the tag json:"-" but no msgpack tag, because that field would be stored.
//
// A field with the tag msgpack:"-" is omitted without an error. A nil slice or map counts as equal to an empty one.
// Types with marshal methods, such as time.Time, are trusted to preserve their values.
type Strict[T any] struct{}

// Append appends the default encoding of v to dst.
func (Strict[T]) Append(dst []byte, v T) ([]byte, error) {
	c := codecFor[T](nil)
	b, err := appendValue(c, nil, v)
	if err != nil {
		return dst, causeOf(err)
	}
	dst = append(dst, b...)
	if c.isPlain() { // strings, numbers and times
		return dst, nil
	}
	got, err := decodeValue[T](c, b)
	if err != nil {
		return dst, causeOf(err)
	}
	return dst, msgpack.CheckLossless(reflect.ValueOf(&v).Elem(), reflect.ValueOf(&got).Elem())
}

// Decode decodes a value from its default encoding.
func (Strict[T]) Decode(b []byte) (T, error) {
	c := codecFor[T](nil)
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
