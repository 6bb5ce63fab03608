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

// valueField is the field of an entry that is neither a struct nor a map.
const valueField = "value"

// fieldCodec says how values of a type are the fields of an entry.
type fieldCodec struct {
	key      string // for errors
	t        reflect.Type
	list     []structField // of a struct; one of what is a single field
	mapValue reflect.Type  // of a map: the type of its values
}

// structField is a field of an entry, and where it stands in a struct.
type structField struct {
	name      string
	index     int // -1 for the value itself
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

// structFields are the exported fields of a struct, with the names that their msgpack tags give.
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

// encode lends the names and values of an entry to fn for the time of the call.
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

// decode makes a value of an entry's names and values. A field that the type does not have is
// passed over, and one that the entry does not have is zero.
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
			return f.fail(ErrDecode, nil) // the cause shows the bytes
		}
	}
	return nil
}

// appendField is codec.append for a type that is only known when the program runs.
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

// decodeField reads what appendField has made.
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
