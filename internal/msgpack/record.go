package msgpack

import (
	"reflect"
	"slices"
)

// record is the coder of a struct.
type record struct {
	typ       reflect.Type
	fields    []*field          // in encoding order
	known     map[string]*field // by every name that the decoder accepts
	excluded  []string          // the names of the fields that a tag omits
	anyNames  bool              // no stored name is an error, because the type has no data or chooses its own names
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
			return PrefixPath(f.name, typeError(c.typ, "has a nil embedded pointer, which cannot be encoded"))
		}
		if err := f.coder.encode(w, at); err != nil {
			return PrefixPath(f.name, err)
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
		if f.isPresent(k, v) {
			kept = append(kept, f)
		}
	}
	return kept
}

func (f *field) isPresent(k *state, v reflect.Value) bool {
	at, ok := f.in(v, false)
	return ok && (!f.omit || !k.empty(at))
}

// wouldWrite reports whether the encoding of v is a map of n entries, provided that v has been decoded from n of its
// own fields.
func (c *record) wouldWrite(k *state, v reflect.Value, n int) bool {
	if c.asArray {
		return false
	}
	if !c.omits {
		return n == len(c.fields)
	}
	for _, f := range c.fields {
		if f.isPresent(k, v) {
			n--
		}
	}
	return n == 0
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
		r.irregular = true
		return err
	}
	if err := r.enter(); err != nil {
		return err
	}
	switch h.kind {
	case dict:
		err = c.decodeNamed(r, v, int(h.bits))
		if r.tracksForm && !c.wouldWrite(r.kit, v, int(h.bits)) {
			r.irregular = true
		}
	case list:
		err = c.decodeList(r, v, int(h.bits))
		if !c.asArray || int(h.bits) != len(c.fields) {
			r.irregular = true
		}
	default:
		err = mismatch(c.typ, h)
	}
	r.leave()
	return err
}

// decodeNamed decodes n map entries into the fields of v by name, and skips unknown names.
func (c *record) decodeNamed(r *reader, v reflect.Value, n int) error {
	decoded, err := c.decodeInOrder(r, v, n)
	if err != nil || decoded == n {
		return err
	}
	return c.decodeRest(r, v, decoded, n)
}

// decodeRest is like decodeNamed after the given number of leading fields have been decoded.
func (c *record) decodeRest(r *reader, v reflect.Value, decoded, n int) error {
	var few [32]bool
	present := append(few[:0], make([]bool, len(c.fields))...)
	for i := range decoded {
		present[i] = true
	}
	var unknown unknownFields
	zeros := make([]storedField, 0, 4)

	next := decoded // the first field that may follow in the encoder's order
	for range n - decoded {
		name, err := r.octets(reflect.TypeFor[string]())
		if err != nil {
			return err
		}
		f := c.find(name, next)
		if f == nil || f.first < next || f.name != string(name) || !f.isWritten {
			r.irregular = true
		}
		if f != nil && !f.isOverridden(v) {
			if err := f.decode(r, v); err != nil {
				return err
			}
			for i := f.first; i < f.end; i++ {
				present[i] = true
			}
			next = f.end
			continue
		}

		from := r.at
		if err := r.skip(); err != nil {
			return err
		}
		r.skipped = true
		if f != nil || c.ignores(r, name) {
			continue
		}
		unknown.count++
		if unknown.count == 1 {
			unknown.first = name
		}
		if unknown.hasData {
			continue
		}
		if value := r.buf[from:r.at]; LooksZero(value) {
			zeros = append(zeros, storedField{name, value})
		} else {
			unknown.hasData = true
			unknown.nonzero = name
		}
	}
	if unknown.count == 0 {
		return nil
	}
	return c.checkUnknown(r, v, n, present, &unknown, zeros)
}

// maxOmitted is the number of omitted fields that find skips before it uses the map.
const maxOmitted = 4

// find returns the field that is decoded from name, or nil. Most fields arrive in order, so it tries those at next first.
func (c *record) find(name []byte, next int) *field {
	for _, f := range c.fields[next:min(next+maxOmitted+1, len(c.fields))] {
		if f.name == string(name) {
			return f
		}
	}
	return c.known[string(name)]
}

// ignores reports whether the program knows that the struct lacks the stored field with the given name.
func (c *record) ignores(r *reader, name []byte) bool {
	isExcluded := slices.ContainsFunc(c.excluded, func(excluded string) bool { return excluded == string(name) })
	return isExcluded || (r.accepted != nil && r.accepted[FieldName{c.typ, string(name)}])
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
	return PrefixPath(f.name, f.coder.decode(r, at))
}
