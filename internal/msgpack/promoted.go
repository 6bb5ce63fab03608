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
	rest  []int // indexes of the other encodable fields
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
		case f.Anonymous || f.IsExported():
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
	if err := c.coder.encode(w, v); err != nil || !c.hasMore(v) {
		return err
	}
	end := len(w.buf)
	field := exported(v.Field(c.at))
	if field.Kind() == reflect.Pointer {
		field = field.Elem()
	}
	same := c.alone.encode(w, field) == nil && bytes.Equal(w.buf[from:end], w.buf[end:])
	w.buf = w.buf[:end]
	if same {
		return typeError(c.typ, "inherits the marshal method of embedded "+field.Type().String()+", which would drop its other fields")
	}
	return nil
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
