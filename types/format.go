package types

import (
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
)

// A descriptor has the format of a Go type in its low four bits. For a plain format, the next six bits are the type's
// size in bytes. The flags follow.
//
// All handles have the same underlying type, so a caller can convert a String[int64] to a String[int32]. Code that
// takes a descriptor from a handle must therefore compare the sizes before it uses an unsafe.Pointer.
type descriptor uint16

// descriptorBits is the number of bits that a handle retains.
const descriptorBits = 11

// The flags of a descriptor.
const (
	memberFlag descriptor = 1 << 10 // a value must be decoded so that it has the stored encoding
	lookupFlag descriptor = 1 << 11 // a value is encoded only to find a stored one
	hashedFlag descriptor = 1 << 12 // only a hash of the encoding is stored
)

const (
	customDescriptor = descriptor(marshal.Custom)
	strictDescriptor = descriptor(marshal.Msgpack) | 1<<4 // MessagePack with the codec Strict
	stringDescriptor = descriptor(marshal.String) | descriptor(unsafe.Sizeof(""))<<4
	bytesDescriptor  = descriptor(marshal.Bytes) | descriptor(unsafe.Sizeof([]byte{}))<<4
	int64Descriptor  = descriptor(marshal.Int) | 8<<4
	timeDescriptor   = descriptor(marshal.Time) | descriptor(unsafe.Sizeof(time.Time{}))<<4
)

func plainDescriptor(f marshal.Format, size uintptr) descriptor {
	return descriptor(f) | descriptor(size<<4)
}

func (d descriptor) format() marshal.Format { return marshal.Format(d & 0xf) }

func (d descriptor) size() uintptr { return uintptr(d>>4) & 0x3f }

// width returns the size of a number or bool in bits.
func (d descriptor) width() int { return 8 * int(d.size()) }

// isPlain reports whether d determines the type's memory layout. Such values can be converted without knowing their
// type, and run no user code, so they may be decoded under a lock.
func (d descriptor) isPlain() bool { return d.format() >= marshal.String }

// isVerbatim reports whether a value's own bytes are its encoding.
func (d descriptor) isVerbatim() bool {
	return d.format() == marshal.String || d.format() == marshal.Bytes
}

// isScalar reports whether the values are numbers, bools or times.
func (d descriptor) isScalar() bool { return d.format() >= marshal.Bool }

// asMember returns the descriptor for the members of a collection. It leaves strings and custom codecs unchanged.
func (d descriptor) asMember() descriptor {
	if d == customDescriptor || d.isVerbatim() {
		return d
	}
	return d | memberFlag
}

// asElement returns the descriptor for the elements of a list. A time keeps its offset, so that a search finds it.
func (d descriptor) asElement() descriptor {
	if d == timeDescriptor {
		return d | memberFlag
	}
	return d
}

func (d descriptor) isMember() bool { return d&memberFlag != 0 }

// isSampled reports whether the values are members whose encodings depend on the fields of their type.
func (d descriptor) isSampled() bool {
	return d&(memberFlag|0xf) == memberFlag|descriptor(marshal.Msgpack)
}

// hasOneEncoding reports whether each member that can be decoded has the encoding of its value.
func (d descriptor) hasOneEncoding() bool { return d.isPlain() && d.format() < marshal.Float }

// mode returns the purpose of encoding a value that is not plain.
func (d descriptor) mode() msgpack.Mode {
	switch {
	case d&lookupFlag != 0 && d&(memberFlag|hashedFlag) != 0:
		return msgpack.HashedLookup
	case d&lookupFlag != 0:
		return msgpack.Lookup
	case d&^(memberFlag|hashedFlag) == strictDescriptor:
		return msgpack.Exact
	case d&hashedFlag != 0:
		return msgpack.Hashed
	case d.isMember():
		return msgpack.Member
	}
	return msgpack.Store
}

// isString reports whether a T with the descriptor d can be accessed as a string.
func isString[T any](d descriptor) bool {
	var v T
	return d == stringDescriptor && unsafe.Sizeof(v) == unsafe.Sizeof("")
}

// describe returns the descriptor of T's built-in encoding.
func describe[T any]() descriptor {
	if _, ok := any((*T)(nil)).(*string); ok {
		return stringDescriptor
	}
	return describeElem((*T)(nil))
}

// describeCodec returns the descriptor of the codec c, which is nil for the built-in encoding.
func describeCodec[T any](c Codec[T]) descriptor {
	switch c.(type) {
	case nil:
		return describe[T]()
	case Strict[T], *Strict[T]:
		return describe[T]().strict()
	}
	return customDescriptor
}

// strict returns the descriptor for the codec Strict.
func (d descriptor) strict() descriptor {
	if d.format() == marshal.Msgpack {
		return strictDescriptor
	}
	return d
}

// describeElem returns the descriptor of the type that p points to.
func describeElem(p any) descriptor {
	switch p.(type) { // the common types avoid reflection
	case *[]byte:
		return bytesDescriptor
	case *int:
		return plainDescriptor(marshal.Int, strconv.IntSize/8)
	case *int64:
		return int64Descriptor
	case *float64:
		return plainDescriptor(marshal.Float, 8)
	case *bool:
		return plainDescriptor(marshal.Bool, 1)
	case *time.Time:
		return timeDescriptor
	}
	return describeType(reflect.TypeOf(p).Elem())
}

func describeType(t reflect.Type) descriptor {
	format := marshal.FormatOf(t)
	if format < marshal.String {
		return descriptor(format)
	}
	return plainDescriptor(format, t.Size())
}
