package msgpack

import "reflect"

// record is the coder of a struct.
type record struct {
	typ       reflect.Type
	fields    []*field          // in encoding order
	known     map[string]*field // by every name that the decoder accepts
	asArray   bool
	omits     bool   // some fields may be omitted
	duplicate string // a name that two fields share, or ""

	fastFields []fastField // parallel to fields
}

func (c *record) encode(w *writer, v reflect.Value) error {
	if c.duplicate != "" {
		return typeError(c.typ, "has two fields with the encoded name "+c.duplicate)
	}
	if err := w.enter(v); err != nil {
		return err
	}
	fields := c.fields
	if c.asArray {
		w.list(len(fields))
	} else {
		if c.omits {
			fields = c.presentFields(w.kit, v)
		}
		w.dict(len(fields))
	}
	i := 0 // the index of f in c.fields
	for _, f := range fields {
		for c.fields[i] != f {
			i++
		}
		s := &c.fastFields[i]
		if !c.asArray {
			w.buf = append(w.buf, s.key...)
		}
		if v.CanAddr() && w.encodeFast(s, v) {
			continue
		}
		at, ok := f.in(v, false)
		if !ok {
			return prefixPath(f.name, typeError(c.typ, "has a nil embedded pointer, which cannot be encoded"))
		}
		if err := f.coder.encode(w, at); err != nil {
			return prefixPath(f.name, err)
		}
	}
	w.leave(v)
	return nil
}

// presentFields returns the fields of v to encode. It leaves out empty omitempty fields and fields of nil embedded
// pointers.
func (c *record) presentFields(k *state, v reflect.Value) []*field {
	kept := make([]*field, 0, len(c.fields))
	for _, f := range c.fields {
		if at, ok := f.in(v, false); ok && (!f.omit || !k.empty(at)) {
			kept = append(kept, f)
		}
	}
	return kept
}

// empty reports whether v is empty for the purposes of omitempty.
func (k *state) empty(v reflect.Value) bool {
	if z, ok := reflect.TypeAssert[interface{ IsZero() bool }](v.Addr()); ok {
		return z.IsZero()
	}
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice:
		return v.Len() == 0
	case reflect.Struct:
		if c, ok := k.coderFor(v.Type()).(*record); ok {
			return len(c.presentFields(k, v)) == 0
		}
	}
	return v.IsZero()
}

func (c *record) decode(r *reader, v reflect.Value) error {
	h, err := r.next()
	if err != nil || h.kind == null {
		return err
	}
	if err := r.enter(); err != nil {
		return err
	}
	switch h.kind {
	case dict:
		err = c.decodeNamed(r, v, int(h.bits))
	case list:
		err = c.decodeList(r, v, int(h.bits))
	default:
		err = mismatch(c.typ, h)
	}
	r.leave()
	return err
}

// decodeNamed decodes n map entries into the fields of v by name, and skips unknown names.
func (c *record) decodeNamed(r *reader, v reflect.Value, n int) error {
	i, err := c.decodeInOrder(r, v, n)
	if err != nil {
		return err
	}
	for ; i < n; i++ {
		name, err := r.octets(reflect.TypeFor[string]())
		if err != nil {
			return err
		}
		var f *field
		if i < len(c.fields) && c.fields[i].name == string(name) { // most fields arrive in order
			f = c.fields[i]
		} else {
			f = c.known[string(name)]
		}
		if f == nil || f.isOverridden(v) {
			r.skipped = true
			if err := r.skip(); err != nil {
				return err
			}
			continue
		}
		if err := f.decode(r, v); err != nil {
			return err
		}
	}
	return nil
}

// isOverridden reports whether the field has an alias, and has received a value under one of its names.
//
// A struct has both names if a release that knows only the alias has updated it. That release has written the alias
// first, with a zero unless it has set the field, and has kept the other name with its outdated value.
func (f *field) isOverridden(v reflect.Value) bool {
	if !f.aliased {
		return false
	}
	at, ok := f.in(v, false)
	return ok && !at.IsZero()
}

// hasUnknownName reports whether the next value is a map with a name that c lacks. It does not advance r.
func (c *record) hasUnknownName(r *reader) bool {
	n, isMap, rest, _ := CutHeader(r.buf[r.at:])
	for ; isMap && n > 0; n-- {
		var key []byte
		key, rest = CutValue(rest)
		if c.known[string(TextOf(key))] == nil {
			return true
		}
		_, rest = CutValue(rest)
	}
	return false
}

// decodeList decodes an array of n elements into the fields of v by position. n must be 0 or the number of fields.
func (c *record) decodeList(r *reader, v reflect.Value, n int) error {
	if n == 0 {
		return nil
	}
	if n != len(c.fields) {
		return typeError(c.typ, "has a different number of fields than the encoded array")
	}
	for _, f := range c.fields {
		if err := f.decode(r, v); err != nil {
			return err
		}
	}
	return nil
}

func (f *field) decode(r *reader, v reflect.Value) error {
	at, _ := f.in(v, true)
	return prefixPath(f.name, f.coder.decode(r, at))
}
