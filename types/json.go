package types

import "github.com/residedb/reside/internal/marshal"

// JSON is a Codec that stores each value as one line of JSON, which redis-cli, scripts and programs in other
// languages can read and write:
//
//	user := types.NewStringCodec(s, "user:7", types.JSON[User]{})
//
// It follows the rules of encoding/json, except that it does not escape <, > and &. In particular, unexported
// fields are omitted, invalid UTF-8 in a string becomes U+FFFD, and a number in an interface is decoded as a
// float64. A [Document] rejects the values that these rules would change.
type JSON[T any] struct{}

// Append appends the JSON encoding of v to dst.
func (JSON[T]) Append(dst []byte, v T) ([]byte, error) { return marshal.AppendJSON(dst, &v) }

// Decode decodes a value from the JSON in b.
func (JSON[T]) Decode(b []byte) (v T, err error) {
	if err := marshal.DecodeJSON(b, &v); err != nil {
		var zero T
		return zero, err
	}
	return v, nil
}
