package msgpack

import (
	"reflect"
	"slices"
	"unsafe"
)

// record is the coder of a struct.
type record struct {
	typ       reflect.Type
	fields    []*field          // in encoding order
	known     map[string]*field // by every name that the decoder accepts
	optional  []*field          // those of fields that may be omitted
	excluded  []string          // the names of the fields that a tag omits
	anyNames  bool              // no stored name is an error, because the type has no data or chooses its own names
	asArray   bool
	duplicate string // a name that two fields share, or ""

	fastFields []fastField // parallel to fields
	isFlat     bool        // the struct is encoded as a map whose fields are all plain
}

func (c *record) encode(w *writer, v reflect.Value) error {
	if c.isFlat && w.depth < cycleCheckDepth {
		w.buf = c.appendFlat(w.buf, unsafe.Pointer(v.UnsafeAddr()))
		return w.checkLength()
	}
	if c.duplicate != "" {
		return typeError(c.typ, "has two fields with the encoded name "+c.duplicate)
	}
	if err := w.enter(v); err != nil {
		return err
	}
	if c.asArray {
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
			at, _ := f.in(v, false) // a field of a nil embedded pointer is not present
			if err := f.coder.encode(w, at); err != nil {
				return PrefixPath(f.name, err)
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
	at, ok := f.in(v, false)
	if !ok || !f.omit {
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
	if z, ok := reflect.TypeAssert[zeroer](v.Addr()); ok {
		return z.IsZero()
	}
	if c, ok := k.coderFor(v.Type()).(*record); ok {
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
	decoded, passed, err := c.decodeInOrder(r, v, n)
	if err != nil {
		return err
	}
	if decoded < n {
		r.irregular = true
		return c.decodeRest(r, v, passed, decoded, n)
	}
	hasAll := n == len(c.fields) && len(c.optional) == 0 && !c.asArray // the common case saves a call
	if r.tracksForm && !hasAll && !c.wouldWrite(r.kit, v, passed, n) {
		r.irregular = true
	}
	return nil
}

// wouldWrite reports whether the encoder is certain to write the same n fields that decodeInOrder has decoded into v.
func (c *record) wouldWrite(k *state, v reflect.Value, passed, n int) bool {
	if c.asArray {
		return false
	}
	for _, f := range c.fields[passed:] {
		if !f.optional {
			return false
		}
	}
	written := len(c.fields)
	for _, f := range c.optional {
		if !f.isPresent(k, v) {
			written--
			continue
		}

		// A zero that is written, such as an array, may not have been stored. The count would then hide a stored field
		// that is omitted.
		if at, _ := f.in(v, false); n < len(c.fields) && at.IsZero() {
			return false
		}
	}
	return written == n
}

// decodeRest continues after decodeInOrder, with its results.
func (c *record) decodeRest(r *reader, v reflect.Value, passed, decoded, n int) error {
	var few [32]bool
	present := append(few[:0], make([]bool, len(c.fields))...)
	for i := range passed {
		present[i] = true
	}
	var unknown unknownFields
	zeros := make([]storedField, 0, 4)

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

// find returns the field that is decoded from name, or nil. Most fields arrive in order, so it tries the one at next first.
func (c *record) find(name []byte, next int) *field {
	if next < len(c.fields) && c.fields[next].name == string(name) {
		return c.fields[next]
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
