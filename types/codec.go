package types

import (
	"reflect"
	"unsafe"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
)

// A Codec encodes and decodes values of type T. Its methods must be safe for concurrent use. They are called on
// copies of the stored bytes, without any lock held, so they may use the store.
type Codec[T any] interface {
	// Append appends the encoding of v to dst and returns the extended slice.
	Append(dst []byte, v T) ([]byte, error)
	// Decode decodes a value from b. It must not retain b.
	Decode(b []byte) (T, error)
}

// An anyCodec holds a Codec[T] in code that does not know T.
type anyCodec any

// A codec specifies how the values of one Go type are encoded, and must be used only with that type. Like a handle,
// it fits in four registers.
type codec struct {
	descriptor
	custom *anyCodec // set if the format is marshal.Custom
	key    string    // for error messages
}

// codecFor returns a codec that uses custom, or T's built-in encoding if custom is nil. Its errors name no key.
func codecFor[T any](custom Codec[T]) codec {
	if d := describeCodec(custom); d != customDescriptor {
		return codec{descriptor: d}
	}
	untyped := anyCodec(custom)
	return codec{descriptor: customDescriptor, custom: &untyped}
}

// forLookup returns the codec for a value that is only compared with stored ones, and so may be incomplete.
func (c codec) forLookup() codec {
	if !c.isPlain() {
		c.descriptor |= lookupFlag
	}
	return c
}

// forHashing returns the codec for an element of a Bloom filter or a HyperLogLog.
func (c codec) forHashing() codec {
	if !c.isPlain() {
		c.descriptor |= hashedFlag
	}
	return c
}

// appendValue appends the encoding of v to dst. For a verbatim format it ignores dst and returns v's own bytes.
func appendValue[T any](c codec, dst []byte, v T) (b []byte, err error) {
	switch c.format() {
	case marshal.Custom:
		b, err = marshal.AppendWith((*c.custom).(marshal.Codec[T]), dst, v)
	case marshal.Binary:
		escaping := v // so that the other formats do not allocate
		b, err = msgpack.AppendBinary(dst, &escaping, c.mode())
	case marshal.Msgpack:
		b, err = msgpack.AppendValue(dst, v, c.mode())
	default:
		b, err = appendPlain(c.descriptor, dst, unsafe.Pointer(&v))
	}
	if err != nil {
		return dst, c.encodeError(reflect.TypeFor[T](), err)
	}
	return b, nil
}

// decodeValue decodes a value from b. No lock may be held. The result does not alias b, unless a user-defined
// unmarshal method retains b.
func decodeValue[T any](c codec, b []byte) (v T, err error) {
	switch c.format() {
	case marshal.Custom:
		v, err = marshal.DecodeWith((*c.custom).(marshal.Codec[T]), b)
	case marshal.Binary:
		var escaping T // so that the other formats do not allocate
		err = msgpack.DecodeBinary(b, &escaping)
		v = escaping
	case marshal.Msgpack:
		if c.isMember() {
			v, err = msgpack.MemberValue[T](b)
		} else {
			v, err = msgpack.Value[T](b)
		}
	default:
		if !decodePlain(c.descriptor, b, unsafe.Pointer(&v)) {
			return v, c.decodeError(reflect.TypeFor[T](), nil, b)
		}
	}
	if err != nil {
		var zero T
		return zero, c.decodeError(reflect.TypeFor[T](), err, b)
	}
	return v, nil
}
