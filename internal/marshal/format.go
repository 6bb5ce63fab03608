package marshal

import (
	"encoding"
	"errors"
	"reflect"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// A Format identifies the encoding of a type's values.
type Format uint8

// The formats. Those from String on are plain: they run no user code, and the format and the size of a type determine
// its memory layout.
const (
	_       Format = iota // the unused second codec of a handle
	Custom                // a custom types.Codec
	Binary                // encoding.BinaryMarshaler
	Msgpack               // MessagePack
	Text                  // that of types.Text; only for the fields of a stream entry or a hash

	String // strings and byte slices are stored verbatim
	Bytes
	Bool // "1" or "0"
	Int
	Uint
	Float
	Time // time.Time
)

// FormatOf returns the default format of t. Strings, bytes, numbers and bools use Redis's text forms, types with
// encoding.BinaryMarshaler use that, and all others use MessagePack.
func FormatOf(t reflect.Type) Format {
	switch {
	case !implements[encoding.BinaryMarshaler](t) || !typeinfo.Has[encoding.BinaryUnmarshaler](t):
		return formatOfKind(t)
	case t == reflect.TypeFor[time.Time]():
		return Time
	case t.Kind() == reflect.Struct && t.NumField() > 0 && typeinfo.IsInherited(t):
		return Msgpack
	}
	return Binary
}

// formatOfKind returns the format of t if its methods are ignored.
func formatOfKind(t reflect.Type) Format {
	switch k := t.Kind(); {
	case k == reflect.String:
		return String
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return Bytes
	case k == reflect.Bool:
		return Bool
	case reflect.Int <= k && k <= reflect.Int64:
		return Int
	case reflect.Uint <= k && k <= reflect.Uint64:
		return Uint
	case k == reflect.Float32 || k == reflect.Float64:
		return Float
	}
	return Msgpack
}

// appendField appends the encoding of v in the given format to dst.
func appendField(dst []byte, v reflect.Value, form Format, mode msgpack.Mode) ([]byte, error) {
	switch {
	case form == Text:
		return AppendText(dst, v)
	case form == String: // the common case needs no address
		return append(dst, v.String()...), nil
	case form < String || !v.CanAddr(): // a marshal method may retain its receiver
		copied := reflect.New(v.Type()).Elem()
		copied.Set(v)
		v = copied
	}
	switch form {
	case Msgpack:
		return msgpack.Append(dst, v.Addr().Interface(), mode)
	case Binary:
		return msgpack.AppendBinary(dst, v.Addr().Interface(), mode)
	}
	return AppendPlain(form, v.Type().Size(), dst, unsafe.Pointer(v.UnsafeAddr()))
}

var errNotPlain = errors.New("invalid text")

// decodeField decodes b, as encoded by appendField, into v.
func decodeField(b []byte, v reflect.Value, form Format) error {
	switch form {
	case Msgpack:
		return msgpack.Decode(b, v.Addr().Interface())
	case Binary:
		return msgpack.DecodeBinary(b, v.Addr().Interface())
	case Text:
		return DecodeText(b, v)
	}
	if !DecodePlain(form, v.Type().Size(), b, unsafe.Pointer(v.UnsafeAddr())) {
		return errNotPlain
	}
	return nil
}
