package tuple

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"
	"slices"
	"time"
	"unsafe"
)

// ErrNaN is returned for a value that contains a NaN, which has no place in the order.
var ErrNaN = errors.New("NaN has no order")

// A string ends with terminator. Within it, the two lowest bytes are replaced by escape and the byte plus 1.
const (
	terminator = 0
	escape     = 1
)

// zeroTag is the encoding of 0. The first byte of another integer differs from it by the integer's length, so that
// integers are ordered by sign and length first.
const zeroTag = 0x80

const signBit = 1 << 63

// Append appends the encoding of the value at p, which must have the codec's type. Unlike an interface, the pointer
// does not move the value to the heap.
func (c *Codec) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	for _, f := range c.fields {
		at := unsafe.Add(p, f.offset)
		switch f.kind {
		case kindString:
			dst = appendString(dst, *(*string)(at))
		case kindBytes:
			b := *(*[]byte)(at)
			dst = appendString(dst, unsafe.String(unsafe.SliceData(b), len(b)))
		case kindInt:
			dst = AppendInt(dst, loadInt(at, f.size))
		case kindUint:
			mask := ^uint64(0) >> (64 - 8*f.size) // undoes the sign extension
			dst = appendUint(dst, uint64(loadInt(at, f.size))&mask)
		case kindFloat:
			x := loadFloat(at, f.size)
			if math.IsNaN(x) {
				return dst, ErrNaN
			}
			dst = appendFloat(dst, x)
		case kindBool:
			dst = append(dst, *(*byte)(at))
		case kindTime:
			dst = appendTime(dst, (*time.Time)(at))
		case kindArray:
			dst = append(dst, unsafe.Slice((*byte)(at), f.size)...)
		}
	}
	return dst, nil
}

func appendString(dst []byte, s string) []byte {
	start := 0
	for i := range len(s) {
		if s[i] <= escape {
			if i-start+2 > cap(dst)-len(dst) {
				dst = slices.Grow(dst, 2*(len(s)-start)+1) // once, because a long key is refused only afterward
			}
			dst = append(dst, s[start:i]...)
			dst = append(dst, escape, s[i]+1)
			start = i + 1
		}
	}
	dst = append(dst, s[start:]...)
	return append(dst, terminator)
}

// AppendInt appends the encoding of n.
func AppendInt(dst []byte, n int64) []byte {
	if n >= 0 {
		return appendUint(dst, uint64(n))
	}
	length := byteLen(uint64(^n))
	dst = append(dst, byte(zeroTag-1-length))
	return appendLowBytes(dst, uint64(n), length)
}

func appendUint(dst []byte, n uint64) []byte {
	length := byteLen(n)
	dst = append(dst, byte(zeroTag+length))
	return appendLowBytes(dst, n, length)
}

func appendTime(dst []byte, t *time.Time) []byte {
	return binary.BigEndian.AppendUint32(AppendInt(dst, t.Unix()), uint32(t.Nanosecond()))
}

func byteLen(n uint64) int { return (bits.Len64(n) + 7) / 8 }

func appendLowBytes(dst []byte, n uint64, length int) []byte {
	var all [8]byte
	binary.BigEndian.PutUint64(all[:], n)
	return append(dst, all[8-length:]...)
}

func appendFloat(dst []byte, x float64) []byte {
	b := math.Float64bits(x)
	switch {
	case x == 0: // also negative zero
		b = signBit
	case x > 0:
		b |= signBit
	default: // a greater magnitude must come first
		b = ^b
	}
	return binary.BigEndian.AppendUint64(dst, b)
}

func loadInt(p unsafe.Pointer, size uintptr) int64 {
	switch size {
	case 8:
		return *(*int64)(p)
	case 4:
		return int64(*(*int32)(p))
	case 2:
		return int64(*(*int16)(p))
	}
	return int64(*(*int8)(p))
}

func loadFloat(p unsafe.Pointer, size uintptr) float64 {
	if size == 4 {
		return float64(*(*float32)(p))
	}
	return *(*float64)(p)
}
