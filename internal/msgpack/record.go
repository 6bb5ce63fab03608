package msgpack

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/typeinfo"
)

// record is the coder of a struct.
type record struct {
	*typeinfo.Type
	fields   []*field // in encoding order
	all      []*field // parallel to Type.All
	anyNames bool     // no stored name is an error, because the type has no data or chooses its own names

	fastFields []fastField // parallel to fields
	isFlat     bool        // the struct is encoded as a map whose fields are all plain
}

func (c *record) encode(w *writer, v reflect.Value) error {
	if c.isFlat && w.depth < cycleCheckDepth {
		w.buf = c.appendFlat(w.buf, unsafe.Pointer(v.UnsafeAddr()))
		return w.checkLength()
	}
	if c.Duplicate != "" {
		return typeError(c.Go, "has two fields with the encoded name "+c.Duplicate)
	}
	if err := w.enter(v); err != nil {
		return err
	}
	if c.AsArray {
		return c.encodeList(w, v)
	}

	from := len(w.buf)
	w.dict(len(c.fields))
	base := unsafe.Pointer(v.UnsafeAddr())
	written := len(c.fields)
	for i := 0; i < len(c.fields); {
		if c.fastFields[i].isPlain {
			b, n, omitted := appendFields(w.buf, c.fastFields[i:], base)
			w.buf = b
			written -= omitted
			i += n
			continue
		}

		if f := c.fields[i]; f.optional && !f.isPresent(w.kit, v) {
			written--
		} else {
			w.buf = c.fastFields[i].appendKey(w.buf)
			at, _ := f.In(v, false) // a field of a nil embedded pointer is not present
			if err := f.coder.encode(w, at); err != nil {
				return PrefixPath(f.Name, err)
			}
		}
		i++
	}
	if written < len(c.fields) {
		w.buf = shortenMap(w.buf, from, written)
	}
	w.leave(v)
	return nil
}

// encodeList encodes the fields of v, which the caller has entered, as an array.
func (c *record) encodeList(w *writer, v reflect.Value) error {
	w.list(len(c.fields))
	for _, f := range c.fields {
		at, ok := f.In(v, false)
		if !ok {
			return PrefixPath(f.Name, typeError(c.Go, "has a nil embedded pointer, which cannot be encoded"))
		}
		if err := f.coder.encode(w, at); err != nil {
			return PrefixPath(f.Name, err)
		}
	}
	w.leave(v)
	return nil
}

// shortenMap changes the header of the map at the end of b, which starts at from, to have only n entries.
func shortenMap(b []byte, from, n int) []byte {
	if b[from]&^0x0f == codeFixedDict {
		b[from] = codeFixedDict | byte(n)
		return b
	}
	entries := b[from+1+forms[b[from]-codeNil].width:]
	return append(AppendHeader(b[:from], n, true), entries...)
}

// isPresent reports whether the field of the struct v is encoded. An empty omitempty field is not, nor is a field of a
// nil embedded pointer.
func (f *field) isPresent(k *state, v reflect.Value) bool {
	at, ok := f.In(v, false)
	if !ok || !f.OmitEmpty {
		return ok
	}
	if f.decidesEmpty || at.Kind() == reflect.Struct {
		return !k.empty(at)
	}
	return !isEmptyKind(at)
}

// A zeroer decides itself whether it is empty.
type zeroer interface{ IsZero() bool }

// empty reports whether v is empty for the purposes of omitempty.
func (k *state) empty(v reflect.Value) bool {
	var c coder
	if v.Kind() == reflect.Struct {
		c = k.rootFor(v.Type()).coder
	}
	_, isInherited := c.(*inherited) // then IsZero may consider only the embedded field
	if z, ok := reflect.TypeAssert[zeroer](v.Addr()); ok && !isInherited {
		return z.IsZero()
	}
	if c, ok := c.(*record); ok {
		return !slices.ContainsFunc(c.fields, func(f *field) bool { return f.isPresent(k, v) })
	}
	return isEmptyKind(v)
}

func isEmptyKind(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice:
		return v.Len() == 0
	}
	return v.IsZero()
}

func (c *record) decode(r *reader, v reflect.Value) error {
	if n, ok := r.shortDict(); ok { // the common case saves a call
		err := c.decodeNamed(r, v, n)
		r.leave()
		return err
	}
	h, err := r.next()
	if err != nil || h.kind == Nil {
		return err
	}
	if err := r.enter(); err != nil {
		return err
	}
	switch h.kind {
	case Map:
		err = c.decodeNamed(r, v, int(h.bits))
	case Array:
		err = c.decodeList(r, v, int(h.bits))
	default:
		err = mismatch(c.Go, h)
	}
	r.leave()
	return err
}

// decodeNamed decodes n map entries into the fields of v by name, and skips unknown names.
func (c *record) decodeNamed(r *reader, v reflect.Value, n int) error {
	decoded, passed, err := c.decodeInOrder(r, v, n)
	if err != nil || decoded == n {
		return err
	}
	return c.decodeRest(r, v, passed, decoded, n)
}

// decodeRest continues after decodeInOrder, with its results.
func (c *record) decodeRest(r *reader, v reflect.Value, passed, decoded, n int) error {
	var few [32]bool
	s := typeinfo.Stored{Decoded: append(few[:0], make([]bool, len(c.all))...), HasKnown: decoded > 0}
	unknown := make([]typeinfo.UnknownField, 0, 4)

	next := passed
	for range n - decoded {
		name, err := r.octets(reflect.TypeFor[string]())
		if err != nil {
			return err
		}
		f := c.find(name, next)
		if f != nil && !f.isOverridden(v) {
			if err := f.decode(r, v); err != nil {
				return err
			}
			s.Decoded[f.ID] = true
			s.HasKnown = true
			next = f.ID + 1
			continue
		}

		from := r.at
		if err := r.skip(); err != nil {
			return err
		}
		r.skipped = true
		if f != nil || c.Excludes(name) || (r.accepted != nil && r.accepted[FieldName{c.Go, string(name)}]) {
			s.HasKnown = true
		} else if len(unknown) < typeinfo.MaxUnknown {
			unknown = append(unknown, unknownField(name, r.buf[from:r.at]))
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	for i, f := range c.fields[:passed] {
		at, ok := f.In(v, false) // an omitted field has stayed empty
		s.Decoded[i] = s.Decoded[i] || !f.OmitEmpty || (ok && !typeinfo.IsEmpty(at))
	}
	s.Unknown = unknown
	return c.checkUnknown(r, s)
}

// find returns the field that is decoded from name, or nil. Most fields arrive in order, so it tries the one at next first.
func (c *record) find(name []byte, next int) *field {
	if next < len(c.fields) && c.fields[next].Name == string(name) {
		return c.fields[next]
	}
	if f := c.Names[string(name)]; f != nil {
		return c.all[f.ID]
	}
	return nil
}

// isOverridden reports whether the field has an alias, and has received a value under one of its names.
//
// A struct has both names if a release that knows only the alias has updated it. That release has written the alias
// first, with a zero unless it has set the field, and has kept the other name with its outdated value.
func (f *field) isOverridden(v reflect.Value) bool {
	if f.Alias == "" {
		return false
	}
	at, ok := f.In(v, false)
	return ok && !at.IsZero()
}

// decodeList decodes an array of n elements into the fields of v by position. n must be 0 or the number of fields.
func (c *record) decodeList(r *reader, v reflect.Value, n int) error {
	if n == 0 {
		return nil
	}
	if n != len(c.fields) {
		return typeError(c.Go, "has a different number of fields than the encoded array")
	}
	for _, f := range c.fields {
		if err := f.decode(r, v); err != nil {
			return err
		}
	}
	return nil
}

func (f *field) decode(r *reader, v reflect.Value) error {
	at, _ := f.In(v, true)
	return PrefixPath(f.Name, f.coder.decode(r, at))
}
