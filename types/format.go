package types

import (
	"encoding"
	"reflect"
	"strconv"
	"time"
	"unsafe"
)

// A format identifies the encoding of a type's values.
type format uint8

const (
	_             format = iota // the unused second codec of a handle
	formatCustom                // a custom Codec
	formatBinary                // encoding.BinaryMarshaler
	formatMsgpack               // MessagePack
	formatText                  // that of Text; only for the fields of a stream entry

	// The following formats are plain.

	formatString // strings and byte slices are stored verbatim
	formatBytes
	formatBool // "1" or "0"
	formatInt
	formatUint
	formatFloat
	formatTime // time.Time
)

// A descriptor has the format of a Go type in its low four bits. For a plain format, the next six bits are the type's
// size in bytes.
//
// All handles have the same underlying type, so a caller can convert a String[int64] to a String[int32]. Code that
// takes a descriptor from a handle must therefore compare the sizes before it uses an unsafe.Pointer.
type descriptor uint16

const descriptorBits = 10

const (
	customDescriptor = descriptor(formatCustom)
	stringDescriptor = descriptor(formatString) | descriptor(unsafe.Sizeof(""))<<4
	bytesDescriptor  = descriptor(formatBytes) | descriptor(unsafe.Sizeof([]byte{}))<<4
	timeDescriptor   = descriptor(formatTime) | descriptor(unsafe.Sizeof(time.Time{}))<<4
)

func (f format) withSize(size uintptr) descriptor { return descriptor(f) | descriptor(size<<4) }

func (d descriptor) format() format { return format(d & 0xf) }

func (d descriptor) size() uintptr { return uintptr(d >> 4) }

// width returns the size of a number or bool in bits.
func (d descriptor) width() int { return 8 * int(d.size()) }

// isPlain reports whether d determines the type's memory layout. Such values can be converted without knowing their
// type, and run no user code, so they may be decoded under a lock.
func (d descriptor) isPlain() bool { return d.format() >= formatString }

// isVerbatim reports whether a value's own bytes are its encoding.
func (d descriptor) isVerbatim() bool { return d.format() == formatString || d.format() == formatBytes }

// isScalar reports whether the values are numbers, bools or times.
func (d descriptor) isScalar() bool { return d.format() >= formatBool }

// isString reports whether a T with the descriptor d can be accessed as a string.
func isString[T any](d descriptor) bool {
	var v T
	return d == stringDescriptor && unsafe.Sizeof(v) == unsafe.Sizeof("")
}

// describe returns the descriptor of T's built-in encoding. Strings, bytes, numbers and bools use Redis's text forms,
// types with encoding.BinaryMarshaler use that, and all others use MessagePack.
func describe[T any]() descriptor {
	if _, ok := any((*T)(nil)).(*string); ok {
		return stringDescriptor
	}
	return describeElem((*T)(nil))
}

// describeElem returns the descriptor of the type that p points to.
func describeElem(p any) descriptor {
	switch p.(type) { // the common types avoid reflection
	case *[]byte:
		return bytesDescriptor
	case *int:
		return formatInt.withSize(strconv.IntSize / 8)
	case *int64:
		return formatInt.withSize(8)
	case *float64:
		return formatFloat.withSize(8)
	case *bool:
		return formatBool.withSize(1)
	case *time.Time:
		return timeDescriptor
	}
	return describeType(reflect.TypeOf(p).Elem())
}

func describeType(t reflect.Type) descriptor {
	if t.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) &&
		reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]()) {
		if t == reflect.TypeFor[time.Time]() {
			return timeDescriptor
		}
		return descriptor(formatBinary)
	}
	return describeKind(t)
}

// describeKind returns the descriptor of t if its methods are ignored.
func describeKind(t reflect.Type) descriptor {
	switch k := t.Kind(); {
	case k == reflect.String:
		return stringDescriptor
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return bytesDescriptor
	case k == reflect.Bool:
		return formatBool.withSize(1)
	case reflect.Int <= k && k <= reflect.Int64:
		return formatInt.withSize(t.Size())
	case reflect.Uint <= k && k <= reflect.Uint64:
		return formatUint.withSize(t.Size())
	case k == reflect.Float32 || k == reflect.Float64:
		return formatFloat.withSize(t.Size())
	}
	return descriptor(formatMsgpack)
}
