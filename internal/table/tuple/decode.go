package tuple

import (
	"bytes"
	"encoding/binary"
	"math"
	"time"
	"unsafe"
)

// Decode decodes b into the variable at p, which must have the codec's type, and does not retain b. It reports false
// if b is not an encoding of one such value. Times are decoded in UTC.
func (c *Codec) Decode(b []byte, p unsafe.Pointer) (ok bool) {
	for _, f := range c.fields {
		if b, ok = f.decode(b, unsafe.Add(p, f.offset)); !ok {
			return false
		}
	}
	return len(b) == 0
}

// DecodeShared is like Decode, but if the type is a string, the result may be a substring of text.
func (c *Codec) DecodeShared(text string, p unsafe.Pointer) (ok bool) {
	b := unsafe.Slice(unsafe.StringData(text), len(text))
	end := len(b) - 1
	if f := &c.fields[0]; len(c.fields) == 1 && f.kind == kindString && plainLen(b) == end && b[end] == terminator {
		*(*string)(unsafe.Add(p, f.offset)) = text[:end]
		return true
	}
	return c.Decode(b, p)
}

// decode decodes the field at the start of b into the variable at p.
func (f field) decode(b []byte, p unsafe.Pointer) (rest []byte, ok bool) {
	switch f.kind {
	case kindString:
		if end := plainLen(b); end < len(b) && b[end] == terminator { // the usual case, in which nothing is escaped
			*(*string)(p) = string(b[:end])
			return b[end+1:], true
		}
		var text []byte
		text, rest, ok = cutString(b)
		*(*string)(p) = unsafe.String(unsafe.SliceData(text), len(text))
		return rest, ok
	case kindBytes:
		*(*[]byte)(p), rest, ok = cutString(b)
		return rest, ok
	case kindInt:
		n, rest, ok := CutInt(b)
		storeInt(p, f.size, n)
		return rest, ok && loadInt(p, f.size) == n
	case kindUint:
		n, negative, rest, ok := cutInteger(b)
		storeInt(p, f.size, int64(n))
		return rest, ok && !negative && byteLen(n) <= int(f.size)
	case kindFloat:
		return decodeFloat(b, p, f.size)
	case kindBool:
		if len(b) == 0 || b[0] > 1 {
			return nil, false
		}
		*(*bool)(p) = b[0] == 1
		return b[1:], true
	case kindTime:
		return decodeTime(b, (*time.Time)(p))
	}
	if len(b) < int(f.size) {
		return nil, false
	}
	copy(unsafe.Slice((*byte)(p), f.size), b)
	return b[f.size:], true
}

// plainLen returns the number of bytes at the start of b that are neither a terminator nor an escape.
func plainLen(b []byte) int {
	for i, c := range b {
		if c <= escape {
			return i
		}
	}
	return len(b)
}

// cutString returns a copy of the string at the start of b, and the bytes after it.
func cutString(b []byte) (text, rest []byte, ok bool) {
	end := bytes.IndexByte(b, terminator)
	if end < 0 {
		return nil, nil, false
	}
	escaped := b[:end]
	text = make([]byte, 0, end)
	for {
		i := bytes.IndexByte(escaped, escape)
		if i < 0 {
			return append(text, escaped...), b[end+1:], true
		}
		if i+1 == len(escaped) || escaped[i+1] > escape+1 {
			return nil, nil, false
		}
		text = append(text, escaped[:i]...)
		text = append(text, escaped[i+1]-1)
		escaped = escaped[i+2:]
	}
}

// CutInt returns the integer at the start of b, and the bytes after it. ok is false if there is none that fits an
// int64.
func CutInt(b []byte) (n int64, rest []byte, ok bool) {
	bits, negative, rest, ok := cutInteger(b)
	n = int64(bits)
	return n, rest, ok && negative == (n < 0)
}

// cutInteger returns the low 64 bits and the sign of the integer at the start of b, and the bytes after it.
func cutInteger(b []byte) (bits uint64, negative bool, rest []byte, ok bool) {
	if len(b) == 0 {
		return 0, false, nil, false
	}
	length := int(b[0]) - zeroTag
	negative = length < 0
	if negative {
		length = -length - 1
		bits = math.MaxUint64
	}
	if length > 8 || length >= len(b) {
		return 0, false, nil, false
	}
	for _, digit := range b[1 : 1+length] {
		bits = bits<<8 | uint64(digit)
	}

	// Only the shortest encoding is in its place in the order.
	magnitude := bits
	if negative {
		magnitude = ^bits
	}
	return bits, negative, b[1+length:], byteLen(magnitude) == length
}

func decodeFloat(b []byte, p unsafe.Pointer, size uintptr) (rest []byte, ok bool) {
	if len(b) < 8 {
		return nil, false
	}
	bits := binary.BigEndian.Uint64(b)
	if bits&signBit != 0 {
		bits &^= signBit
	} else {
		bits = ^bits
	}
	x := math.Float64frombits(bits)
	if size == 4 {
		*(*float32)(p) = float32(x)
	} else {
		*(*float64)(p) = x
	}

	// The comparison also rejects NaN.
	isNegativeZero := bits == signBit
	return b[8:], loadFloat(p, size) == x && !isNegativeZero
}

func decodeTime(b []byte, t *time.Time) (rest []byte, ok bool) {
	seconds, rest, ok := CutInt(b)
	if !ok || len(rest) < 4 {
		return nil, false
	}
	nanoseconds := binary.BigEndian.Uint32(rest)
	*t = time.Unix(seconds, int64(nanoseconds)).UTC()
	return rest[4:], nanoseconds < 1e9
}

func storeInt(p unsafe.Pointer, size uintptr, n int64) {
	switch size {
	case 8:
		*(*int64)(p) = n
	case 4:
		*(*int32)(p) = int32(n)
	case 2:
		*(*int16)(p) = int16(n)
	default:
		*(*int8)(p) = int8(n)
	}
}
