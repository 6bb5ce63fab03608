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

// Codec turns values of type T into bytes and back. Both methods may be called
// from many goroutines; they run outside every lock, on copies, and may use
// the store.
type Codec[T any] interface {
	// Append adds v's bytes to dst.
	Append(dst []byte, v T) ([]byte, error)
	// Decode reads a value. It must not keep b.
	Decode(b []byte) (T, error)
}

// codec is a Codec as calls use it.
type codec[T any] struct {
	user Codec[T] // what the caller gave, where the format is given
	key  string   // for errors
	format
	bits uint8 // of a number
}

// format says how values of a type are stored.
type format uint8

const (
	_             format = iota // what a handle has for a second codec that it does not need
	formatCustom                // as the caller's codec does
	formatBinary                // as encoding.BinaryMarshaler does
	formatMsgpack               // as msgpack

	// The formats from here on are read under a lock: no code of users runs.

	formatString // a string or bytes: themselves
	formatBytes
	formatBool // 1 or 0
	formatInt
	formatUint
	formatFloat
	formatTime // a time
)

// decodesUnderLock reports whether decode may run under a lock.
func (f format) decodesUnderLock() bool { return f >= formatString }

// isVerbatim reports whether append returns the value's own bytes and needs no dst.
func (f format) isVerbatim() bool { return f == formatString || f == formatBytes }

// A handle has the form of a codec in 8 bits: the format, and above it the width of a number.
const widthShift = 4

func (f format) withWidth(size int) uint64 {
	return uint64(f) | uint64(bits.Len8(uint8(size)))<<widthShift
}

// format is that of the handle's first codec.
func (h *handle) format() format { return format(h.size >> codecShift & (1<<widthShift - 1)) }

// codecAt fills in the first or second codec of a handle.
func codecAt[T any](h *handle, i int, c *codec[T]) *codec[T] {
	form := h.size >> (codecShift + 8*i)
	c.key, c.format, c.bits = h.Key(), format(form&(1<<widthShift-1)), uint8(1<<(form>>widthShift&7)>>1)
	if c.format == formatCustom {
		c.user = h.customCodecs()[i].(Codec[T])
	}
	return c
}

// codecBits picks the codec of a type: strings, bytes, numbers and truth values as Redis stores
// them, encoding.BinaryMarshaler where the type has it, msgpack for the rest.
func codecBits[T any]() uint64 {
	if _, is := any((*T)(nil)).(*string); is {
		return uint64(formatString)
	}
	return codecBitsSlow[T]()
}

func codecBitsSlow[T any]() uint64 {
	switch any((*T)(nil)).(type) { // the plain types pay for no reflection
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

// codecOf is the codec of a type for the values of a key.
func codecOf[T any](key string) (c codec[T]) {
	h := handle{size: codecBits[T]() << codecShift}
	codecAt(&h, 0, &c)
	c.key = key
	return c
}

// customTarget is where a handle with codecs of the caller's works: behind the same pointer, so
// that others need no room for them.
type customTarget struct {
	command.Target
	codecs codecs
}

// codecs are the caller's, each a Codec, nil for a built-in one.
type codecs [2]any

// withCodecs is the handle with codecs of the caller's.
func (h handle) withCodecs(c *codecs) handle {
	h.tgt = &(&customTarget{*h.tgt, *c}).Target
	return h
}

// customCodecs are the codecs that the caller gave, nil if there are none.
func (h *handle) customCodecs() *codecs {
	const one, two = uint64(formatCustom), uint64(formatCustom) << 8
	if f := h.size >> codecShift; f&0xf != one && f&0xf00 != two {
		return nil
	}
	return &(*customTarget)(unsafe.Pointer(h.tgt)).codecs
}

// openCodec is open with a codec of the caller's, or the built-in one for nil.
func openCodec[T any](db store.DB, key string, c Codec[T]) handle {
	if c == nil {
		return open(db, key, codecBits[T]())
	}
	return open(db, key, uint64(formatCustom)).withCodecs(&codecs{c})
}
