package msgpack

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"reflect"
	"sync"
)

// interfaceCoder is the coder of an interface type.
type interfaceCoder struct{ typ reflect.Type }

func (c *interfaceCoder) encode(w *writer, v reflect.Value) error {
	if v.IsNil() || c.typ == reflect.TypeFor[sync.Locker]() {
		w.null()
		return nil
	}
	if c.isError() {
		if w.mode == Exact {
			return typeError(c.typ, "would keep only its text")
		}
		w.text(v.Interface().(error).Error())
		return nil
	}
	from := len(w.buf)
	if err := w.any(v.Interface()); err != nil {
		return err
	}
	if c.typ.NumMethod() > 0 && kindOf(w.buf[from]) != Extension {
		return typeError(c.typ, "is an interface with methods, so the type of its value would be lost; "+
			`omit such a field with the tag msgpack:"-", or use a codec that stores the type`)
	}
	return nil
}

func (c *interfaceCoder) isError() bool { return c.typ == reflect.TypeFor[error]() }

// isKey reports whether x is comparable, and so can be a Go map key.
func isKey(x any) bool { return x == nil || reflect.ValueOf(x).Comparable() }

// any encodes x, which will be decoded without type information.
func (w *writer) any(x any) error {
	w.untyped++
	err := w.dynamic(x)
	w.untyped--
	return err
}

func (w *writer) dynamic(value any) error {
	switch x := value.(type) {
	case nil:
		w.null()
		return nil
	case string:
		w.text(x)
		return nil
	case bool:
		w.truth(x)
		return nil
	case int:
		if w.mode != Exact {
			w.signed(int64(x))
			return nil
		}
	case float64:
		w.double(x)
		return nil
	case map[string]any:
		if x != nil && w.depth < cycleCheckDepth {
			return encodeMap(w, x, (*writer).any)
		}
	case []any:
		if x != nil && w.depth < cycleCheckDepth {
			return encodeList(w, x, (*writer).any)
		}
	}
	v := reflect.New(reflect.TypeOf(value)).Elem() // coders need an addressable value
	v.Set(reflect.ValueOf(value))
	root := w.kit.rootFor(v.Type())
	if err := root.check(w.mode); err != nil && w.checksLosses() {
		return err
	}
	from := len(w.buf)
	if err := root.coder.encode(w, v); err != nil {
		return err
	}
	return w.checkDynamic(v.Type(), from)
}

// checkDynamic checks w.buf[from:], the encoding of a value of type t in an interface, as the mode requires.
func (w *writer) checkDynamic(t reflect.Type, from int) error {
	if w.mode != Exact && w.mode != Member {
		return nil
	}
	encoded := w.buf[from:]
	r := reader{kit: w.kit, buf: encoded, keepsWidth: w.mode == Member}
	decoded, err := r.any()
	if err != nil {
		return err
	}
	if w.mode == Exact {
		if reflect.TypeOf(decoded) != t {
			return typeError(t, fmt.Sprintf("in an interface would be decoded as %T", decoded))
		}
		return nil
	}

	again := writer{kit: w.kit, output: output{limit: maxLength, mode: Lookup}}
	if again.any(decoded) != nil || !bytes.Equal(again.buf, encoded) {
		return typeError(t, fmt.Sprintf("in an interface would be returned as a %T, which would not be found; "+
			"use a concrete type, or a codec", decoded))
	}
	return nil
}

func (c *interfaceCoder) decode(r *reader, v reflect.Value) error {
	x, err := r.any()
	if err != nil || x == nil {
		return err
	}
	if s, ok := x.(string); ok && c.isError() {
		x = errors.New(s)
	}
	if !reflect.TypeOf(x).AssignableTo(c.typ) {
		return typeError(c.typ, "is an interface that the decoded value does not implement")
	}
	v.Set(reflect.ValueOf(x))
	return nil
}

// any decodes the next value into the default Go type for its MessagePack type.
func (r *reader) any() (any, error) {
	from := r.at
	head, err := r.next()
	if err != nil {
		return nil, err
	}
	if r.keepsWidth && (head.kind == Int || head.kind == Uint) {
		return integerOfWidth(head, r.buf[from:r.at]), nil
	}
	switch head.kind {
	case Bool:
		return head.bits != 0, nil
	case Int:
		return int64(head.bits), nil
	case Uint:
		if head.bits > math.MaxInt64 {
			return head.bits, nil
		}
		return int64(head.bits), nil
	case Float32:
		return math.Float32frombits(uint32(head.bits)), nil
	case Float64:
		return math.Float64frombits(head.bits), nil
	case String:
		return r.copyText(r.bytes(head)), nil
	case Bytes:
		return append([]byte{}, r.bytes(head)...), nil
	case Array:
		return decodeList(r, int(head.bits), (*reader).any)
	case Map:
		return r.anyDict(int(head.bits))
	case Extension:
		return r.anyExtension(from, head)
	}
	return nil, nil
}

// isInt reports whether b, which has been read as h, is the encoding of an int.
func isInt(h head, b []byte) bool {
	n := int64(h.bits)
	fits := int64(int(n)) == n && (h.kind == Int || (h.kind == Uint && n >= 0))
	return fits && bytes.Equal(b, appendSigned(make([]byte, 0, 9), n))
}

// integerOfWidth returns the integer b, which has been read as h, in a type that is encoded as b.
func integerOfWidth(h head, b []byte) any {
	n := int64(h.bits)
	if isInt(h, b) && b[0] != codeInt8+3 {
		return int(n)
	}
	switch b[0] {
	case codeInt8:
		return int8(n)
	case codeInt8 + 1:
		return int16(n)
	case codeInt8 + 2:
		return int32(n)
	case codeUint8:
		return uint8(n)
	case codeUint8 + 1:
		return uint16(n)
	case codeUint8 + 2:
		return uint32(n)
	case codeUint8 + 3:
		return h.bits
	}
	return n
}

// anyDict decodes a map of n entries as map[string]any or, if it has a non-string key, as map[any]any.
func (r *reader) anyDict(n int) (any, error) {
	if err := r.enterFor(2 * n); err != nil {
		return nil, err
	}
	defer r.leave()
	named := make(map[string]any, n)
	for i := range n {
		if next := r.peek(); next != String && next != Bytes { // marshaling methods produce bin keys
			return r.otherDict(named, n-i)
		}
		key, err := r.octets(reflect.TypeFor[string]())
		if err != nil {
			return nil, err
		}
		if named[r.copyText(key)], err = r.any(); err != nil {
			return nil, err
		}
	}
	return named, nil
}

// otherDict finishes decoding a map that turned out to have a non-string key. named holds the entries decoded so
// far, and n is the number that remain. It returns a map[any]any with all of them.
func (r *reader) otherDict(named map[string]any, n int) (any, error) {
	all := make(map[any]any, len(named)+n)
	for key, x := range named {
		all[key] = x
	}
	for range n {
		key, err := r.any()
		if err != nil {
			return nil, err
		}
		if b, ok := key.([]byte); ok {
			key = string(b)
		}
		if !isKey(key) {
			return nil, &Error{msg: "encoded map has a key that is not comparable in Go"}
		}
		if all[key], err = r.any(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// anyExtension decodes a MessagePack extension value: a timestamp, or a type registered with vmihailenco/msgpack. h
// is the value's header, and the parameter from is the value's offset in the input.
func (r *reader) anyExtension(from int, h head) (any, error) {
	if t, ok := r.time(h); ok {
		return t, nil
	}
	r.at = from
	d, err := r.decoder()
	if err != nil {
		return nil, err
	}
	x, err := d.DecodeInterface()
	if err != nil {
		return nil, &Error{msg: "cannot decode unregistered or invalid MessagePack extension", cause: err}
	}
	return x, nil
}
