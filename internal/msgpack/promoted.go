package msgpack

import (
	"bytes"
	"reflect"
)

// promoted is the coder of a struct whose marshal method may be promoted from an embedded field. Such a method
// encodes only that field, so the coder returns an error if other fields would be lost.
type promoted struct {
	coder
	typ   reflect.Type
	at    int   // index of the embedded field
	rest  []int // indexes of the other fields that have data
	alone coder // encodes only the embedded field, with the same method
}

// checkPromoted returns the coder for t, a type with a marshal method, which it creates by calling build. If t may
// have inherited that method from an embedded field, the method would not encode t's other fields, so checkPromoted
// wraps the coder in a check for such data loss. hasMethod reports whether a pointer type has the method.
func checkPromoted(t reflect.Type, hasMethod func(reflect.Type) bool, build func(reflect.Type) coder) coder {
	c := &promoted{coder: build(t), typ: t, at: -1}
	for i := range fieldsOf(t) {
		f := t.Field(i)
		p := f.Type
		if p.Kind() != reflect.Pointer {
			p = reflect.PointerTo(p)
		}
		switch {
		case f.Anonymous && hasMethod(p) && c.at < 0:
			c.at = i
			c.alone = build(p.Elem())
		case f.Anonymous && hasMethod(p):
			return c.coder // ambiguous, so neither method is promoted
		case HasData(f) && !IsExcluded(f):
			c.rest = append(c.rest, i)
		}
	}
	if c.at < 0 || c.rest == nil {
		return c.coder
	}
	return c
}

func fieldsOf(t reflect.Type) int {
	if t.Kind() != reflect.Struct {
		return 0
	}
	return t.NumField()
}

func (c *promoted) encode(w *writer, v reflect.Value) error {
	from := len(w.buf)
	if err := c.coder.encode(w, v); err != nil {
		return err
	}
	if w.mode != Lookup && w.mode != Accepted && c.hasMore(v) && c.equalsEmbedded(w, v, from) {
		return LossError(c.losses())
	}
	return nil
}

// losses returns the fields that the inherited method drops.
func (c *promoted) losses() (losses []Loss) {
	why := "would be lost because its struct inherits the marshal method of embedded " + c.typ.Field(c.at).Type.String()
	for _, i := range c.rest {
		losses = append(losses, Loss{c.typ.Field(i).Name, why})
	}
	return losses
}

// equalsEmbedded reports whether w.buf[from:], the encoding of v, is also that of its embedded field alone.
func (c *promoted) equalsEmbedded(w *writer, v reflect.Value, from int) bool {
	end := len(w.buf)
	field := exported(v.Field(c.at))
	if field.Kind() == reflect.Pointer {
		if field.IsNil() {
			return false
		}
		field = field.Elem()
	}
	same := c.alone.encode(w, field) == nil && bytes.Equal(w.buf[from:end], w.buf[end:])
	w.buf = w.buf[:end]
	return same
}

// dropsFields reports whether the type's method ignores its other fields. Reflection cannot tell where a method is
// declared, so it encodes a sample in which those fields are set. If that proves nothing, encode checks each value.
func (c *promoted) dropsFields(k *state) (drops bool) {
	defer func() { _ = recover() }() // the method need not accept the sample
	v := reflect.New(c.typ).Elem()
	if embedded := exported(v.Field(c.at)); embedded.Kind() == reflect.Pointer {
		embedded.Set(reflect.New(embedded.Type().Elem()))
	}
	for _, i := range c.rest {
		setSample(exported(v.Field(i)))
	}
	w := &writer{kit: k, output: output{limit: maxLength}}
	return c.hasMore(v) && c.coder.encode(w, v) == nil && c.equalsEmbedded(w, v, 0)
}

// setSample gives v a value other than zero if it is a string, a number or a bool, or a struct that has one.
func setSample(v reflect.Value) {
	switch {
	case v.Kind() == reflect.String:
		v.SetString("sample")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(7)
	case v.CanUint():
		v.SetUint(7)
	case v.CanFloat():
		v.SetFloat(7)
	case v.Kind() == reflect.Struct:
		for _, f := range v.Fields() {
			if f.CanSet() {
				setSample(f)
			}
		}
	}
}

// hasMore reports whether the struct v has a nonzero encodable field besides the embedded field that provides its
// marshal method.
func (c *promoted) hasMore(v reflect.Value) bool {
	for _, i := range c.rest {
		if !v.Field(i).IsZero() {
			return true
		}
	}
	return false
}

// unmarshal calls method, an unmarshal method of v. If v consists of an embedded pointer, the method may be that of the
// pointer, which is nil. Only its panic tells it from a method of v itself, which may want to leave the pointer nil.
func unmarshal(v reflect.Value, method func([]byte) error, b []byte) error {
	isPointer := v.Kind() == reflect.Struct && v.NumField() == 1 && v.Field(0).Kind() == reflect.Pointer
	if !isPointer || !v.Type().Field(0).Anonymous {
		return methodError(v.Type(), method(b))
	}
	if returned, err := tryUnmarshal(method, b); returned {
		return methodError(v.Type(), err)
	}
	embedded := exported(v.Field(0))
	embedded.Set(reflect.New(embedded.Type().Elem()))
	return methodError(v.Type(), method(b))
}

func tryUnmarshal(method func([]byte) error, b []byte) (returned bool, _ error) {
	defer func() { _ = recover() }()
	err := method(b)
	return true, err
}
