// Package msgpack writes Go values as MessagePack and reads them back, with the tags,
// methods and bytes of github.com/vmihailenco/msgpack. What it promises beside:
//
//   - A value comes back equal to what was written, or Append returns an error. In an
//     interface a whole number comes back as int64, or uint64 if that is too small, a
//     struct as map[string]any; a time comes back in UTC.
//   - Any bytes give a value or an error. No length is believed before the bytes are
//     there, and memory grows with the input.
//   - Equal values have equal bytes, maps too.
//   - A method that panics makes an error, and no error shows a value.
//
// Types with methods for msgpack are left to that package, as is what a program has
// registered there for types that have no form otherwise.
package msgpack

import (
	"encoding"
	"errors"
	"reflect"
	"sync"
)

// Append adds the value that p points to.
func Append(dst []byte, p any) (b []byte, err error) {
	k, v := getState(p)
	defer k.release(&err)
	k.w.b, k.w.from, k.w.limit = dst, len(dst), maxLength
	if err := k.coderFor(v.Type()).encode(&k.w, v); err != nil {
		return dst, err
	}
	if k.w.memory > memoryBudget(len(k.w.b)-len(dst)) {
		return dst, tooLarge(v.Type())
	}
	return k.w.b, nil
}

// Decode reads into the zero value that p points to, and keeps nothing of b.
func Decode(b []byte, p any) (err error) {
	k, v := getState(p)
	defer k.release(&err)
	return k.r.read(b, k.coderFor(v.Type()), v)
}

// AppendBinary adds what encoding.BinaryMarshaler makes of the value that p points to, and
// nothing else.
func AppendBinary(dst []byte, p any) (b []byte, err error) {
	k, v := getState(p)
	defer k.release(&err)
	c := k.bare[v.Type()]
	if c == nil {
		c = byBinary(v.Type())
		k.bare[v.Type()] = c
	}
	if err := c.encode(&k.w, v); err != nil {
		return dst, err
	}
	k.r.b = k.w.b
	b, err = k.r.octets(v.Type())
	return append(dst, b...), err
}

// DecodeBinary has encoding.BinaryUnmarshaler read into the value that p points to, which
// may keep parts of b.
func DecodeBinary(b []byte, p any) (err error) {
	defer Recover(&err)
	return methodError(reflect.TypeOf(p).Elem(), p.(encoding.BinaryUnmarshaler).UnmarshalBinary(b))
}

// maxLength is how long a value may become: no store takes more. Short ones can make very long
// ones, where pointers to the same are many.
const maxLength = 512 << 20

// ErrTooLong is the error for a value that has become too long while it was written.
var ErrTooLong = errors.New("the value is too long")

// state is what a call needs. What was found out about types is kept with it, so that it
// goes when nobody calls any more.
type state struct {
	known map[reflect.Type]coder
	bare  map[reflect.Type]coder // by encoding.BinaryMarshaler, whatever else there is
	slots map[reflect.Type]any   // each a *slot
	last  any                    // the one that was used last
	w     writer
	r     reader
}

var statePool = sync.Pool{New: func() any {
	k := &state{known: map[reflect.Type]coder{}, bare: map[reflect.Type]coder{}, slots: map[reflect.Type]any{}}
	k.w.kit, k.r.kit = k, k
	return k
}}

// getState takes a kit for the value that p points to.
func getState(p any) (*state, reflect.Value) {
	return statePool.Get().(*state), reflect.ValueOf(p).Elem()
}

// release gives the kit back, unless a method of the caller's has panicked in the middle.
func (k *state) release(err *error) {
	if p := recover(); p != nil {
		*err = panicked(p)
		return
	}
	if *err != nil { // msgpack's may go on as if they were in the middle of something
		k.w.enc, k.r.dec = nil, nil
	}
	k.w.reset()
	k.r.reset()
	statePool.Put(k)
}
