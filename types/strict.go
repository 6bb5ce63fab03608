package types

import (
	"bytes"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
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
	return marshal.Default[T]{Mode: msgpack.Exact}.Append(dst, v)
}

// Decode decodes a value from its default encoding.
func (Strict[T]) Decode(b []byte) (T, error) {
	return marshal.Default[T]{}.Decode(bytes.Clone(b)) // UnmarshalBinary may retain its argument
}
