package msgpack

import (
	"errors"
	"math"
	"reflect"
)

// interfaceCoder is the coder of an interface type.
type interfaceCoder struct{ t reflect.Type }

func (c *interfaceCoder) encode(w *writer, v reflect.Value) error {
	if v.IsNil() {
		w.null()
		return nil
	}
	if c.isError() {
		w.text(v.Interface().(error).Error())
		return nil
	}
	from := len(w.b)
	if err := w.any(v.Interface()); err != nil {
		return err
	}
	if c.t.NumMethod() > 0 && kindOf(w.b[from]) != extension {
		return typeError(c.t, "is a non-empty interface: the concrete type would be lost in encoding")
	}
	return nil
}

func (c *interfaceCoder) isError() bool { return c.t == reflect.TypeFor[error]() }

// isKey reports whether x is comparable, and so can be a Go map key.
func isKey(x any) bool { return x == nil || reflect.ValueOf(x).Comparable() }

// any encodes x, which will be decoded without type information.
func (w *writer) any(x any) error {
	w.untyped++
	err := w.dynamic(x)
	w.untyped--
	return err
}

func (w *writer) dynamic(x any) error {
	switch x := x.(type) {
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
	v := reflect.New(reflect.TypeOf(x)).Elem() // coders need an addressable value
	v.Set(reflect.ValueOf(x))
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
	if !reflect.TypeOf(x).AssignableTo(c.t) {
		return typeError(c.t, "is an interface that the decoded value does not implement")
	}
	v.Set(reflect.ValueOf(x))
	return nil
}

// any decodes the next value into the default Go type for its MessagePack type.
func (r *reader) any() (any, error) {
	from := r.at
	h, err := r.next()
	if err != nil {
		return nil, err
	}
	switch h.kind {
	case truth:
		return h.n != 0, nil
	case signed:
		return int64(h.n), nil
	case unsigned:
		if h.n > math.MaxInt64 {
			return h.n, nil
		}
		return int64(h.n), nil
	case single:
		return math.Float32frombits(uint32(h.n)), nil
	case double:
		return math.Float64frombits(h.n), nil
	case text:
		return string(r.bytes(h)), nil
	case octets:
		return append([]byte{}, r.bytes(h)...), nil
	case list:
		return decodeList(r, int(h.n), (*reader).any)
	case dict:
		return r.anyDict(int(h.n))
	case extension:
		return r.anyExtension(from, h)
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
