package marshal

import (
	"strconv"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
)

// This file converts values of the plain formats. In each function, p must point to a variable that has the given format
// and size in bytes. The variable does not escape to the heap, as it would with an interface or reflection.

// AppendPlain appends the encoding of *p to dst.
func AppendPlain(f Format, size uintptr, dst []byte, p unsafe.Pointer) ([]byte, error) {
	switch f {
	case String:
		return append(dst, *(*string)(p)...), nil
	case Bytes:
		return append(dst, *(*[]byte)(p)...), nil
	case Bool:
		if *(*bool)(p) {
			return append(dst, '1'), nil
		}
		return append(dst, '0'), nil
	case Int:
		return strconv.AppendInt(dst, LoadInt(size, p), 10), nil
	case Uint:
		mask := ^uint64(0) >> (64 - 8*size) // undoes the sign extension
		return strconv.AppendUint(dst, uint64(LoadInt(size, p))&mask, 10), nil
	case Float:
		if size == 4 {
			return strconv.AppendFloat(dst, float64(*(*float32)(p)), 'g', -1, 32), nil
		}
		return strconv.AppendFloat(dst, *(*float64)(p), 'g', -1, 64), nil
	}
	return (*time.Time)(p).AppendBinary(dst)
}

// DecodePlain decodes b into *p, and does not retain b. If b is invalid, it leaves *p unchanged and returns false. It
// gives no cause, because that would reveal the stored bytes.
func DecodePlain(f Format, size uintptr, b []byte, p unsafe.Pointer) bool {
	text := unsafe.String(unsafe.SliceData(b), len(b))
	bits := 8 * int(size)
	switch f {
	case String:
		*(*string)(p) = string(b)
	case Bytes:
		clone := make([]byte, len(b)) // this is faster than bytes.Clone, and never nil
		copy(clone, b)
		*(*[]byte)(p) = clone
	case Bool:
		v, err := strconv.ParseBool(text)
		if err != nil {
			return false
		}
		*(*bool)(p) = v
	case Int:
		if DecodeShortInt(size, b, p) {
			return true
		}
		n, err := strconv.ParseInt(text, 10, bits)
		if err != nil {
			return false
		}
		storeInt(size, n, p)
	case Uint:
		if len(b) > 0 && b[0] != '-' && DecodeShortInt(size, b, p) {
			return true
		}
		n, err := strconv.ParseUint(text, 10, bits)
		if err != nil {
			return false
		}
		storeInt(size, int64(n), p)
	case Float:
		x, err := strconv.ParseFloat(text, bits)
		if err != nil {
			return false
		}
		if size == 4 {
			*(*float32)(p) = float32(x)
		} else {
			*(*float64)(p) = x
		}
	case Time:
		var t time.Time
		if t.UnmarshalBinary(b) != nil {
			return false
		}
		*(*time.Time)(p) = t.UTC()
	}
	return true
}

// DecodeShortInt is a fast path of DecodePlain for the usual text of a signed integer. b may be changing concurrently.
func DecodeShortInt(size uintptr, b []byte, p unsafe.Pointer) bool {
	n, ok := short.ParseInt(b)
	if !ok || n>>(8*size-1) != n>>63 {
		return false
	}
	storeInt(size, n, p)
	return true
}

// LoadInt returns the integer at p.
func LoadInt(size uintptr, p unsafe.Pointer) int64 {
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

func storeInt(size uintptr, n int64, p unsafe.Pointer) {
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
