package typeinfo

import (
	"encoding"
	"reflect"
	"time"
)

// This file finds the structs that inherit a marshal method from an embedded field. Such a method encodes only that
// field. Reflection cannot tell where a method is declared, so the struct's encoding is compared with the field's.

// A method calls one kind of marshal method on a pointer.
type method struct {
	has  func(reflect.Type) bool
	call func(p any) ([]byte, error)
}

var (
	textMethod = method{Has[encoding.TextMarshaler], func(p any) ([]byte, error) {
		return p.(encoding.TextMarshaler).MarshalText()
	}}
	binaryMethod = method{Has[encoding.BinaryMarshaler], func(p any) ([]byte, error) {
		return p.(encoding.BinaryMarshaler).MarshalBinary()
	}}
)

// Text has the rules of types.Text for a type with MarshalText.
var Text = &Encoding{tag: "msgpack", methods: func(t *Type) {
	t.Write = TextMethod
	t.Read = TextMethod
	t.checkInherited(&textMethod)
}}

// checkInherited adds the losses of the fields of t that m, which may be nil, drops.
func (t *Type) checkInherited(m *method) {
	if m == nil {
		return
	}
	for _, f := range m.dropped(t.Go, t.encoding.tag, 0) {
		const why = "would be lost because its struct inherits the marshal method of an embedded field"
		if f.IsExported() || f.Anonymous {
			t.addLoss(misplaced, f.Name, why, nameEmbedded)
		} else {
			t.addLoss(unreachable, f.Name, why, storeExported)
		}
	}
}

// maxDepth ends the search in a recursive type.
const maxDepth = 4

// dropped returns the fields of t that have data and no tag "-" with the given key, if t inherits m from another field.
// That includes such fields within the embedded one.
func (m *method) dropped(t reflect.Type, tagKey string, depth int) (dropped []reflect.StructField) {
	if t.Kind() != reflect.Struct || depth > maxDepth {
		return nil
	}
	for source := range t.Fields() {
		if !source.Anonymous || !m.has(Indirect(source.Type)) || !m.isInherited(t, source.Index[0]) {
			continue
		}
		for f := range t.Fields() {
			if f.Index[0] != source.Index[0] && HasData(f) && parseTag(f.Tag.Get(tagKey)).name != "-" {
				dropped = append(dropped, f)
			}
		}
		return append(dropped, m.dropped(Indirect(source.Type), tagKey, depth+1)...)
	}
	return nil
}

// isInherited reports whether the struct t has the same encoding as its field with the index source. It takes two
// samples, because a method of t itself can agree with that field for some values, as for a time that a flag calls valid.
func (m *method) isInherited(t reflect.Type, source int) bool {
	v := reflect.New(t).Elem()
	embedded := Settable(v.Field(source))
	if embedded.Kind() == reflect.Pointer {
		embedded.Set(reflect.New(embedded.Type().Elem()))
		embedded = embedded.Elem()
	}
	if m.try(v) != m.try(embedded) {
		return false
	}
	for f, value := range v.Fields() {
		if HasData(f) {
			fill(Settable(value), 0)
		}
	}
	return m.try(v) == m.try(reflect.Indirect(Settable(v.Field(source))))
}

// try returns the result of the method for v, which need not be a valid value of its type, or "" if it fails.
func (m *method) try(v reflect.Value) (result string) {
	defer func() { _ = recover() }()
	b, err := m.call(v.Addr().Interface())
	if err != nil {
		return ""
	}
	return "=" + string(b)
}

// fill gives v a value other than zero, if that needs no unexported field.
func fill(v reflect.Value, depth int) {
	if depth > maxDepth {
		return
	}
	part := func(t reflect.Type) reflect.Value {
		value := reflect.New(t).Elem()
		fill(value, depth+1)
		return value
	}
	switch t := v.Type(); {
	case t == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(7, 0)))
	case t.Kind() == reflect.String, t == reflect.TypeFor[any]():
		v.Set(reflect.ValueOf("sample").Convert(t))
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt(), v.CanUint(), v.CanFloat():
		v.Set(reflect.ValueOf(7).Convert(t))
	case t.Kind() == reflect.Pointer:
		v.Set(part(t.Elem()).Addr())
	case t.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, part(t.Elem())))
	case t.Kind() == reflect.Array && t.Len() > 0:
		fill(v.Index(0), depth+1)
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(part(t.Key()), part(t.Elem()))
	case t.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				fill(field, depth+1)
			}
		}
	}
}
