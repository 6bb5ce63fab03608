package marshal

import (
	"bytes"
	"encoding"
	"fmt"
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// This file encodes one field of a hash. It follows go-redis v9: proto.Writer.WriteArg for writing, and package hscan
// for reading.

// A HashField maps a field of a hash to a field of a struct.
type HashField struct {
	name      string
	index     int
	typ       reflect.Type // of the field, or of the value that it points to
	form      Format       // Text and Binary stand for the type's methods
	omitEmpty bool
}

// A scanner is go-redis's Scanner.
type scanner interface{ ScanRedis(string) error }

func implements[I any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[I]()) }

// newHashField returns the HashField for m. The error continues a sentence whose subject is the field.
func newHashField(m *typeinfo.Field) (HashField, error) {
	f := HashField{name: m.Name, index: m.Index[0], typ: m.Go, omitEmpty: m.OmitEmpty}
	if f.typ.Kind() == reflect.Pointer {
		f.typ = f.typ.Elem()
	}
	if !isWritable(m.Go, f.typ) {
		return f, fmt.Errorf("has the type %s, which go-redis cannot write; implement encoding.BinaryMarshaler", m.Go)
	}
	f.form = hashFormatOf(f.typ)
	if f.form == Msgpack {
		return f, fmt.Errorf("has the type %s, which go-redis cannot read; implement encoding.BinaryUnmarshaler", m.Go)
	}
	return f, nil
}

// isWritable reports whether a field of type t, which is elem or points to it, has a text. go-redis writes these types,
// except that it only reads a named number, string or bool, or a type with MarshalText, without a MarshalBinary method.
func isWritable(t, elem reflect.Type) bool {
	switch {
	case implements[encoding.BinaryMarshaler](t), t == reflect.TypeFor[[]byte](), isIP(t):
		return true
	case t.Kind() == reflect.Pointer && t.Name() != "", isIP(elem):
		return false
	case hashFormatOf(elem) == Text:
		return true
	}
	kind := formatOfKind(elem)
	return kind != Msgpack && kind != Bytes && hashFormatOf(elem) != Binary
}

// isIP reports whether t is net.IP, whose package must not be imported.
func isIP(t reflect.Type) bool { return t.PkgPath() == "net" && t.Name() == "IP" }

// hashFormatOf returns the format of the writable type t, or Msgpack if go-redis cannot read t.
func hashFormatOf(t reflect.Type) Format {
	p := reflect.PointerTo(t)
	switch {
	case t == reflect.TypeFor[time.Time]():
		return Time
	case implements[scanner](p):
		return Binary
	case marshalsText(t):
		return Text // go-redis writes the binary form, but reads only this one
	case implements[encoding.BinaryUnmarshaler](p), implements[encoding.TextUnmarshaler](p):
		return Binary
	}
	form := formatOfKind(t)
	if form != Msgpack && implements[encoding.BinaryMarshaler](p) {
		return Binary
	}
	return form
}

// Number returns the format and the size in bytes of a field that is stored as a decimal number, and otherwise zeros.
func (f *HashField) Number() (Format, uintptr) {
	if f.form == Int || f.form == Uint || f.form == Float {
		return f.form, f.typ.Size()
	}
	return 0, 0
}

// isNil reports whether the field v has a value that only an absent hash field can represent.
func (f *HashField) isNil(v reflect.Value) bool {
	return (v.Kind() == reflect.Pointer || f.form == Bytes) && v.IsNil()
}

// isOmitted reports whether the field v is absent from the hash.
func (f *HashField) isOmitted(v reflect.Value) bool {
	if !f.omitEmpty {
		return f.isNil(v)
	}
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice:
		return v.Len() == 0
	case reflect.Struct:
		return f.form == Time && timeAt(v).IsZero()
	}
	return v.IsZero()
}

func timeAt(v reflect.Value) *time.Time { return (*time.Time)(unsafe.Pointer(v.UnsafeAddr())) }

// append appends the text of v, an addressable value of type f.typ, to dst.
func (f *HashField) append(dst []byte, v reflect.Value) ([]byte, error) {
	switch f.form {
	case Float:
		return strconv.AppendFloat(dst, v.Float(), 'f', -1, 64), nil
	case Time:
		return appendTime(dst, *timeAt(v))
	case Binary:
		return appendScannable(dst, v)
	case Text:
		return appendMarshaled(dst, v, Text)
	}
	return appendField(dst, v, f.form, msgpack.Store)
}

func appendTime(dst []byte, t time.Time) ([]byte, error) {
	// RFC 3339 would drop the seconds of the offset, and so denote another instant.
	if _, offset := t.Zone(); offset%60 != 0 {
		t = t.UTC()
	}
	b, err := t.AppendText(dst)
	if err != nil {
		return dst, msgpack.Explain("the year or the offset is outside the range of RFC 3339", err)
	}
	return b, nil
}

// appendMarshaled appends the result of v's MarshalText or MarshalBinary method to dst, according to form.
func appendMarshaled(dst []byte, v reflect.Value, form Format) (_ []byte, err error) {
	isCollection := v.Kind() == reflect.Map || v.Kind() == reflect.Slice
	if !isCollection || !v.IsNil() {
		return appendField(dst, v, form, msgpack.Store)
	}

	// appendField writes nothing for nil, which the type's other method may reject.
	defer msgpack.Recover(&err)
	var b []byte
	if form == Text {
		b, err = v.Addr().Interface().(encoding.TextMarshaler).MarshalText()
	} else {
		b, err = v.Addr().Interface().(encoding.BinaryMarshaler).MarshalBinary()
	}
	if err != nil {
		return dst, msgpack.Explain("the marshaling method failed", err)
	}
	return append(dst, b...), nil
}

// appendScannable appends the result of v's MarshalBinary method to dst, unless scan would not restore v from it.
func appendScannable(dst []byte, v reflect.Value) ([]byte, error) {
	buf, err := appendMarshaled(dst, v, Binary)
	if err != nil {
		return dst, err
	}
	if scansBinary(v.Addr().Interface()) {
		return buf, nil
	}
	b := buf[len(dst):]
	restored := reflect.New(v.Type()).Elem()
	err = scan(b, restored)

	// Either comparison alone is too strict: a map may be marshaled in any order, and a time loses its location.
	if err != nil || (!marshalsTo(restored, b) && !reflect.DeepEqual(restored.Interface(), v.Interface())) {
		return dst, msgpack.Explain("the result of MarshalBinary would not be read back as the same value", err)
	}
	return buf, nil
}

// scansBinary reports whether go-redis reads into the pointer p with UnmarshalBinary, its last choice of a method.
func scansBinary(p any) bool {
	switch p.(type) {
	case scanner, encoding.TextUnmarshaler:
		return false
	case encoding.BinaryUnmarshaler:
		return true
	}
	return false
}

// marshalsTo reports whether the MarshalBinary method of v returns b.
func marshalsTo(v reflect.Value, b []byte) bool {
	again, err := appendMarshaled(nil, v, Binary)
	return err == nil && bytes.Equal(again, b)
}

// decode decodes b into v, the zero value of type f.typ. It does not retain b.
func (f *HashField) decode(b []byte, v reflect.Value) error {
	switch f.form {
	case Time:
		return timeAt(v).UnmarshalText(b)
	case Binary:
		return scan(b, v)
	case Text:
		err := scan(b, v)
		if err != nil && decodeBinaryForm(b, v) {
			return nil
		}
		return err
	}
	return decodeField(b, v, f.form)
}

// scan decodes b into v as go-redis does. It does not retain b.
func scan(b []byte, v reflect.Value) (err error) {
	defer msgpack.Recover(&err)
	switch p := v.Addr().Interface().(type) {
	case scanner:
		return p.ScanRedis(string(b))
	case encoding.TextUnmarshaler:
		return p.UnmarshalText(bytes.Clone(b))
	case encoding.BinaryUnmarshaler:
		return msgpack.DecodeBinary(bytes.Clone(b), p)
	}
	return decodeField(b, v, formatOfKind(v.Type()))
}

// decodeBinaryForm sets v, whose format is Text, to the value for which go-redis writes b. It reports whether there is
// such a value.
func decodeBinaryForm(b []byte, v reflect.Value) bool {
	if isIP(v.Type()) {
		v.SetBytes(bytes.Clone(b))
		return len(b) == 4 || len(b) == 16
	}
	if typeinfo.IsUUID(v.Type()) {
		copy(v.Bytes(), b)
		return len(b) == v.Len()
	}
	v.SetZero()
	p, ok := reflect.TypeAssert[encoding.BinaryUnmarshaler](v.Addr())
	return ok && msgpack.DecodeBinary(bytes.Clone(b), p) == nil && marshalsTo(v, b)
}
