package types

import (
	"encoding"
	"reflect"
	"strconv"
	"time"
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

// A descriptor has the format of a Go type in its low four bits, and the size of a number in its high four bits.
type descriptor uint8

const customDescriptor = descriptor(formatCustom)

func (f format) withSize(size uintptr) descriptor { return descriptor(f) | descriptor(size<<4) }

func (d descriptor) format() format { return format(d & 0xf) }

// width returns the size of a number or bool in bits.
func (d descriptor) width() int { return 8 * int(d>>4) }

// isPlain reports whether d determines the type's memory layout. Such values can be converted without knowing their
// type, and run no user code, so they may be decoded under a lock.
func (d descriptor) isPlain() bool { return d.format() >= formatString }

// isVerbatim reports whether a value's own bytes are its encoding.
func (d descriptor) isVerbatim() bool { return d.format() == formatString || d.format() == formatBytes }

// isScalar reports whether the values are numbers, bools or times.
func (d descriptor) isScalar() bool { return d.format() >= formatBool }

// describe returns the descriptor of T's built-in encoding. Strings, bytes, numbers and bools use Redis's text forms,
// types with encoding.BinaryMarshaler use that, and all others use MessagePack.
func describe[T any]() descriptor {
	if _, ok := any((*T)(nil)).(*string); ok {
		return descriptor(formatString)
	}
	return describeElem((*T)(nil))
}

// describeElem returns the descriptor of the type that p points to.
func describeElem(p any) descriptor {
	switch p.(type) { // the common types avoid reflection
	case *[]byte:
		return descriptor(formatBytes)
	case *int:
		return formatInt.withSize(strconv.IntSize / 8)
	case *int64:
		return formatInt.withSize(8)
	case *float64:
		return formatFloat.withSize(8)
	case *bool:
		return formatBool.withSize(1)
	case *time.Time:
		return descriptor(formatTime)
	}
	return describeType(reflect.TypeOf(p).Elem())
}

func describeType(t reflect.Type) descriptor {
	if t.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) &&
		reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]()) {
		if t == reflect.TypeFor[time.Time]() {
			return descriptor(formatTime)
		}
		return descriptor(formatBinary)
	}
	return describeKind(t)
}

// describeKind returns the descriptor of t if its methods are ignored.
func describeKind(t reflect.Type) descriptor {
	switch k := t.Kind(); {
	case k == reflect.String:
		return descriptor(formatString)
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return descriptor(formatBytes)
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
