package msgpack

import "reflect"

type pointer struct {
	typ  reflect.Type
	elem coder
}

func (c *pointer) encode(w *writer, v reflect.Value) error {
	if v.IsNil() {
		w.null()
		return nil
	}
	switch e := v.Elem(); e.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		if e.IsNil() {
			return typeError(c.typ, "points to nil, which would decode as a nil pointer")
		}
	}
	if err := w.enter(v); err != nil {
		return err
	}
	w.charge(1, c.typ.Elem())
	err := c.elem.encode(w, v.Elem())
	w.leave(v)
	return err
}

func (c *pointer) decode(r *reader, v reflect.Value) error {
	if r.null() {
		return nil
	}
	if err := r.enter(); err != nil {
		return err
	}
	if err := r.charge(1, c.typ.Elem()); err != nil {
		return err
	}
	v.Set(reflect.New(c.typ.Elem()))
	err := c.elem.decode(r, v.Elem())
	r.leave()
	return err
}
