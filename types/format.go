package types

import (
	"strconv"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// append appends the encoding of v to dst. For a verbatim format it ignores dst and returns v's own bytes.
func (c *codec[T]) append(dst []byte, v T) ([]byte, error) {
	switch c.format {
	case formatString:
		s := as[string](v)
		return unsafe.Slice(unsafe.StringData(s), len(s)), nil
	case formatBytes:
		return as[[]byte](v), nil
	case formatBool:
		if as[bool](v) {
			return append(dst, '1'), nil
		}
		return append(dst, '0'), nil
	case formatInt:
		return strconv.AppendInt(dst, widen(v, c.bits), 10), nil
	case formatUint:
		return strconv.AppendUint(dst, uint64(widen(v, c.bits))&(^uint64(0)>>(64-c.bits)), 10), nil
	case formatFloat:
		return strconv.AppendFloat(dst, widenFloat(v, c.bits), 'g', -1, int(c.bits)), nil
	}
	return c.appendMarshaled(dst, v)
}

// appendMarshaled appends the encoding of v for the formats that use a custom codec, a marshaling method or
// MessagePack.
func (c *codec[T]) appendMarshaled(dst []byte, v T) (b []byte, err error) {
	switch c.format {
	case formatCustom:
		b, err = c.appendCustom(dst, v)
	case formatBinary:
		escaping := v // so that the other formats do not allocate
		b, err = msgpack.AppendBinary(dst, &escaping)
	case formatTime:
		b, err = as[time.Time](v).AppendBinary(dst)
	default:
		b, err = msgpack.AppendValue(dst, v)
	}
	switch err {
	case nil:
		return b, nil
	case msgpack.ErrTooLong:
		return dst, store.ErrTooLong
	}
	return dst, c.encodeError(err)
}

func (c *codec[T]) appendCustom(dst []byte, v T) (b []byte, err error) {
	defer msgpack.Recover(&err)
	return c.user.Append(dst, v)
}

// decode decodes a value from b. The result does not alias b, unless a user-defined unmarshal method retains b.
func (c *codec[T]) decode(b []byte) (T, error) {
	switch c.format {
	case formatString:
		return as[T](string(b)), nil
	case formatBytes:
		return as[T](append([]byte{}, b...)), nil
	case formatCustom, formatBinary, formatMsgpack:
		return c.decodeMarshaled(b)
	}
	return c.scalar(b)
}

// decodeMarshaled decodes a value with a custom codec, an unmarshaling method or MessagePack. No lock may be held.
func (c *codec[T]) decodeMarshaled(b []byte) (v T, err error) {
	switch c.format {
	case formatCustom:
		v, err = c.decodeCustom(b)
	case formatBinary:
		v, err = decodeBinary[T](b)
	default:
		v, err = msgpack.Value[T](b)
	}
	if err != nil {
		var zero T
		return zero, c.decodeError(err)
	}
	return v, nil
}

// decodeBinary decodes b with UnmarshalBinary. It is a separate function because its value escapes to the heap.
func decodeBinary[T any](b []byte) (v T, err error) {
	err = msgpack.DecodeBinary(b, &v)
	return v, err
}

func (c *codec[T]) decodeCustom(b []byte) (v T, err error) {
	defer msgpack.Recover(&err)
	return c.user.Decode(b)
}

// scalar decodes a number, a bool or a time.
func (c *codec[T]) scalar(b []byte) (v T, err error) {
	text := unsafe.String(unsafe.SliceData(b), len(b))
	var n int64
	var u uint64
	var f float64
	switch bits := int(c.bits); c.format {
	case formatInt:
		if n, ok := engine.ParseShortInt(b); ok && n>>(bits-1) == n>>63 {
			return narrow[T](n, c.bits), nil
		}
		n, err = strconv.ParseInt(text, 10, bits)
		v = narrow[T](n, c.bits)
	case formatUint:
		u, err = strconv.ParseUint(text, 10, bits)
		v = narrow[T](int64(u), c.bits)
	case formatBool:
		var is bool
		is, err = strconv.ParseBool(text)
		v = as[T](is)
	case formatTime:
		var t time.Time
		err = t.UnmarshalBinary(b)
		v = as[T](t.UTC())
	default:
		if f, err = strconv.ParseFloat(text, bits); bits == 32 {
			v = as[T](float32(f))
		} else {
			v = as[T](f)
		}
	}
	if err != nil {
		var zero T
		return zero, c.decodeError(nil) // the cause would reveal the stored bytes
	}
	return v, nil
}

// as reinterprets v as a value of type To, which must have the same memory layout.
func as[To, From any](v From) To { return *(*To)(unsafe.Pointer(&v)) }

func widen[T any](v T, bits uint8) int64 {
	switch bits {
	case 8:
		return int64(as[int8](v))
	case 16:
		return int64(as[int16](v))
	case 32:
		return int64(as[int32](v))
	}
	return as[int64](v)
}

func narrow[T any](n int64, bits uint8) T {
	switch bits {
	case 8:
		return as[T](int8(n))
	case 16:
		return as[T](int16(n))
	case 32:
		return as[T](int32(n))
	}
	return as[T](n)
}

func widenFloat[T any](v T, bits uint8) float64 {
	if bits == 32 {
		return float64(as[float32](v))
	}
	return as[float64](v)
}
