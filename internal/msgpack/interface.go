package msgpack

import (
	"errors"
	"math"
	"reflect"
)

// interfaceCoder is the coder of an interface type.
type interfaceCoder struct{ typ reflect.Type }

func (c *interfaceCoder) encode(w *writer, v reflect.Value) error {
	if v.IsNil() {
		w.null()
		return nil
	}
	if c.isError() {
		w.text(v.Interface().(error).Error())
		return nil
	}
	from := len(w.buf)
	if err := w.any(v.Interface()); err != nil {
		return err
	}
	if c.typ.NumMethod() > 0 && kindOf(w.buf[from]) != extension {
		return typeError(c.typ, "is a non-empty interface: the concrete type would be lost in encoding")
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
		w.signed(int64(x))
		return nil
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
	return w.kit.coderFor(v.Type()).encode(w, v)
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
	switch head.kind {
	case truth:
		return head.bits != 0, nil
	case signed:
		return int64(head.bits), nil
	case unsigned:
		if head.bits > math.MaxInt64 {
			return head.bits, nil
		}
		return int64(head.bits), nil
	case single:
		return math.Float32frombits(uint32(head.bits)), nil
	case double:
		return math.Float64frombits(head.bits), nil
	case text:
		return string(r.bytes(head)), nil
	case octets:
		return append([]byte{}, r.bytes(head)...), nil
	case list:
		return decodeList(r, int(head.bits), (*reader).any)
	case dict:
		return r.anyDict(int(head.bits))
	case extension:
		return r.anyExtension(from, head)
	}
	return nil, nil
}

// anyDict decodes a map of n entries as map[string]any or, if it has a non-string key, as map[any]any.
func (r *reader) anyDict(n int) (any, error) {
	if err := r.enterFor(2 * n); err != nil {
		return nil, err
	}
	defer r.leave()
	named := make(map[string]any, n)
	for i := range n {
		if next := r.peek(); next != text && next != octets { // marshaling methods produce bin keys
			return r.otherDict(named, n-i)
		}
		key, err := r.octets(reflect.TypeFor[string]())
		if err != nil {
			return nil, err
		}
		if named[string(key)], err = r.any(); err != nil {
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
