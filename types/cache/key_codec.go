package cache

import (
	"encoding"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
)

// This file encodes keys for other processes. Unlike the encoding of values, it includes unexported fields, because
// they take part in the comparison of keys.
//
// The encoding is the sequence of the key's parts, in the order of their declaration. A number or a boolean is a
// uvarint of its bits. A string, or the result of MarshalBinary, is a uvarint length followed by the bytes.

// checkKeyType returns an error if a part of the key type t has no meaning in another process.
func checkKeyType(t reflect.Type) error {
	if part := unencodablePart(t); part != nil {
		return fmt.Errorf("keys of type %v cannot leave the process, because %v has no encoding", t, part)
	}
	return nil
}

type marshaler interface {
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

// unencodablePart returns a part of t that cannot be encoded, or nil.
func unencodablePart(t reflect.Type) reflect.Type {
	switch v := reflect.Zero(t); {
	case t.Kind() == reflect.Bool, t.Kind() == reflect.String, v.CanInt(), v.CanUint(), v.CanFloat(), marshals(t):
		return nil
	case t.Kind() == reflect.Array:
		return unencodablePart(t.Elem())
	case t.Kind() != reflect.Struct:
		return t
	}
	for field := range t.Fields() {
		if part := unencodablePart(field.Type); part != nil {
			return part
		}
	}
	return nil
}

// marshals reports whether t is encoded by its own methods. Those of a struct with embedded fields are not used,
// because they may be promoted from a field and ignore the others.
func marshals(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || !reflect.PointerTo(t).Implements(reflect.TypeFor[marshaler]()) {
		return false
	}
	for field := range t.Fields() {
		if field.Anonymous {
			return false
		}
	}
	return true
}

// walkParts calls visit with a settable value for each part of the addressable value v, until visit returns false.
func walkParts(v reflect.Value, visit func(reflect.Value) bool) bool {
	v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem() // lifts the restrictions of an unexported field
	var n int
	var part func(int) reflect.Value
	switch {
	case v.Kind() == reflect.Array:
		n = v.Len()
		part = v.Index
	case v.Kind() == reflect.Struct && !marshals(v.Type()):
		n = v.NumField()
		part = v.Field
	default:
		return visit(v)
	}
	for i := range n {
		if !walkParts(part(i), visit) {
			return false
		}
	}
	return true
}

// appendKey appends the encoding of key to buf. ok is false if decodeKey would not return an equal key, as for a
// time.Time with a monotonic clock reading.
func appendKey[K comparable](buf []byte, key K) (_ []byte, ok bool) {
	start := len(buf)
	buf, ok = appendParts(buf, reflect.ValueOf(&key).Elem())
	decoded, valid := decodeKey[K](buf[start:])
	return buf, ok && valid && decoded == key
}

// decodeKey returns the key that buf encodes. ok is false if buf is malformed.
func decodeKey[K comparable](buf []byte) (key K, ok bool) {
	ok = decodeParts(buf, reflect.ValueOf(&key).Elem())
	return key, ok
}

func appendParts(buf []byte, key reflect.Value) (_ []byte, ok bool) {
	ok = walkParts(key, func(v reflect.Value) bool {
		var bits uint64
		var text []byte
		var err error
		switch {
		case v.CanInt():
			bits = uint64(v.Int())
		case v.CanUint():
			bits = v.Uint()
		case v.CanFloat():
			bits = math.Float64bits(v.Float())
		case v.Kind() == reflect.String:
			bits = uint64(v.Len())
			text = []byte(v.String())
		case v.Kind() == reflect.Struct:
			text, err = v.Addr().Interface().(marshaler).MarshalBinary()
			bits = uint64(len(text))
		case v.Bool():
			bits = 1
		}
		buf = append(binary.AppendUvarint(buf, bits), text...)
		return err == nil
	})
	return buf, ok
}

func decodeParts(buf []byte, key reflect.Value) bool {
	ok := walkParts(key, func(part reflect.Value) bool {
		bits, n := binary.Uvarint(buf)
		if n <= 0 {
			return false
		}
		buf = buf[n:]
		switch {
		case part.CanInt():
			part.SetInt(int64(bits))
		case part.CanUint():
			part.SetUint(bits)
		case part.CanFloat():
			part.SetFloat(math.Float64frombits(bits))
		case part.Kind() == reflect.Bool:
			part.SetBool(bits != 0)
		case bits > uint64(len(buf)):
			return false
		case part.Kind() == reflect.String:
			part.SetString(string(buf[:bits]))
			buf = buf[bits:]
		default:
			err := part.Addr().Interface().(marshaler).UnmarshalBinary(buf[:bits])
			buf = buf[bits:]
			return err == nil
		}
		return true
	})
	return ok && len(buf) == 0
}
