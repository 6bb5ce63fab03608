package msgpack

import (
	"reflect"
	"sync"
)

// opaque is the coder of a struct that holds something, none of which can be stored: all
// its values would be one. Within others a zero one does no harm, nor does a lock. msgpack
// may have been told how to write the type.
type opaque struct{ *record }

func (c *opaque) encode(w *writer, v reflect.Value) error {
	from := len(w.b)
	if err := w.encoder().EncodeValue(v); err != nil {
		return methodError(c.t, err)
	}
	b := string(w.b[from:])
	if b != "\x80" && b != "\x90" || from > w.from && (v.IsZero() || isLock(c.t)) {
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
	return (&libraryCoder{t: c.t}).decode(r, v)
}

func (c *opaque) refuse() error { return typeError(c.t, "has no exported fields") }

func isLock(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[sync.Locker]())
}
