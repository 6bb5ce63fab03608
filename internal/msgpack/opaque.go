package msgpack

import (
	"reflect"
	"sync"
)

// opaque is the coder of a struct that has data but no encodable fields, so that all its values would encode
// identically. It returns an error, except for a nested zero value, a nested lock, or a type that is registered
// with vmihailenco/msgpack.
type opaque struct{ *record }

func (c *opaque) encode(w *writer, v reflect.Value) error {
	from := len(w.buf)
	if err := w.encoder().EncodeValue(v); err != nil {
		return methodError(c.typ, err)
	}
	b := string(w.buf[from:])
	empty := b == "\x80" || b == "\x90"
	if !empty {
		return nil
	}
	nested := from > w.from
	if nested && (v.IsZero() || isLock(c.typ)) {
		return nil
	}
	return c.refuse()
}

func (c *opaque) decode(r *reader, v reflect.Value) error {
	switch r.peek() {
	case null, dict:
		if r.at == 0 {
			return c.refuse()
		}
		return c.record.decode(r, v)
	}
	return (&libraryCoder{typ: c.typ}).decode(r, v)
}

func (c *opaque) refuse() error { return typeError(c.typ, "has no exported fields") }

func isLock(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[sync.Locker]())
}
