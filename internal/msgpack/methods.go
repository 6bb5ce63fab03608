package msgpack

import (
	"bytes"
	"encoding"
	"reflect"

	"github.com/residedb/reside/internal/typeinfo"
)

// byMethods returns the coder for a type with marshaling methods.
func (k *state) byMethods(t *typeinfo.Type) coder {
	write := k.byMethod(t, t.Write)
	if t.Write == t.Read {
		return write
	}
	read := k.byMethod(t, t.Read)
	if t.Read == "" && t.Write != typeinfo.MsgpackMethod {
		return &marshalOnlyCoder{read, t.Write}
	}
	if fields, ok := read.(*record); ok { // the marshal method chooses the names
		fields.anyNames = true
	}
	return splitCoder{write, read}
}

// byMethod returns the coder that calls the given methods of t, or none.
func (k *state) byMethod(t *typeinfo.Type, method typeinfo.Method) coder {
	switch method {
	case "":
		return k.coderFor(t.Go, t.ByKind())
	case typeinfo.MsgpackMethod:
		return &libraryCoder{typ: t.Go, refers: t.IsInterned, hasMethod: t.Write == method && !t.IsInterned}
	}
	c := &marshaler{typ: t, method: method, keeps: hasPointers(t.Go)}
	c.copies = t.Go.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	if method == typeinfo.BinaryMethod {
		c.copies = t.Go.Implements(reflect.TypeFor[encoding.BinaryMarshaler]())
	}
	return c
}

// inherited is the coder of a struct that is stored field by field in spite of an inherited marshal method. Earlier
// releases have used that method while the other fields were zero.
type inherited struct {
	coder
	former coder
	typ    *typeinfo.Type
}

func (c *inherited) decode(r *reader, v reflect.Value) error {
	isWhole := r.depth == 0
	if hasName(c.typ, r.buf[r.at:], true) && (!isWhole || IsOneValue(r.buf)) {
		return c.coder.decode(r, v)
	}
	if former, ok := c.former.(*marshaler); ok && isWhole && former.method == typeinfo.BinaryMethod && former.copies {
		r.at = len(r.buf) // such a value has no MessagePack around it
		r.shared = true
		return DecodeBinary(bytes.Clone(r.buf), v.Addr().Interface())
	}
	return c.former.decode(r, v)
}

// hasName reports whether b starts with a map that has a name which the struct t knows, or which it does not know.
func hasName(t *typeinfo.Type, b []byte, known bool) bool {
	kind, n, rest := CutHeader(b)
	for ; kind == Map && n > 0 && len(rest) > 0; n-- {
		var key []byte
		key, rest = CutValue(rest)
		if (t.Find(TextOf(key)) != nil) == known {
			return true
		}
		_, rest = CutValue(rest)
	}
	return false
}

// splitCoder encodes with one coder and decodes with another.
type splitCoder struct{ write, read coder }

func (c splitCoder) encode(w *writer, v reflect.Value) error { return c.write.encode(w, v) }
func (c splitCoder) decode(r *reader, v reflect.Value) error { return c.read.decode(r, v) }

// marshaler is the coder of a type that implements the binary or text marshaling interfaces of package encoding.
type marshaler struct {
	typ    *typeinfo.Type
	method typeinfo.Method
	keeps  bool // the type has pointers, so a value may retain the bytes that it is decoded from
	copies bool // the marshal method has a value receiver, so it cannot retain the address of the value
}

func (c *marshaler) encode(w *writer, v reflect.Value) error {
	w.shared = w.shared || !c.copies

	// In an interface, bytes would be of no use without their type.
	if w.untyped > 0 && !isNil(v) {
		switch {
		case !w.mode.isHashed() && typeinfo.Has[encoding.TextMarshaler](v.Type()):
			w.shared = true
			b, err := AppendText(nil, v, w.mode)
			w.text(string(b))
			return err
		case w.mode < Hashed:
			return typeError(v.Type(), "in an interface would be returned as bytes; convert it to a string, or use a concrete type")
		}
	}
	b, err := marshal(v, c.method)
	w.octets(b)
	return err
}

// marshal calls the given method of the addressable value v, unless that is nil.
func marshal(v reflect.Value, method typeinfo.Method) (b []byte, err error) {
	switch {
	case isNil(v):
		return nil, nil
	case method == typeinfo.TextMethod:
		b, err = v.Addr().Interface().(encoding.TextMarshaler).MarshalText()
	default:
		b, err = v.Addr().Interface().(encoding.BinaryMarshaler).MarshalBinary()
	}
	return b, methodError(v.Type(), err)
}

func isNil(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Map, reflect.Slice, reflect.Func, reflect.Chan, reflect.Pointer, reflect.Interface:
		return v.IsNil()
	}
	return false
}

func (c *marshaler) decode(r *reader, v reflect.Value) (err error) {
	const uuidSize = 16
	if r.depth == 0 && len(r.buf) == uuidSize && typeinfo.IsUUID(c.typ.Go) { // it has no MessagePack around it
		r.at = copy(v.Bytes(), r.buf)
		return nil
	}
	stored := r.peek()
	if stored != Bytes && stored != String && stored != Nil {
		return c.decodeByKind(r, v)
	}
	if c.keeps && !r.shared {
		r.buf = bytes.Clone(r.buf)
		r.shared = true
	}
	b, err := r.octets(c.typ.Go)
	if err != nil || b == nil {
		return err
	}
	if stored == Bytes && len(b) == uuidSize && c.method == typeinfo.TextMethod && typeinfo.IsUUID(c.typ.Go) {
		copy(v.Bytes(), b)
		return nil
	}

	// The output of a method is stored as bytes. A string was stored while the field had that type, so it is text.
	p := v.Addr().Interface()
	parser, hasText := p.(encoding.TextUnmarshaler)
	if c.method == typeinfo.TextMethod || (hasText && stored == String) {
		return unmarshal(v, parser.UnmarshalText, b)
	}
	return unmarshal(v, p.(encoding.BinaryUnmarshaler).UnmarshalBinary, b)
}

// decodeByKind decodes a value that was stored before the type gained its methods.
func (c *marshaler) decodeByKind(r *reader, v reflect.Value) error {
	plain := r.kit.byMethod(c.typ, "")

	// The map of another struct must not be read as a zero value.
	fits := true
	switch plain := plain.(type) {
	case *opaque, *libraryCoder:
		fits = false
	case *record:
		fits = r.peek() == Map && !hasName(plain.Type, r.buf[r.at:], false)
	}
	if fits {
		return plain.decode(r, v)
	}
	_, err := r.octets(c.typ.Go)
	return err
}

// unmarshal calls method, an unmarshal method of v. If v begins with an embedded pointer, the method may be that of the
// pointer, which is nil. Only its panic tells it from a method of v itself, which may want to leave the pointer nil.
func unmarshal(v reflect.Value, method func([]byte) error, b []byte) error {
	isPointer := v.Kind() == reflect.Struct && v.NumField() > 0 && v.Field(0).Kind() == reflect.Pointer
	if !isPointer || !v.Type().Field(0).Anonymous {
		return methodError(v.Type(), method(b))
	}
	if returned, err := tryUnmarshal(method, b); returned {
		return methodError(v.Type(), err)
	}
	embedded := typeinfo.Settable(v.Field(0))
	embedded.Set(reflect.New(embedded.Type().Elem()))
	return methodError(v.Type(), method(b))
}

func tryUnmarshal(method func([]byte) error, b []byte) (returned bool, _ error) {
	defer func() { _ = recover() }()
	err := method(b)
	return true, err
}

// marshalOnlyCoder is the coder of a string or a byte slice that has a marshal method but no unmarshal method. It
// stores the value itself: as the bytes that a method returns if they are the same, and otherwise by its kind.
type marshalOnlyCoder struct {
	coder
	method typeinfo.Method
}

func (c *marshalOnlyCoder) encode(w *writer, v reflect.Value) error {
	if v.Kind() == reflect.String && (w.untyped == 0 || w.mode.isHashed()) {
		w.shared = true
		if b, err := marshal(v, c.method); err == nil && string(b) == v.String() {
			w.octets(b)
			return nil
		}
	}
	return c.coder.encode(w, v)
}

// libraryCoder delegates a type to vmihailenco/msgpack.
type libraryCoder struct {
	typ       reflect.Type
	refers    bool // the type uses string interning
	hasMethod bool // a method of the type encodes it
}

func (c *libraryCoder) encode(w *writer, v reflect.Value) error {
	if !w.checksLosses() && !c.hasMethod && isNil(v) { // such as a function
		w.null()
		return nil
	}
	from := len(w.buf)
	w.refers = w.refers || c.refers
	if err := w.encoder().EncodeValue(v); err != nil {
		if !c.hasMethod {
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
