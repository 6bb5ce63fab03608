package types

import (
	"encoding/binary"
	"strconv"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
)

// This file converts values of the plain formats. In each function, p must point to a variable of a type that d
// describes. The variable does not escape to the heap, as it would with an interface or reflection.

// maxScalarSize is enough bytes for any number, bool or time that appendPlain encodes.
const maxScalarSize = 32

// appendPlain appends the encoding of *p to dst. For a verbatim format it ignores dst and returns the value's own
// bytes.
func appendPlain(d descriptor, dst []byte, p unsafe.Pointer) ([]byte, error) {
	switch d.format() {
	case marshal.String, marshal.Bytes:
		return verbatim(d, p), nil
	case marshal.Bool:
		if *(*bool)(p) {
			return append(dst, '1'), nil
		}
		return append(dst, '0'), nil
	case marshal.Int:
		return strconv.AppendInt(dst, loadInt(d, p), 10), nil
	case marshal.Uint:
		mask := ^uint64(0) >> (64 - d.width()) // undoes the sign extension
		return strconv.AppendUint(dst, uint64(loadInt(d, p))&mask, 10), nil
	case marshal.Float:
		if d.width() == 32 {
			return strconv.AppendFloat(dst, float64(*(*float32)(p)), 'g', -1, 32), nil
		}
		return strconv.AppendFloat(dst, *(*float64)(p), 'g', -1, 64), nil
	}
	return (*time.Time)(p).AppendBinary(dst)
}

// verbatim returns the bytes of the string or byte slice *p, without copying them.
func verbatim(d descriptor, p unsafe.Pointer) []byte {
	if d.format() == marshal.String {
		return unsafeBytes(*(*string)(p))
	}
	return *(*[]byte)(p)
}

// decodePlain decodes b into *ptr and does not retain b. If b is invalid, it leaves *ptr unchanged and returns false.
// It gives no cause, because that would reveal the stored bytes. A member is invalid unless it is a spelling of its
// value, because "007" could not be found as 7.
func decodePlain(desc descriptor, b []byte, ptr unsafe.Pointer) bool {
	switch desc.format() {
	case marshal.String:
		*(*string)(ptr) = string(b)
	case marshal.Bytes:
		*(*[]byte)(ptr) = cloneBytes(b)
	case marshal.Bool:
		v, err := strconv.ParseBool(unsafeString(b))
		if err != nil || (desc.isMember() && b[0] > '1') {
			return false
		}
		*(*bool)(ptr) = v
	case marshal.Int:
		n, ok := engine.ParseShortInt(b)
		if !ok {
			var err error
			n, err = strconv.ParseInt(unsafeString(b), 10, 64)
			if err != nil || (desc.isMember() && hasNeedlessPrefix(b)) {
				return false
			}
		}
		if !fitsInt(desc, n) {
			return false
		}
		storeInt(desc, n, ptr)
	case marshal.Uint:
		if n, ok := engine.ParseShortInt(b); ok && n >= 0 && uint64(n)>>(desc.width()-1) <= 1 {
			storeInt(desc, n, ptr)
			break
		}
		n, err := strconv.ParseUint(unsafeString(b), 10, desc.width())
		if err != nil || (desc.isMember() && b[0] == '0' && len(b) > 1) {
			return false
		}
		storeInt(desc, int64(n), ptr)
	case marshal.Float:
		x, err := strconv.ParseFloat(unsafeString(b), desc.width())
		if err != nil || (desc.isMember() && !isSpellingOf(desc, x, b)) {
			return false
		}
		if desc.width() == 32 {
			*(*float32)(ptr) = float32(x)
		} else {
			*(*float64)(ptr) = x
		}
	case marshal.Time:
		var t time.Time
		if t.UnmarshalBinary(b) != nil {
			return false
		}
		if !desc.isMember() {
			t = t.UTC()
		} else if b[0] == 2 && int8(b[len(b)-1]) < 0 {
			// UnmarshalBinary takes the seconds of a negative offset, as in local mean time, to be unsigned.
			minutes := int16(binary.BigEndian.Uint16(b[len(b)-3:]))
			t = t.In(time.FixedZone("", 60*int(minutes)+int(int8(b[len(b)-1]))))
		}
		*(*time.Time)(ptr) = t
	}
	return true
}

// isSpellingOf reports whether a look-up of the float x finds the member b.
func isSpellingOf(desc descriptor, x float64, b []byte) bool {
	own := strconv.AppendFloat(make([]byte, 0, maxScalarSize), x, 'g', -1, desc.width())
	return string(own) == string(b) || containsBytes(floatSpellings(own, desc.width()), b)
}

// hasNeedlessPrefix reports whether the valid integer b begins with a plus sign or a leading zero, or is "-0".
func hasNeedlessPrefix(b []byte) bool {
	return b[0] == '+' || (len(b) > 1 && (b[0] == '0' || string(b[:2]) == "-0"))
}

// fitsInt reports whether n is in the range of a signed integer of d's width.
func fitsInt(d descriptor, n int64) bool { return n>>uint(d.width()-1) == n>>63 }

func loadInt(d descriptor, p unsafe.Pointer) int64 {
	switch d.width() {
	case 64:
		return *(*int64)(p)
	case 32:
		return int64(*(*int32)(p))
	case 16:
		return int64(*(*int16)(p))
	}
	return int64(*(*int8)(p))
}

func storeInt(d descriptor, n int64, p unsafe.Pointer) {
	switch d.width() {
	case 64:
		*(*int64)(p) = n
	case 32:
		*(*int32)(p) = int32(n)
	case 16:
		*(*int16)(p) = int16(n)
	default:
		*(*int8)(p) = int8(n)
	}
}

// cloneBytes is faster than bytes.Clone, and never returns nil.
func cloneBytes(b []byte) []byte {
	clone := make([]byte, len(b))
	copy(clone, b)
	return clone
}

// unsafeString returns a string that aliases b, which must not be modified afterward.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// unsafeBytes returns a slice that aliases s, and must not be modified.
func unsafeBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
