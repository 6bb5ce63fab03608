package marshal

import (
	"encoding"
	"reflect"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// maxIndirections limits the pointers and interfaces that lead to a text value, because they can form a cycle.
const maxIndirections = 16

var (
	errNilText    = msgpack.Explain("a nil pointer or interface has no text", nil)
	errCyclicText = msgpack.Explain("too many levels of pointers", nil)
	errBadText    = msgpack.Explain("the text is not a valid value of the type", nil)
)

// marshalsText reports whether t converts itself to and from text.
func marshalsText(t reflect.Type) bool {
	return typeinfo.Has[encoding.TextMarshaler](t) && typeinfo.Has[encoding.TextUnmarshaler](t)
}

func isIndirect(v reflect.Value) bool {
	return v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface
}

// AppendText appends v to dst in the encoding of types.Text.
func AppendText(dst []byte, v reflect.Value) (_ []byte, err error) {
	defer msgpack.Recover(&err)
	for n := 0; isIndirect(v); n++ {
		if v.IsNil() {
			return dst, errNilText
		} else if n == maxIndirections {
			return dst, errCyclicText
		}
		v = v.Elem()
	}
	form := formatOfKind(v.Type())
	ownText := marshalsText(v.Type())
	if form != Msgpack && !ownText {
		return appendField(dst, v, form, msgpack.Store)
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	if !ownText {
		return AppendJSON(dst, p.Interface())
	}
	return msgpack.AppendText(dst, p.Elem(), msgpack.Store)
}

// DecodeText decodes b into v, which must be zero. It does not retain b.
func DecodeText(b []byte, v reflect.Value) (err error) {
	defer msgpack.Recover(&err)
	for n := 0; v.Kind() == reflect.Pointer; n++ {
		if n == maxIndirections {
			return errCyclicText
		}
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	switch form := formatOfKind(v.Type()); {
	case v.Kind() == reflect.Interface && v.NumMethod() == 0:
		v.Set(reflect.ValueOf(string(b)))
	case marshalsText(v.Type()):
		if err := v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText(b); err != nil {
			return msgpack.Explain("UnmarshalText failed", err)
		}
	case form == Msgpack:
		return DecodeJSON(b, v.Addr().Interface())
	case decodeField(b, v, form) != nil: // the cause would reveal the stored bytes
		return errBadText
	}
	return nil
}
