// Package codec gives Reside's other packages access to the encodings of package types, for values whose types are
// known only at run time. It is separate from package bridge because types imports that package.
//
//nolint:staticcheck // SA1019: this package is the only caller of the deprecated functions
package codec

import (
	"reflect"

	"github.com/residedb/reside/types"
)

// Append appends to dst the encoding that a handle of v's type would store for v.
func Append(dst []byte, v any) ([]byte, error) { return types.AppendAny(dst, v) }

// Decode decodes b, as produced by Append, into v, which must hold its type's zero value.
func Decode(b []byte, v reflect.Value) error { return types.DecodeAny(b, v) }

// DecodeFields decodes alternating field names and values into v, a struct or a map, as a Stream decodes an entry.
func DecodeFields(pairs [][]byte, v reflect.Value) error { return types.DecodeFields(pairs, v) }

// Default is a types.Codec with the encoding that handles use if they have no codec.
type Default[T any] struct{}

// Append appends the encoding of v to dst.
func (Default[T]) Append(dst []byte, v T) ([]byte, error) {
	if reflect.TypeFor[T]().Kind() == reflect.Interface { // the encoding must not depend on the dynamic type
		boxed := v
		return Append(dst, &boxed)
	}
	return Append(dst, v)
}

// Decode decodes a value from b. An UnmarshalBinary method of T may retain b.
func (Default[T]) Decode(b []byte) (v T, err error) {
	err = Decode(b, reflect.ValueOf(&v).Elem())
	return v, err
}
