package types

import (
	"encoding"
	"math/bits"
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// A Codec encodes and decodes values of type T. Its methods must be safe for concurrent use. They are called on
// copies of the stored bytes, without any lock held, so they may use the store.
type Codec[T any] interface {
	// Append appends the encoding of v to dst and returns the extended slice.
	Append(dst []byte, v T) ([]byte, error)
	// Decode decodes a value from b. It must not retain b.
	Decode(b []byte) (T, error)
}

// A codec encodes and decodes the values of one call, in a built-in format or with a custom Codec.
type codec[T any] struct {
	user Codec[T] // set if the format is formatCustom
	key  string   // for error messages
	format
	bits uint8 // the width of a numeric type
}

// A format identifies the encoding of a type's values.
type format uint8

const (
	_             format = iota // the unused second codec of a handle
	formatCustom                // a custom Codec
	formatBinary                // encoding.BinaryMarshaler
	formatMsgpack               // MessagePack
	formatText                  // that of Text; only for the fields of a stream entry

	// The following formats run no user code, so they may be decoded under a lock.

	formatString // strings and byte slices are stored verbatim
	formatBytes
	formatBool // "1" or "0"
	formatInt
	formatUint
	formatFloat
	formatTime // time.Time
)

// decodesUnderLock reports whether values of the format may be decoded while a lock is held.
func (f format) decodesUnderLock() bool { return f >= formatString }

// isVerbatim reports whether a value's own bytes are its encoding, so that append needs no buffer.
func (f format) isVerbatim() bool { return f == formatString || f == formatBytes }

// A handle describes each codec in 8 bits: the format in the low bits and, from widthShift up, the logarithm of a
// number's width.
const widthShift = 4

func (f format) withWidth(size int) uint64 {
	return uint64(f) | uint64(bits.Len8(uint8(size)))<<widthShift
}

// format returns the encoding format of the handle's values, or of the field names if the handle is for a hash.
func (h *handle) format() format { return format(h.size >> codecShift & (1<<widthShift - 1)) }

// codecAt initializes c as one of the handle's two codecs, and returns c. Codec 0 encodes the values of most types
// and the field names of a hash; codec 1 encodes the values of a hash.
func codecAt[T any](h *handle, i int, c *codec[T]) *codec[T] {
	form := h.size >> (codecShift + 8*i)
	c.key, c.format, c.bits = h.Key(), format(form&(1<<widthShift-1)), uint8(1<<(form>>widthShift&7)>>1)
	if c.format == formatCustom {
		c.user = h.customCodecs()[i].(Codec[T])
	}
	return c
}

// codecBits returns the format and number width of T's built-in codec, packed into 8 bits for storage in a handle.
// Strings, bytes, numbers and bools use Redis's text forms, types with encoding.BinaryMarshaler use that, and all
// others use MessagePack.
func codecBits[T any]() uint64 {
	if _, is := any((*T)(nil)).(*string); is {
		return uint64(formatString)
	}
	return codecBitsSlow[T]()
}

func codecBitsSlow[T any]() uint64 {
	switch any((*T)(nil)).(type) { // the common types avoid reflection
	case *[]byte:
		return uint64(formatBytes)
	case *int:
		return formatInt.withWidth(strconv.IntSize)
	case *int64:
		return formatInt.withWidth(64)
	case *float64:
		return formatFloat.withWidth(64)
	case *bool:
		return uint64(formatBool)
	case *time.Time:
		return uint64(formatTime)
	}
	return codecBitsOfType(reflect.TypeFor[T]())
}

func codecBitsOfType(t reflect.Type) uint64 {
	if t.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) && reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]()) {
		return uint64(formatBinary)
	}
	return codecBitsOfKind(t)
}

// formatOfKind returns the format of t if its methods are ignored.
func formatOfKind(t reflect.Type) format { return format(codecBitsOfKind(t) & (1<<widthShift - 1)) }

func codecBitsOfKind(t reflect.Type) uint64 {
	switch k := t.Kind(); {
	case k == reflect.String:
		return uint64(formatString)
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return uint64(formatBytes)
	case k == reflect.Bool:
		return uint64(formatBool)
	case reflect.Int <= k && k <= reflect.Int64:
		return formatInt.withWidth(t.Bits())
	case reflect.Uint <= k && k <= reflect.Uint64:
		return formatUint.withWidth(t.Bits())
	case k == reflect.Float32 || k == reflect.Float64:
		return formatFloat.withWidth(t.Bits())
	}
	return uint64(formatMsgpack)
}

// codecOf returns the built-in codec for T. key is used only in the codec's error messages.
func codecOf[T any](key string) (c codec[T]) {
	h := handle{size: codecBits[T]() << codecShift}
	codecAt(&h, 0, &c)
	c.key = key
	return c
}

// codecOr returns a codec that uses custom, or the built-in one if custom is nil. Its errors name no key.
func codecOr[T any](custom Codec[T]) codec[T] {
	if custom == nil {
		return codecOf[T]("")
	}
	return codec[T]{user: custom, format: formatCustom}
}

// A customTarget is the target of a handle with custom codecs. The handle points to the embedded Target, so that
// other handles need no field for codecs.
type customTarget struct {
	command.Target
	codecs codecs
}

// codecs holds a handle's custom codecs. Each element is a Codec, or nil for the built-in one.
type codecs [2]any

// withCodecs returns a copy of the handle that carries the custom codecs c.
func (h handle) withCodecs(c *codecs) handle {
	h.tgt = &(&customTarget{*h.tgt, *c}).Target
	return h
}

// customCodecs returns the handle's custom codecs, or nil if it has none.
func (h *handle) customCodecs() *codecs {
	const one, two = uint64(formatCustom), uint64(formatCustom) << 8
	if f := h.size >> codecShift; f&0xf != one && f&0xf00 != two {
		return nil
	}
	return &(*customTarget)(unsafe.Pointer(h.tgt)).codecs
}

// openCodec returns a handle that uses the codec c, or the built-in codec if c is nil.
func openCodec[T any](db store.DB, key string, c Codec[T]) handle {
	if c == nil {
		return open(db, key, codecBits[T]())
	}
	return open(db, key, uint64(formatCustom)).withCodecs(&codecs{c})
}
