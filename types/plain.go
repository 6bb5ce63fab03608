package types

import (
	"encoding/binary"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/marshal"
)

// In these functions, p must point to a variable of a type that d describes, which has a plain format.

// maxScalarSize is enough bytes for any number, bool or time that appendPlain encodes.
const maxScalarSize = 32

// appendPlain appends the encoding of *p to dst. For a verbatim format it ignores dst and returns the value's own
// bytes.
func appendPlain(d descriptor, dst []byte, p unsafe.Pointer) ([]byte, error) {
	if d.isVerbatim() {
		return verbatim(d, p), nil
	}
	return marshal.AppendPlain(d.format(), d.size(), dst, p)
}

// verbatim returns the bytes of the string or byte slice *p, without copying them.
func verbatim(d descriptor, p unsafe.Pointer) []byte {
	if d.format() == marshal.String {
		return unsafeBytes(*(*string)(p))
	}
	return *(*[]byte)(p)
}

// decodePlain is like marshal.DecodePlain. A member is invalid unless it is a spelling of its value, because "007" could
// not be found as 7.
func decodePlain(d descriptor, b []byte, p unsafe.Pointer) bool {
	switch {
	case !d.isMember():
		return marshal.DecodePlain(d.format(), d.size(), b, p)
	case d.format() == marshal.Int && marshal.DecodeShortInt(d.size(), b, p):
		return true
	case d.format() == marshal.Time:
		return decodeTimeInZone(b, (*time.Time)(p))
	}
	var value uint64
	if !marshal.DecodePlain(d.format(), d.size(), b, unsafe.Pointer(&value)) {
		return false
	}
	own, _ := appendPlain(d, make([]byte, 0, maxScalarSize), unsafe.Pointer(&value)) // only a time can fail
	if string(own) != string(b) && !containsBytes(d.notation().others(cloneBytes(own)), b) {
		return false
	}
	copy(unsafe.Slice((*byte)(p), d.size()), unsafe.Slice((*byte)(unsafe.Pointer(&value)), d.size()))
	return true
}

// decodeTimeInZone decodes a time with its offset.
func decodeTimeInZone(b []byte, t *time.Time) bool {
	if t.UnmarshalBinary(b) != nil {
		return false
	}

	// UnmarshalBinary takes the seconds of a negative offset, as in local mean time, to be unsigned.
	if seconds := int8(b[len(b)-1]); b[0] == 2 && seconds < 0 {
		minutes := int16(binary.BigEndian.Uint16(b[len(b)-3:]))
		*t = t.In(time.FixedZone("", 60*int(minutes)+int(seconds)))
	}
	return true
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
