package msgpack

import "reflect"

// opaque is the coder of a struct that has data but no encodable fields, so that all its values would encode
// identically. It rejects such a struct as the whole value, unless the type is registered with vmihailenco/msgpack.
type opaque struct{ *record }

func (c *opaque) encode(w *writer, v reflect.Value) error {
	from := len(w.buf)
	if isSynchronization(c.typ) {
		w.dict(0)
	} else if err := w.encoder().EncodeValue(v); err != nil {
		return methodError(c.typ, err)
	}
	if from == w.from && isEmptyStruct(w.buf[from:]) {
		return c.refuse()
	}
	return nil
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
