package marshal

import (
	"encoding"
	"reflect"
	"strconv"
	"time"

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
	case t.Kind() == reflect.Struct && t.NumField() > 0 && typeinfo.Msgpack.Of(t).IsInherited:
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
	switch form {
	case String:
		return append(dst, v.String()...), nil
	case Bytes:
		return append(dst, v.Bytes()...), nil
	case Bool:
		if v.Bool() {
			return append(dst, '1'), nil
		}
		return append(dst, '0'), nil
	case Int:
		return strconv.AppendInt(dst, v.Int(), 10), nil
	case Uint:
		return strconv.AppendUint(dst, v.Uint(), 10), nil
	case Float:
		return strconv.AppendFloat(dst, v.Float(), 'g', -1, v.Type().Bits()), nil
	case Text:
		return AppendText(dst, v)
	case Time:
		// The general case below explains an error.
		t, _ := reflect.TypeAssert[time.Time](v)
		if b, err := t.AppendBinary(dst); err == nil {
			return b, nil
		}
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	if form == Msgpack {
		return msgpack.Append(dst, p.Interface(), mode)
	}
	return msgpack.AppendBinary(dst, p.Interface(), mode)
}

// decodeField decodes b, as encoded by appendField, into v.
func decodeField(b []byte, v reflect.Value, form Format) (err error) {
	var n int64
	var u uint64
	var x float64
	switch form {
	case String:
		v.SetString(string(b))
	case Bytes:
		v.SetBytes(append([]byte{}, b...))
	case Bool:
		var truth bool
		truth, err = strconv.ParseBool(string(b))
		v.SetBool(truth)
	case Int:
		n, err = strconv.ParseInt(string(b), 10, v.Type().Bits())
		v.SetInt(n)
	case Uint:
		u, err = strconv.ParseUint(string(b), 10, v.Type().Bits())
		v.SetUint(u)
	case Float:
		x, err = strconv.ParseFloat(string(b), v.Type().Bits())
		v.SetFloat(x)
	case Msgpack:
		err = msgpack.Decode(b, v.Addr().Interface())
	case Text:
		err = DecodeText(b, v)
	case Time:
		var t time.Time
		err = t.UnmarshalBinary(b)
		*timeAt(v) = t.UTC()
	default:
		err = msgpack.DecodeBinary(b, v.Addr().Interface())
	}
	return err
}
