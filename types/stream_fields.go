package types

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// valueField is the name of the only field of an entry whose Go type is neither a struct nor a map.
const valueField = "value"

// A fieldCodec converts between values of one Go type and the fields of a stream entry.
type fieldCodec struct {
	key      string // for error messages
	t        reflect.Type
	list     []structField // the fields of a struct, or the single field of another type
	mapValue reflect.Type  // the element type, if the type is a map
}

// A structField maps a field of an entry to a field of a struct.
type structField struct {
	name      string
	index     int // the index in the struct, or -1 for the whole value
	omitEmpty bool
	form      format
}

func newFieldCodec[T any](key string) fieldCodec {
	return newFieldCodecOfType(key, reflect.TypeFor[T]())
}

func newFieldCodecOfType(key string, t reflect.Type) fieldCodec {
	f := fieldCodec{key: key, t: t}
	switch form := format(codecBitsOfType(f.t) & (1<<widthShift - 1)); {
	case f.t == reflect.TypeFor[time.Time]():
		f.list = []structField{{valueField, -1, false, formatTime}}
	case form == formatMsgpack && f.t.Kind() == reflect.Map && f.t.Key().Kind() == reflect.String:
		f.mapValue = f.t.Elem()
	case form == formatMsgpack && f.t.Kind() == reflect.Struct:
		f.list = structFields(f.t)
	default:
		f.list = []structField{{valueField, -1, false, form}}
	}
	return f
}

// structFields returns the exported fields of the struct type t, named according to their msgpack tags.
func structFields(t reflect.Type) (list []structField) {
	for i := range t.NumField() {
		m := t.Field(i)
		name, options, _ := strings.Cut(m.Tag.Get("msgpack"), ",")
		if m.IsExported() && name != "-" {
			list = append(list, structField{cmp.Or(name, m.Name), i, strings.Contains(options, "omitempty"), formatOfField(m.Type)})
		}
	}
	return list
}

func formatOfField(t reflect.Type) format {
	if t == reflect.TypeFor[time.Time]() {
		return formatTime
	}
	return format(codecBitsOfType(t) & (1<<widthShift - 1))
}

// encode calls fn with the alternating field names and values of the entry that p points to. They are valid only
// during the call.
func (f *fieldCodec) encode(p any, fn func(pairs [][]byte) error) error {
	v, s := reflect.ValueOf(p).Elem(), newScratch()
	defer s.free()
	add := func(name string, v reflect.Value, form format) error {
		at := len(s.buf)
		b, err := appendField(s.buf, v, form)
		if err != nil {
			return f.fail(ErrEncode, err)
		}
		s.buf = b
		s.parts = append(s.parts, unsafe.Slice(unsafe.StringData(name), len(name)), b[at:len(b):len(b)])
		return tooLong(b[at:], nil)
	}
	if f.mapValue != nil {
		form, keys := formatOfField(f.mapValue), v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, k := range keys {
			if err := add(k.String(), v.MapIndex(k), form); err != nil {
				return err
			}
		}
	}
	for _, m := range f.list {
		field := v
		if m.index >= 0 {
			field = v.Field(m.index)
		}
		if m.omitEmpty && field.IsZero() {
			continue
		}
		if err := add(m.name, field, m.form); err != nil {
			return err
		}
	}
	if len(s.parts) == 0 {
		return f.fail(ErrEncode, errNoField)
	}
	return fn(s.parts)
}

var errNoField = errors.New("a stream entry must have at least one field")

func (f *fieldCodec) fail(kind, cause error) error {
	if errors.Is(cause, msgpack.ErrTooLong) {
		return store.ErrTooLong
	}
	return &valueError{kind: kind, key: f.key, t: f.t, cause: cause}
}

// decode decodes alternating field names and values into the value that p points to. It ignores fields that the
// type does not have, and leaves the type's other fields zero.
func (f *fieldCodec) decode(pairs [][]byte, p any) error {
	v := reflect.ValueOf(p).Elem()
	if f.mapValue != nil {
		v.Set(reflect.MakeMapWithSize(f.t, len(pairs)/2))
	}
	for i := 0; i < len(pairs); i += 2 {
		var err error
		if f.mapValue != nil {
			field := reflect.New(f.mapValue).Elem()
			err = decodeField(pairs[i+1], field, formatOfField(f.mapValue))
			v.SetMapIndex(reflect.ValueOf(string(pairs[i])).Convert(f.t.Key()), field)
		} else if at := slices.IndexFunc(f.list, func(m structField) bool { return m.name == string(pairs[i]) }); at >= 0 {
			field := v
			if f.list[at].index >= 0 {
				field = v.Field(f.list[at].index)
			}
			err = decodeField(pairs[i+1], field, f.list[at].form)
		}
		if err != nil {
			v.SetZero()
			return f.fail(ErrDecode, nil) // the cause would reveal the stored bytes
		}
	}
	return nil
}

// appendField appends the encoding of v to dst. It is like codec.append for a type that is known only at run time.
func appendField(dst []byte, v reflect.Value, form format) ([]byte, error) {
	switch form {
	case formatString:
		return append(dst, v.String()...), nil
	case formatBytes:
		return append(dst, v.Bytes()...), nil
	case formatBool:
		if v.Bool() {
			return append(dst, '1'), nil
		}
		return append(dst, '0'), nil
	case formatInt:
		return strconv.AppendInt(dst, v.Int(), 10), nil
	case formatUint:
		return strconv.AppendUint(dst, v.Uint(), 10), nil
	case formatFloat:
		return strconv.AppendFloat(dst, v.Float(), 'g', -1, v.Type().Bits()), nil
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	if form == formatMsgpack {
		return msgpack.Append(dst, p.Interface())
	}
	return msgpack.AppendBinary(dst, p.Interface())
}

// decodeField decodes b, as encoded by appendField, into v.
func decodeField(b []byte, v reflect.Value, form format) (err error) {
	var n int64
	var u uint64
	var x float64
	switch form {
	case formatString:
		v.SetString(string(b))
	case formatBytes:
		v.SetBytes(append([]byte{}, b...))
	case formatBool:
		var is bool
		is, err = strconv.ParseBool(string(b))
		v.SetBool(is)
	case formatInt:
		n, err = strconv.ParseInt(string(b), 10, v.Type().Bits())
		v.SetInt(n)
	case formatUint:
		u, err = strconv.ParseUint(string(b), 10, v.Type().Bits())
		v.SetUint(u)
	case formatFloat:
		x, err = strconv.ParseFloat(string(b), v.Type().Bits())
		v.SetFloat(x)
	case formatMsgpack:
		err = msgpack.Decode(b, v.Addr().Interface())
	case formatTime:
		var t time.Time
		err = t.UnmarshalBinary(b)
		v.Set(reflect.ValueOf(t.UTC()))
	default:
		err = msgpack.DecodeBinary(b, v.Addr().Interface())
	}
	return err
}
