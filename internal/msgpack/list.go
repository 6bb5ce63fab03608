package msgpack

import (
	"reflect"

	"github.com/residedb/reside/internal/typeinfo"
)

type (
	byteSlice struct{ typ reflect.Type }
	byteArray struct{ typ reflect.Type }
	slice     struct {
		typ   reflect.Type
		elem  coder
		empty reflect.Value // an empty, non-nil slice
	}
	array struct {
		typ  reflect.Type
		elem coder
	}
)

func (c byteSlice) encode(w *writer, v reflect.Value) error {
	w.octets(v.Bytes())
	return nil
}

func (c byteSlice) decode(r *reader, v reflect.Value) error {
	if r.null() {
		return nil
	}
	b, err := r.octets(c.typ)
	if b != nil {
		v.SetBytes(append([]byte{}, b...))
	}
	return err
}

func (c byteArray) encode(w *writer, v reflect.Value) error {
	w.octets(v.Bytes())
	return nil
}

func (c byteArray) decode(r *reader, v reflect.Value) error {
	b, err := r.octets(c.typ)
	if err == nil && len(b) > v.Len() {
		return typeError(c.typ, "is too short for the encoded value")
	}
	copy(v.Bytes(), b)
	return err
}

func (k *state) slice(t *typeinfo.Type) *slice {
	return &slice{t.Go, k.coderFor(t.Go.Elem(), t.Elem), reflect.MakeSlice(t.Go, 0, 0)}
}

func (c *slice) encode(w *writer, v reflect.Value) error {
	if v.IsNil() {
		w.null()
		return nil
	}
	w.charge(v.Len(), c.typ.Elem())
	return encodeElems(w, v, c.elem)
}

func (c *array) encode(w *writer, v reflect.Value) error { return encodeElems(w, v, c.elem) }

func encodeElems(w *writer, v reflect.Value, elem coder) error {
	if err := w.enter(v); err != nil {
		return err
	}
	w.list(v.Len())
	for i := range v.Len() {
		if err := elem.encode(w, v.Index(i)); err != nil {
			return err
		}
	}
	w.leave(v)
	return nil
}

func (c *slice) decode(r *reader, v reflect.Value) error {
	h, err := r.next()
	switch {
	case err != nil || h.kind == Nil:
		return err
	case h.kind != Array:
		return mismatch(c.typ, h)
	}
	if err := r.charge(h.bits, c.typ.Elem()); err != nil {
		return err
	}
	v.Set(c.empty)
	v.Grow(int(h.bits)) // one allocation; MakeSlice needs two
	v.SetLen(int(h.bits))
	v.SetCap(int(h.bits))
	return decodeElems(r, v, c.elem, int(h.bits))
}

// decode decodes an encoded array into the Go array v. If the encoded array is shorter than v, the remaining
// elements stay zero.
func (c *array) decode(r *reader, v reflect.Value) error {
	h, err := r.next()
	switch {
	case err != nil || h.kind == Nil:
		return err
	case h.kind != Array:
		return mismatch(c.typ, h)
	case h.bits > uint64(v.Len()):
		return typeError(c.typ, "is too short for the encoded value")
	}
	return decodeElems(r, v, c.elem, int(h.bits))
}

func decodeElems(r *reader, v reflect.Value, elem coder, n int) error {
	if err := r.enter(); err != nil {
		return err
	}
	for i := range n {
		if err := elem.decode(r, v.Index(i)); err != nil {
			return err
		}
	}
	r.leave()
	return nil
}
