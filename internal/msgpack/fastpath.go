package msgpack

import (
	"encoding/binary"
	"math"
	"reflect"
	"time"
	"unsafe"
)

// This file implements the fast paths for structs. Most fields are numbers and short strings, in the order and format
// that Append produces. These are encoded and decoded without reflection. All other input, and all errors, are left to
// the field's coder.

// fastField describes how to access a struct field without reflection.
type fastField struct {
	key      string       // the encoded field name
	shortKey [16]byte     // the start of key
	keyMask  uint64       // selects key in the little-endian word at its start; 0 if it is longer
	omit     bool         // omitempty
	isPlain  bool         // appendFields can encode it
	kind     reflect.Kind // Struct for time.Time; Invalid if the field needs its coder
	offset   uintptr      // offset in the struct
	overhead int          // the least number of bytes that the later fields need apart from their strings
}

// newFastField returns the encoded name, offset and kind of field f of structType.
func newFastField(f *field, structType reflect.Type) fastField {
	var w writer
	w.text(f.Name)
	s := fastField{key: string(w.buf), omit: f.OmitEmpty}
	copy(s.shortKey[:], s.key)
	if len(s.key) <= 8 {
		s.keyMask = math.MaxUint64 >> (64 - 8*len(s.key))
	}
	for _, i := range f.Index {
		if structType.Kind() != reflect.Struct { // an embedded pointer
			return s
		}
		s.offset += structType.Field(i).Offset
		structType = structType.Field(i).Type
	}
	switch f.coder.(type) {
	case boolean, integer, float, str, timeCoder:
		s.kind = structType.Kind()
		s.isPlain = !f.OmitEmpty || !f.decidesEmpty || s.kind == reflect.Struct
	}
	return s
}

// setOverheads computes the overhead of each field of a struct.
func setOverheads(fields []fastField) {
	sum := 0
	for i := len(fields) - 1; i >= 0; i-- {
		fields[i].overhead = sum
		if !fields[i].omit {
			sum += len(fields[i].key) + 1
		}
	}
}

// starts reports whether b starts with the field's key, and has more bytes.
func (f *fastField) starts(b []byte) bool {
	if f.keyMask != 0 && len(b) > 8 { // this saves a call
		return binary.LittleEndian.Uint64(b)&f.keyMask == binary.LittleEndian.Uint64(f.shortKey[:])
	}
	return len(b) > len(f.key) && string(b[:len(f.key)]) == f.key
}

// appendKey appends the field's key, and may overwrite spare capacity of b.
func (f *fastField) appendKey(b []byte) []byte {
	if len(f.key) <= len(f.shortKey) { // a copy of constant length needs no call
		return append(b, f.shortKey[:]...)[:len(b)+len(f.key)]
	}
	return append(b, f.key...)
}

// appendFields appends the keys and values of the leading plain fields, which belong to the struct at p. It returns the
// number of those fields, and how many of them it has omitted.
func appendFields(b []byte, fields []fastField, p unsafe.Pointer) (_ []byte, n, omitted int) {
	for ; n < len(fields) && fields[n].isPlain; n++ {
		f := &fields[n]
		value := unsafe.Add(p, f.offset)
		if f.omit && isZeroFast(f.kind, value) {
			omitted++
			continue
		}
		b = f.appendKey(b)
		switch f.kind { // the common kinds save a call
		case reflect.String:
			b = appendText(b, *(*string)(value))
		case reflect.Int:
			b = appendSigned(b, int64(*(*int)(value)))
		default:
			b = appendFast(b, f.kind, value)
		}
	}
	return b, n, omitted
}

// appendFast appends the encoding of *p, which has the kind of a fastField.
func appendFast(b []byte, kind reflect.Kind, p unsafe.Pointer) []byte {
	switch kind {
	case reflect.String:
		return appendText(b, *(*string)(p))
	case reflect.Bool:
		if *(*bool)(p) {
			return append(b, codeTrue)
		}
		return append(b, codeFalse)
	case reflect.Int:
		return appendSigned(b, int64(*(*int)(p)))
	case reflect.Uint, reflect.Uintptr:
		return appendUnsigned(b, uint64(*(*uint)(p)))
	case reflect.Int8, reflect.Uint8:
		return append(b, fixedCode(kind), *(*uint8)(p))
	case reflect.Int16, reflect.Uint16:
		return binary.BigEndian.AppendUint16(append(b, fixedCode(kind)), *(*uint16)(p))
	case reflect.Int32, reflect.Uint32:
		return binary.BigEndian.AppendUint32(append(b, fixedCode(kind)), *(*uint32)(p))
	case reflect.Float32: // the conversions turn a signaling NaN into a quiet one, as reflection does
		return binary.BigEndian.AppendUint32(append(b, codeFloat), math.Float32bits(float32(float64(*(*float32)(p)))))
	case reflect.Struct:
		return appendTime(b, *(*time.Time)(p))
	}
	return binary.BigEndian.AppendUint64(append(b, fixedCode(kind)), *(*uint64)(p))
}

// fixedCode returns the format code of a number of the given kind, or 0 if the kind has no fixed width.
func fixedCode(k reflect.Kind) byte {
	switch k {
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return codeInt8 + byte(k-reflect.Int8)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return codeUint8 + byte(k-reflect.Uint8)
	case reflect.Float32, reflect.Float64:
		return codeFloat + byte(k-reflect.Float32)
	}
	return 0
}

// isZeroFast reports whether *p, which has the kind of a fastField, is zero.
func isZeroFast(kind reflect.Kind, p unsafe.Pointer) bool {
	switch kind {
	case reflect.String:
		return *(*string)(p) == ""
	case reflect.Bool, reflect.Int8, reflect.Uint8:
		return *(*uint8)(p) == 0
	case reflect.Int16, reflect.Uint16:
		return *(*uint16)(p) == 0
	case reflect.Int32, reflect.Uint32:
		return *(*uint32)(p) == 0
	case reflect.Int64, reflect.Uint64:
		return *(*uint64)(p) == 0
	case reflect.Float32:
		return *(*float32)(p) == 0
	case reflect.Float64:
		return *(*float64)(p) == 0
	case reflect.Struct:
		return (*time.Time)(p).IsZero()
	}
	return *(*uint)(p) == 0
}

// decodeInOrder decodes up to n map entries into the struct v for as long as their names match the declared field
// order. It returns the number of entries decoded, and the number of fields that it has decoded or found omitted.
func (c *record) decodeInOrder(r *reader, v reflect.Value, n int) (decoded, passed int, _ error) {
	base := unsafe.Pointer(v.UnsafeAddr())
	for i := range c.fastFields {
		s := &c.fastFields[i]
		if decoded == n {
			return n, i, nil
		}
		b := r.buf[r.at:]
		if !s.starts(b) {
			if s.omit {
				continue
			}
			return decoded, i, nil
		}
		r.at += len(s.key)
		decoded++
		b = b[len(s.key):]
		if s.kind == reflect.String {
			if text, size := shortText(b); size > 0 {
				r.at += size
				*(*string)(unsafe.Add(base, s.offset)) = r.text.String(text, len(b)-s.overhead)
				continue
			}
		} else if s.kind != reflect.Invalid {
			if size := decodeFast(s.kind, b, unsafe.Add(base, s.offset)); size > 0 {
				r.at += size
				continue
			}
		}
		if err := c.fields[i].decode(r, v); err != nil {
			return decoded, i, err
		}
	}
	return decoded, len(c.fields), nil
}

// decodeFast decodes the value at the start of b into p, which points to a value of the given kind other
// than String. It returns the number of bytes consumed, or 0 if the fast path does not apply.
func decodeFast(kind reflect.Kind, b []byte, p unsafe.Pointer) int {
	code := b[0]
	switch kind {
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

// shortText returns the fixstr or str8 string at the start of b and its encoded size. size is 0 if b does not start
// with one in its shortest form.
func shortText(b []byte) (text []byte, size int) {
	from := 1
	switch {
	case len(b) > 0 && b[0]&^0x1f == codeFixedText:
		size = 1 + int(b[0]&0x1f)
	case len(b) > 1 && b[0] == codeText8 && b[1] >= 32:
		from = 2
		size = 2 + int(b[1])
	}
	if size == 0 || size > len(b) {
		return nil, 0
	}
	return b[from:size], size
}

// decodeIntFast decodes an integer in [0, 1<<31), which fits every int and uint, into p. It returns the number of
// bytes consumed, or 0 if b starts with another value, or with a longer form than an int has.
func decodeIntFast(b []byte, p *uint) int {
	switch code := b[0]; {
	case code < codeFixedDict:
		*p = uint(code)
		return 1
	case code == codeUint8 && len(b) > 1 && b[1] > math.MaxInt8:
		*p = uint(b[1])
		return 2
	case code == codeUint8+1 && len(b) > 2 && b[1] != 0:
		*p = uint(binary.BigEndian.Uint16(b[1:]))
		return 3
	case code == codeUint8+2 && len(b) > 4 && b[1] <= math.MaxInt8 && b[1]|b[2] != 0:
		*p = uint(binary.BigEndian.Uint32(b[1:]))
		return 5
	}
	return 0
}

// decodeFixedFast decodes a fixed-width number into p if b starts with code, the format code of p's exact type. It
// returns the number of bytes consumed, or 0.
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

// decodeTimeFast decodes a 32-bit or 64-bit timestamp into p. It returns the number of bytes consumed, or 0 if b
// starts with another value.
func decodeTimeFast(b []byte, p *time.Time) int {
	if b[0] != codeFixedExt4 && b[0] != codeFixedExt8 {
		return 0
	}
	size := 2 + 1<<(b[0]-codeFixedExt1)
	if len(b) < size || b[1] != timeID {
		return 0
	}
	if size == 10 && !isShortestTime(b[2:size]) {
		return 0
	}
	*p, _ = timeOf(b[2:size])
	return size
}
