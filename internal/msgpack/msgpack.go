// Package msgpack encodes Go values as MessagePack and decodes them. It is compatible with the struct tags, methods
// and output of github.com/vmihailenco/msgpack ("the library").
//
// The package exists because the library is not safe for stored data. The library trusts declared lengths, recurses
// without a depth limit, panics when a type has changed, truncates numbers that do not fit, and silently drops
// structs without exported fields. A wrapper cannot fix any of that. This package guarantees the following:
//
//   - A value decodes to an equal value, or Append returns an error; see package typeinfo. In an interface, an integer
//     decodes as int64, or as uint64 if it is too large, a struct as map[string]any, and a type with MarshalText as a
//     string. A time decodes in UTC.
//   - Decoding fails if a field of a struct seems to have been renamed.
//   - Any input yields a value or an error. Declared lengths are checked against the input, and memory use is
//     linear in the size of the input.
//   - Encoding is deterministic: equal values, including maps, have equal encodings.
//   - A panic in a marshaling method becomes an error, and no error message contains a value.
//
// Types that implement the library's interfaces are delegated to the library, as are types registered with it that
// have no other encoding.
package msgpack

import (
	"encoding"
	"errors"
	"reflect"
	"sync"

	"github.com/residedb/reside/internal/typeinfo"
)

// Append appends the MessagePack encoding of the value that p points to.
func Append(dst []byte, p any, mode Mode) (b []byte, err error) {
	k, v := getState(p)
	defer k.release(&err)
	return k.writer.append(dst, k.rootFor(v.Type()), v, mode)
}

// Decode decodes b into the value that p points to, which must be zero. It does not retain b.
func Decode(b []byte, p any) (err error) {
	k, v := getState(p)
	defer k.release(&err)
	return k.reader.read(b, k.rootFor(v.Type()).coder, v)
}

// AppendBinary appends the result of MarshalBinary for the value that p points to, without MessagePack framing.
func AppendBinary(dst []byte, p any, mode Mode) (b []byte, err error) {
	return appendMarshaled(dst, reflect.ValueOf(p).Elem(), typeinfo.Msgpack, typeinfo.BinaryMethod, mode)
}

// AppendText is like AppendBinary for MarshalText and the addressable value v.
func AppendText(dst []byte, v reflect.Value, mode Mode) (b []byte, err error) {
	return appendMarshaled(dst, v, typeinfo.Text, typeinfo.TextMethod, mode)
}

func appendMarshaled(dst []byte, v reflect.Value, e *typeinfo.Encoding, m typeinfo.Method, mode Mode) (b []byte, err error) {
	defer Recover(&err)
	if v.Kind() == reflect.Struct { // the method may be inherited
		if t := e.Of(v.Type()); t.Write == m {
			err = mode.Check(t)
		}
	}
	if err == nil {
		b, err = marshal(v, m)
	}
	return append(dst, b...), err
}

// DecodeBinary calls p.UnmarshalBinary(b) and converts a panic into an error. The value may retain parts of b.
func DecodeBinary(b []byte, p any) (err error) {
	defer Recover(&err)
	return unmarshal(reflect.ValueOf(p).Elem(), p.(encoding.BinaryUnmarshaler).UnmarshalBinary, b)
}

// maxLength is the maximum size of an encoded value; no store accepts more. The limit is needed because a small
// value with many shared pointers can have a huge encoding.
const maxLength = 512 << 20

// ErrTooLong is returned when the encoding of a value exceeds 512 MiB.
var ErrTooLong = errors.New("encoded value exceeds 512 MiB")

// state holds the reusable buffers for one call, and the cache of coders. States are pooled, so the garbage
// collector frees the cache when the package is idle.
type state struct {
	known   map[coderKey]coder
	roots   map[reflect.Type]*root
	slots   map[reflect.Type]any // each value is a *slot[T]
	last    any                  // the most recently used slot
	scratch [512]byte            // for encodings that are only compared
	writer  writer
	reader  reader
}

var statePool = sync.Pool{New: func() any { return newState() }}

func newState() *state {
	k := &state{known: map[coderKey]coder{}, roots: map[reflect.Type]*root{}, slots: map[reflect.Type]any{}}
	k.writer.kit = k
	k.reader.kit = k
	return k
}

// getState returns a state from the pool, and the value that p points to.
func getState(p any) (*state, reflect.Value) {
	k := statePool.Get().(*state)
	k.writer.isUsed = true
	k.reader.isUsed = true
	return k, reflect.ValueOf(p).Elem()
}

// release returns k to the pool. It must be deferred: if a marshaling method panicked, it stores an error in *err
// and discards k.
func (k *state) release(err *error) {
	if p := recover(); p != nil {
		*err = panicked(p)
		return
	}
	if *err != nil { // the library's encoder and decoder may be left in the middle of a value
		k.writer.enc = nil
		k.reader.dec = nil
	}
	if k.writer.isUsed {
		k.writer.reset()
	}
	if k.reader.isUsed {
		k.reader.reset()
	}
	statePool.Put(k)
}
