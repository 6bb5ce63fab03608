package msgpack

import (
	"bytes"
	"encoding"
	"reflect"

	"github.com/vmihailenco/msgpack/v5"
)

// byMethods returns the coder for a type with marshaling methods, or nil if t has none. It prefers the methods that
// vmihailenco/msgpack defines. If t has those only for encoding or only for decoding, the other direction is
// handled as if t did not have them.
//
// The second choice is the binary and text marshalers of package encoding. A value round-trips through such a
// marshaler only if t also has the matching unmarshaler.
func (k *state) byMethods(t reflect.Type) coder {
	p := reflect.PointerTo(t)
	reads := has[msgpack.CustomDecoder](p) || has[msgpack.Unmarshaler](p)
	if !writesItself(p) && !reads {
		return k.byData(t)
	}
	own := checkPromoted(t, writesItself, func(t reflect.Type) coder { return &libraryCoder{typ: t} })
	if writesItself(p) && reads {
		return own
	}
	other := k.byData(t)
	if other == nil {
		other = k.byKind(t)
	}
	if reads {
		return splitCoder{other, own}
	}
	if fields, ok := other.(*record); ok {
		fields.anyNames = true
	}
	return splitCoder{own, other}
}

// byData returns the coder for a type that implements encoding.BinaryMarshaler or encoding.TextMarshaler, or nil if
// t implements neither.
func (k *state) byData(t reflect.Type) coder {
	p := reflect.PointerTo(t)
	binary := has[encoding.BinaryMarshaler](p)
	switch {
	case binary && has[encoding.BinaryUnmarshaler](p):
		return byBinary(t)
	case has[encoding.TextMarshaler](p) && has[encoding.TextUnmarshaler](p):
		return byText(t)
	case binary || has[encoding.TextMarshaler](p):
		return &marshalOnlyCoder{*newMarshaler(t, !binary), k.byKind(t)}
	}
	return nil
}

func byText(t reflect.Type) coder {
	return checkPromoted(t, has[encoding.TextMarshaler], func(t reflect.Type) coder {
		return newMarshaler(t, true)
	})
}

func byBinary(t reflect.Type) coder {
	return checkPromoted(t, has[encoding.BinaryMarshaler], func(t reflect.Type) coder {
		return newMarshaler(t, false)
	})
}

// HasMethods reports whether t has a marshal method that takes precedence over its kind.
func HasMethods(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return writesItself(p) || has[encoding.BinaryMarshaler](p) || has[encoding.TextMarshaler](p)
}

func has[I any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[I]()) }

func writesItself(t reflect.Type) bool {
	return has[msgpack.CustomEncoder](t) || has[msgpack.Marshaler](t)
}

// splitCoder encodes with one coder and decodes with another.
type splitCoder struct{ write, read coder }

func (c splitCoder) encode(w *writer, v reflect.Value) error { return c.write.encode(w, v) }
func (c splitCoder) decode(r *reader, v reflect.Value) error { return c.read.decode(r, v) }

// marshaler is the coder of a type that implements the binary or text marshaling interfaces of package encoding.
type marshaler struct {
	typ    reflect.Type
	text   bool
	keeps  bool // the type has pointers, so a value may retain the bytes that it is decoded from
	copies bool // the marshal method has a value receiver, so it cannot retain the address of the value
}

func newMarshaler(t reflect.Type, text bool) *marshaler {
	c := &marshaler{typ: t, text: text, keeps: hasPointers(t)}
	if text {
		c.copies = has[encoding.TextMarshaler](t)
	} else {
		c.copies = has[encoding.BinaryMarshaler](t)
	}
	return c
}

func (c *marshaler) encode(w *writer, v reflect.Value) error {
	b, err := c.marshal(w, v)
	if err == nil {
		w.octets(b)
	}
	return err
}

func (c *marshaler) marshal(w *writer, v reflect.Value) (b []byte, err error) {
	w.shared = w.shared || !c.copies
	if isNil(v) {
		return nil, nil
	}
	p := v.Addr().Interface()
	if c.text {
		b, err = p.(encoding.TextMarshaler).MarshalText()
	} else {
		b, err = p.(encoding.BinaryMarshaler).MarshalBinary()
	}
	return b, methodError(c.typ, err)
}

func isNil(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Map, reflect.Slice, reflect.Func, reflect.Chan, reflect.Pointer, reflect.Interface:
		return v.IsNil()
	}
	return false
}

func (c *marshaler) decode(r *reader, v reflect.Value) error {
	r.expect(octets)
	stored := r.peek()
	if stored != octets && stored != text && stored != null {
		return c.decodeByKind(r, v)
	}
	if c.keeps && !r.shared {
		r.buf = bytes.Clone(r.buf)
		r.shared = true
	}
	b, err := r.octets(c.typ)
	if err != nil || b == nil {
		return err
	}

	// The output of a method is stored as bytes. A string was stored while the field had that type, so it is text.
	p := v.Addr().Interface()
	parser, hasText := p.(encoding.TextUnmarshaler)
	if c.text || (hasText && stored == text) {
		return unmarshal(v, parser.UnmarshalText, b)
	}
	return unmarshal(v, p.(encoding.BinaryUnmarshaler).UnmarshalBinary, b)
}

// decodeByKind decodes a value that was stored before the type gained its methods.
func (c *marshaler) decodeByKind(r *reader, v reflect.Value) error {
	plain := r.kit.methodless[c.typ]
	if plain == nil {
		plain = r.kit.byKind(c.typ)
		r.kit.methodless[c.typ] = plain
	}

	// The map of another struct must not be read as a zero value.
	fits := true
	switch plain := plain.(type) {
	case *opaque, *libraryCoder:
		fits = false
	case *record:
		fits = r.peek() == dict && !plain.hasUnknownName(r)
	}
	if fits {
		return plain.decode(r, v)
	}
	_, err := r.octets(c.typ)
	return err
}

// marshalOnlyCoder is the coder of a type that has a marshal method but no unmarshal method. It accepts only a
// string or byte slice that the method returns unchanged, because no other value would round-trip.
type marshalOnlyCoder struct {
	marshaler
	plain coder
}

func (c *marshalOnlyCoder) encode(w *writer, v reflect.Value) error {
	b, err := c.marshal(w, v)
	if err != nil {
		return err
	}
	switch c.plain.(type) {
	case str:
		if v.String() != string(b) {
			return c.refuse()
		}
	case byteSlice:
		if !bytes.Equal(v.Bytes(), b) {
			return c.refuse()
		}
	default:
		return c.refuse()
	}
	w.octets(b)
	return nil
}

// isVerbatim reports whether the type is a string or a byte slice, whose method may return the value unchanged.
func (c *marshalOnlyCoder) isVerbatim() bool {
	switch c.plain.(type) {
	case str, byteSlice:
		return true
	}
	return false
}

func (c *marshalOnlyCoder) refuse() error {
	return typeError(c.typ, "has a marshal method but no matching unmarshal method")
}

func (c *marshalOnlyCoder) decode(r *reader, v reflect.Value) error { return c.plain.decode(r, v) }

// libraryCoder delegates a type to vmihailenco/msgpack.
type libraryCoder struct {
	typ    reflect.Type
	refers bool // the type uses string interning
}

func (c *libraryCoder) encode(w *writer, v reflect.Value) error {
	from := len(w.buf)
	w.refers = w.refers || c.refers
	if err := w.encoder().EncodeValue(v); err != nil {
		if !writesItself(reflect.PointerTo(c.typ)) {
			return typeError(c.typ, "cannot be encoded as MessagePack")
		}
		return methodError(c.typ, err)
	}
	r := reader{buf: w.buf[from:]}
	values := 0
	for ; values == 0 || r.at < len(r.buf); values++ {
		if err := r.skip(); err != nil {
			return typeError(c.typ, "has a marshal method that produced invalid MessagePack")
		}
	}
	if values > 1 && w.untyped > 0 {
		return typeError(c.typ, "encodes as several values, so it cannot be stored in an interface")
	}
	return nil
}

func (c *libraryCoder) decode(r *reader, v reflect.Value) error {
	if r.null() {
		return nil
	}
	d, err := r.decoder()
	if err != nil {
		return err
	}
	return methodError(c.typ, d.DecodeValue(v))
}
