package msgpack

import "reflect"

// record is the coder of a struct.
type record struct {
	t       reflect.Type
	fields  []*field          // as they are written
	known   map[string]*field // by every name that they are read by
	asArray bool
	omits   bool   // some fields may be left out
	twice   string // a name that two fields have

	shortcuts []shortcut // of the fields
}

func (c *record) put(w *writer, v reflect.Value) error {
	if c.twice != "" {
		return unfit(c.t, "has two fields that are stored as "+c.twice)
	}
	if err := w.enter(v); err != nil {
		return err
	}
	fields := c.fields
	if c.asArray {
		w.list(len(fields))
	} else {
		if c.omits {
			fields = c.kept(w.kit, v)
		}
		w.dict(len(fields))
	}
	for _, f := range fields {
		if !c.asArray {
			w.text(f.name)
		}
		at, ok := f.in(v, false)
		if !ok {
			return below(f.name, unfit(c.t, "has no place for the nil that is embedded"))
		}
		if err := f.coder.put(w, at); err != nil {
			return below(f.name, err)
		}
	}
	w.leave(v)
	return nil
}

// kept are the fields that are not left out.
func (c *record) kept(k *kit, v reflect.Value) []*field {
	kept := make([]*field, 0, len(c.fields))
	for _, f := range c.fields {
		if at, ok := f.in(v, false); ok && (!f.omit || !k.empty(at)) {
			kept = append(kept, f)
		}
	}
	return kept
}

// empty is what omitempty means.
func (k *kit) empty(v reflect.Value) bool {
	if z, ok := reflect.TypeAssert[interface{ IsZero() bool }](v.Addr()); ok {
		return z.IsZero()
	}
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice:
		return v.Len() == 0
	case reflect.Struct:
		if c, ok := k.of(v.Type()).(*record); ok {
			return len(c.kept(k, v)) == 0
		}
	}
	return v.IsZero()
}

func (c *record) take(r *reader, v reflect.Value) error {
	h, err := r.next()
	if err != nil || h.kind == null {
		return err
	}
	if err := r.enter(); err != nil {
		return err
	}
	switch h.kind {
	case dict:
		err = c.takeNamed(r, v, int(h.n))
	case list:
		err = c.takeList(r, v, int(h.n))
	default:
		err = mismatch(c.t, h)
	}
	r.leave()
	return err
}

// takeNamed reads fields by their names and passes those that are not known.
func (c *record) takeNamed(r *reader, v reflect.Value, n int) error {
	i, err := c.takeInOrder(r, v, n)
	if err != nil {
		return err
	}
	for ; i < n; i++ {
		name, err := r.octets(reflect.TypeFor[string]())
		if err != nil {
			return err
		}
		var f *field
		if i < len(c.fields) && c.fields[i].name == string(name) { // most come in their order
			f = c.fields[i]
		} else if f = c.known[string(name)]; f == nil {
			if err := r.skip(); err != nil {
				return err
			}
			continue
		}
		if err := f.take(r, v); err != nil {
			return err
		}
	}
	return nil
}

// takeList reads all fields in their order, or none.
func (c *record) takeList(r *reader, v reflect.Value, n int) error {
	if n == 0 {
		return nil
	}
	if n != len(c.fields) {
		return unfit(c.t, "has another number of fields")
	}
	for _, f := range c.fields {
		if err := f.take(r, v); err != nil {
			return err
		}
	}
	return nil
}

func (f *field) take(r *reader, v reflect.Value) error {
	at, _ := f.in(v, true)
	return below(f.name, f.coder.take(r, at))
}
