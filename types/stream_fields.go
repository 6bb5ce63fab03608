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

// fields says how values of a type are the fields of an entry.
type fields struct {
	key  string // for errors
	t    reflect.Type
	list []fieldOf    // of a struct; one of what is a single field
	each reflect.Type // of a map: the type of its values
}

// fieldOf is a field of an entry, and where it stands in a struct.
type fieldOf struct {
	name  string
	at    int // -1 for the value itself
	omits bool
	form  format
}

func fieldsOf[T any](key string) fields { return fieldsOfType(key, reflect.TypeFor[T]()) }

func fieldsOfType(key string, t reflect.Type) fields {
	f := fields{key: key, t: t}
	switch form := format(formOfType(f.t) & (1<<widthShift - 1)); {
	case f.t == reflect.TypeFor[time.Time]():
		f.list = []fieldOf{{valueField, -1, false, instant}}
	case form == packed && f.t.Kind() == reflect.Map && f.t.Key().Kind() == reflect.String:
		f.each = f.t.Elem()
	case form == packed && f.t.Kind() == reflect.Struct:
		f.list = membersOf(f.t)
	default:
		f.list = []fieldOf{{valueField, -1, false, form}}
	}
	return f
}

// membersOf are the exported fields of a struct, with the names that their msgpack tags give.
func membersOf(t reflect.Type) (list []fieldOf) {
	for i := range t.NumField() {
		m := t.Field(i)
		name, options, _ := strings.Cut(m.Tag.Get("msgpack"), ",")
		if m.IsExported() && name != "-" {
			list = append(list, fieldOf{cmp.Or(name, m.Name), i, strings.Contains(options, "omitempty"), formOfField(m.Type)})
		}
	}
	return list
}

func formOfField(t reflect.Type) format {
	if t == reflect.TypeFor[time.Time]() {
		return instant
	}
	return format(formOfType(t) & (1<<widthShift - 1))
}

// encode lends the names and values of an entry to fn for the time of the call.
func (f *fields) encode(p any, fn func(pairs [][]byte) error) error {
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
	if f.each != nil {
		form, keys := formOfField(f.each), v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, k := range keys {
			if err := add(k.String(), v.MapIndex(k), form); err != nil {
				return err
			}
		}
	}
	for _, m := range f.list {
		of := v
		if m.at >= 0 {
			of = v.Field(m.at)
		}
		if m.omits && of.IsZero() {
			continue
		}
		if err := add(m.name, of, m.form); err != nil {
			return err
		}
	}
	if len(s.parts) == 0 {
		return f.fail(ErrEncode, errNoField)
	}
	return fn(s.parts)
}

var errNoField = errors.New("an entry has a field at least")

func (f *fields) fail(kind, cause error) error {
	if errors.Is(cause, msgpack.ErrTooLong) {
		return store.ErrTooLong
	}
	return &valueError{kind: kind, key: f.key, t: f.t, cause: cause}
}

// decode makes a value of an entry's names and values. A field that the type does not have is
// passed over, and one that the entry does not have is zero.
func (f *fields) decode(pairs [][]byte, p any) error {
	v := reflect.ValueOf(p).Elem()
	if f.each != nil {
		v.Set(reflect.MakeMapWithSize(f.t, len(pairs)/2))
	}
	for i := 0; i < len(pairs); i += 2 {
		var err error
		if f.each != nil {
			of := reflect.New(f.each).Elem()
			err = decodeField(pairs[i+1], of, formOfField(f.each))
			v.SetMapIndex(reflect.ValueOf(string(pairs[i])).Convert(f.t.Key()), of)
		} else if at := slices.IndexFunc(f.list, func(m fieldOf) bool { return m.name == string(pairs[i]) }); at >= 0 {
			of := v
			if f.list[at].at >= 0 {
				of = v.Field(f.list[at].at)
			}
			err = decodeField(pairs[i+1], of, f.list[at].form)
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
	case text:
		return append(dst, v.String()...), nil
	case octets:
		return append(dst, v.Bytes()...), nil
	case truth:
		if v.Bool() {
			return append(dst, '1'), nil
		}
		return append(dst, '0'), nil
	case signed:
		return strconv.AppendInt(dst, v.Int(), 10), nil
	case unsigned:
		return strconv.AppendUint(dst, v.Uint(), 10), nil
	case float:
		return strconv.AppendFloat(dst, v.Float(), 'g', -1, v.Type().Bits()), nil
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	if form == packed {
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
	case text:
		v.SetString(string(b))
	case octets:
		v.SetBytes(append([]byte{}, b...))
	case truth:
		var is bool
		is, err = strconv.ParseBool(string(b))
		v.SetBool(is)
	case signed:
		n, err = strconv.ParseInt(string(b), 10, v.Type().Bits())
		v.SetInt(n)
	case unsigned:
		u, err = strconv.ParseUint(string(b), 10, v.Type().Bits())
		v.SetUint(u)
	case float:
		x, err = strconv.ParseFloat(string(b), v.Type().Bits())
		v.SetFloat(x)
	case packed:
		err = msgpack.Decode(b, v.Addr().Interface())
	case instant:
		var t time.Time
		err = t.UnmarshalBinary(b)
		v.Set(reflect.ValueOf(t.UTC()))
	default:
		err = msgpack.DecodeBinary(b, v.Addr().Interface())
	}
	return err
}
