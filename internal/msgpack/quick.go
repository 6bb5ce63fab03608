package msgpack

import (
	"encoding/binary"
	"math"
	"reflect"
	"time"
	"unsafe"
)

// Most fields are numbers and short texts, and come in the order and the form in which Append writes them. Those
// are read without reflection. Whatever else comes, and every error, is left to the field's coder.

// fastField is how a field is read quickly.
type fastField struct {
	key    string       // the bytes of its name
	kind   reflect.Kind // Struct for a time, Invalid if it takes the coder
	offset uintptr      // in the struct
}

// newFastField is that to a field of a struct.
func newFastField(f *field, in reflect.Type) fastField {
	var w writer
	w.text(f.name)
	s := fastField{key: string(w.b)}
	for _, i := range f.path {
		if in.Kind() != reflect.Struct { // an embedded pointer
			return s
		}
		s.offset += in.Field(i).Offset
		in = in.Field(i).Type
	}
	switch f.coder.(type) {
	case boolean, signedNumber, unsignedNumber, float, str, timeCoder:
		s.kind = in.Kind()
	}
	return s
}

// decodeInOrder reads up to n fields while their names come in their order, and says how many those were.
func (c *record) decodeInOrder(r *reader, v reflect.Value, n int) (int, error) {
	base := unsafe.Pointer(v.UnsafeAddr())
	n = min(n, len(c.fastFields))
	for i := range n {
		s, b := &c.fastFields[i], r.b[r.at:]
		if len(b) <= len(s.key) || string(b[:len(s.key)]) != s.key {
			return i, nil
		}
		r.at += len(s.key)
		if s.kind != reflect.Invalid {
			if size := decodeFast(s.kind, b[len(s.key):], unsafe.Add(base, s.offset)); size > 0 {
				r.at += size
				continue
			}
		}
		if err := c.fields[i].decode(r, v); err != nil {
			return i, err
		}
	}
	return n, nil
}

// decodeFast reads the value with which b begins into p, and returns how many bytes it has; 0 if it has not read it.
func decodeFast(kind reflect.Kind, b []byte, p unsafe.Pointer) int {
	switch code := b[0]; kind {
	case reflect.String:
		if text, size := shortText(b); size > 0 {
			*(*string)(p) = string(text)
			return size
		}
	case reflect.Bool:
		if code == codeFalse || code == codeTrue {
			*(*bool)(p) = code == codeTrue
			return 1
		}
	case reflect.Int, reflect.Uint:
		return decodeIntFast(b, (*uint)(p))
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return decodeFixedFast(b, p, codeInt8+byte(kind-reflect.Int8))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return decodeFixedFast(b, p, codeUint8+byte(kind-reflect.Uint8))
	case reflect.Float32, reflect.Float64:
		return decodeFixedFast(b, p, codeFloat+byte(kind-reflect.Float32))
	case reflect.Struct:
		return decodeTimeFast(b, (*time.Time)(p))
	}
	return 0
}

// shortText is the text of up to 255 bytes with which b begins; size is 0 if there is none.
func shortText(b []byte) (text []byte, size int) {
	from := 1
	switch {
	case len(b) > 0 && b[0]&^0x1f == codeFixedText:
		size = 1 + int(b[0]&0x1f)
	case len(b) > 1 && b[0] == codeText8:
		from, size = 2, 2+int(b[1])
	}
	if size == 0 || size > len(b) {
		return nil, 0
	}
	return b[from:size], size
}

// decodeIntFast reads a number that every int and uint holds.
func decodeIntFast(b []byte, p *uint) int {
	switch code := b[0]; {
	case code < codeFixedDict:
		*p = uint(code)
		return 1
	case code == codeUint8 && len(b) > 1:
		*p = uint(b[1])
		return 2
	case code == codeUint8+1 && len(b) > 2:
		*p = uint(binary.BigEndian.Uint16(b[1:]))
		return 3
	case code == codeUint8+2 && len(b) > 4 && b[1] <= math.MaxInt8:
		*p = uint(binary.BigEndian.Uint32(b[1:]))
		return 5
	}
	return 0
}

// decodeFixedFast reads a number that has the code, and so the bits, of the field's own type.
func decodeFixedFast(b []byte, p unsafe.Pointer, code byte) int {
	width := forms[code-codeNil].width
	if b[0] != code || len(b) <= width {
		return 0
	}
	switch width {
	case 1:
		*(*uint8)(p) = b[1]
	case 2:
		*(*uint16)(p) = binary.BigEndian.Uint16(b[1:])
	case 4:
		*(*uint32)(p) = binary.BigEndian.Uint32(b[1:])
	default:
		*(*uint64)(p) = binary.BigEndian.Uint64(b[1:])
	}
	return 1 + width
}

// decodeTimeFast reads a time of 4 or 8 bytes.
func decodeTimeFast(b []byte, p *time.Time) int {
	if b[0] != codeFixedExt+2 && b[0] != codeFixedExt+3 {
		return 0
	}
	size := 2 + 1<<(b[0]-codeFixedExt)
	if len(b) < size || b[1] != timeID {
		return 0
	}
	*p, _ = timeOf(b[2:size])
	return size
}
