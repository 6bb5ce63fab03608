package msgpack

import (
	"cmp"
	"reflect"
	"strings"
)

// CheckLossless returns an error unless got, the result of encoding and decoding v, equals v. It also returns an error
// for a struct field that is hidden from JSON but was encoded, because the caller probably meant to omit it.
//
// Fields with the tag msgpack:"-" are ignored, a nil slice or map equals an empty one, and NaN equals NaN. A type with
// marshal methods of its own is not examined, because those methods define which values are equal.
func CheckLossless(v, got reflect.Value) error {
	if v.Type() != got.Type() {
		return typeError(v.Type(), "in an interface would be decoded as "+got.Type().String())
	}
	if definesEncoding(v.Type()) {
		return nil
	}
	var same bool
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		same = v.IsNil() == got.IsNil()
		if same && !v.IsNil() {
			return CheckLossless(v.Elem(), got.Elem())
		}
	case reflect.Struct:
		return CheckFields(v, got)
	case reflect.Slice, reflect.Array, reflect.Map:
		return checkElements(v, got)
	case reflect.Float32, reflect.Float64:
		same = cmp.Compare(v.Float(), got.Float()) == 0
	case reflect.Func:
		same = v.IsNil() && got.IsNil()
	default:
		same = v.Equal(got)
	}
	if !same {
		return changed(v.Type())
	}
	return nil
}

// CheckFields is like CheckLossless for two structs, but ignores the marshal methods of their type.
func CheckFields(v, got reflect.Value) error {
	for i := range v.NumField() {
		var err error
		f := v.Type().Field(i)
		switch tag, tagged := f.Tag.Lookup("msgpack"); {
		case f.Name == "_" || strings.HasPrefix(tag+",", "-,"):
		case !f.IsExported() && !f.Anonymous:
			if !v.Field(i).IsZero() {
				err = &Error{msg: `an unexported field is not stored; export it, or add the tag msgpack:"-"`}
			}
		case !tagged && f.Tag.Get("json") == "-":
			err = &Error{msg: `a field with the tag json:"-" would be stored; add a msgpack tag`}
		default:
			err = CheckLossless(v.Field(i), got.Field(i))
		}
		if err != nil {
			return prefixPath(f.Name, err)
		}
	}
	return nil
}

func checkElements(v, got reflect.Value) (err error) {
	switch {
	case v.Len() != got.Len():
		return changed(v.Type())
	case v.Kind() == reflect.Map:
		for it := v.MapRange(); err == nil && it.Next(); {
			element := got.MapIndex(it.Key())
			if !element.IsValid() {
				return typeError(v.Type(), "has a key that would be decoded as a different one")
			}
			err = CheckLossless(it.Value(), element)
		}
	case v.Type().Elem().Kind() != reflect.Uint8: // bytes are stored verbatim
		for i := 0; err == nil && i < v.Len(); i++ {
			err = CheckLossless(v.Index(i), got.Index(i))
		}
	}
	return err
}

func changed(t reflect.Type) error { return typeError(t, "would be decoded as a different value") }

// definesEncoding reports whether t has marshal methods that it has not inherited from an embedded field.
func definesEncoding(t reflect.Type) bool {
	for i := range fieldsOf(t) {
		f := t.Field(i)
		if !f.Anonymous {
			continue
		}
		if HasMethods(f.Type) {
			return false
		}
		if f.Type.Kind() == reflect.Pointer && HasMethods(f.Type.Elem()) {
			return false
		}
	}
	return HasMethods(t)
}
