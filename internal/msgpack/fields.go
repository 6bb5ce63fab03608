package msgpack

import (
	"reflect"
	"slices"

	"github.com/residedb/reside/internal/typeinfo"
)

// field is a name in the encoding of a struct, with the coder of its values.
type field struct {
	typeinfo.Field
	optional     bool // it has omitempty, or is in an embedded pointer
	decidesEmpty bool // it has the method IsZero
	coder        coder
}

// structCoder builds the coder of the struct t.
func (k *state) structCoder(t *typeinfo.Type) coder {
	c := &record{Type: t, anyNames: typeinfo.IsStateless(t.Go)}
	for _, described := range t.All {
		f := &field{Field: *described, coder: k.coderFor(described.Go, described.Type)}
		f.optional = f.OmitEmpty || f.PointerDepth > 0
		f.decidesEmpty = typeinfo.Has[zeroer](f.Go)
		if f.IsPartial {
			f.coder = partial{f.coder}
		}
		c.all = append(c.all, f)
	}
	c.fields = c.all[:len(t.Fields)]
	if len(c.fields) == 0 && t.Go.Size() > 0 {
		return &opaque{c}
	}

	for _, f := range c.fields {
		c.fastFields = append(c.fastFields, newFastField(f, t.Go))
	}
	setOverheads(c.fastFields)
	needsCoder := slices.ContainsFunc(c.fastFields, func(f fastField) bool { return !f.isPlain })
	c.isFlat = !needsCoder && !t.AsArray && t.Duplicate == "" && len(c.fields) > 0
	return c
}

// partial is the coder of a field with the tag reside:"exported".
type partial struct{ coder }

func (c partial) encode(w *writer, v reflect.Value) error {
	w.partial++
	err := c.coder.encode(w, v)
	w.partial--
	return err
}

// opaque is the coder of a struct that has data but no encodable fields, so that all its values would encode
// identically. It rejects such a struct as the whole value, unless the type is registered with vmihailenco/msgpack.
type opaque struct{ *record }

func (c *opaque) encode(w *writer, v reflect.Value) error {
	from := len(w.buf)
	if typeinfo.IsStateless(c.Go) {
		w.dict(0)
	} else if err := w.encoder().EncodeValue(v); err != nil {
		return methodError(c.Go, err)
	}
	if from == w.from && typeinfo.IsEmptyStruct(w.buf[from:]) {
		return c.refuse()
	}
	return nil
}

func (c *opaque) decode(r *reader, v reflect.Value) error {
	switch r.peek() {
	case Nil, Map:
		if r.at == 0 {
			return c.refuse()
		}
		return c.record.decode(r, v)
	}
	return (&libraryCoder{typ: c.Go}).decode(r, v)
}

func (c *opaque) refuse() error { return typeError(c.Go, "has no exported fields") }
