package msgpack

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/residedb/reside/internal/typeinfo"
)

// table is the coder of a map.
type table struct {
	typ       reflect.Type
	key, elem coder
	checkKeys bool  // a key of this type may hold an incomparable value
	spare     *item // cached from the previous call
}

func (k *state) table(t *typeinfo.Type) *table {
	kind := t.Go.Key().Kind()
	return &table{
		typ:       t.Go,
		key:       k.coderFor(t.Go.Key(), t.Key),
		elem:      k.coderFor(t.Go.Elem(), t.Elem),
		checkKeys: kind == reflect.Interface || kind == reflect.Struct || kind == reflect.Array,
	}
}

// item is addressable scratch space for a map key and its value.
type item struct{ key, value reflect.Value }

// item returns a scratch key and value for encoding or decoding one map entry. It takes the pair cached in c.spare
// if that is available. Otherwise, as when a map is nested in another of the same type, it allocates a new pair.
func (c *table) item() *item {
	if one := c.spare; one != nil {
		c.spare = nil
		return one
	}
	return &item{reflect.New(c.typ.Key()).Elem(), reflect.New(c.typ.Elem()).Elem()}
}

func (i *item) clear() {
	i.key.SetZero()
	i.value.SetZero()
}

// entry holds the output offsets of an encoded map entry: its key, its value and its end.
type entry struct{ at, value, end int }

const entrySize, nameSize = 24, 16

func (c *table) encode(w *writer, v reflect.Value) error {
	if v.IsNil() {
		w.null()
		return nil
	}
	if err := w.enter(v); err != nil {
		return err
	}
	w.dict(v.Len())
	w.charge(v.Len(), c.typ.Key())
	w.charge(v.Len(), c.typ.Elem())
	first := len(w.entries)
	one := c.item()
	for all := v.MapRange(); all.Next(); {
		one.key.SetIterKey(all)
		one.value.SetIterValue(all)
		e := entry{at: len(w.buf)}
		if err := c.key.encode(w, one.key); err != nil {
			return err
		}
		e.value = len(w.buf)
		if err := c.elem.encode(w, one.value); err != nil {
			return err
		}
		e.end = len(w.buf)
		w.entries = append(w.entries, e)
	}
	one.clear()
	c.spare = one
	w.leave(v)
	return c.sort(w, first)
}

// sort reorders the encoded map entries w.entries[first:] by key, so that the output is deterministic. It returns
// an error if two keys would decode as equal.
func (c *table) sort(w *writer, first int) error {
	all := w.entries[first:]
	w.entries = w.entries[:first]
	if len(all) == 0 {
		return nil
	}
	key := func(e entry) []byte { return w.buf[e.at:e.value] }
	byKey := func(a, b entry) int { return bytes.Compare(content(key(a)), content(key(b))) }
	if !w.refers && !slices.IsSortedFunc(all, byKey) {
		from := all[0].at
		slices.SortFunc(all, byKey)
		w.spare = append(w.spare[:0], w.buf[from:]...)
		w.buf = w.buf[:from]
		for i, e := range all {
			all[i].at = len(w.buf)
			w.buf = append(w.buf, w.spare[e.at-from:e.end-from]...)
			all[i].value = all[i].at + e.value - e.at
		}
	}
	return c.distinct(w, all)
}

// content returns the sort key of an encoded map key: the bytes of a string without its header, or the whole
// encoding of another type.
func content(key []byte) []byte {
	switch c := key[0]; {
	case codeFixedText <= c && c < codeNil:
		return key[1:]
	case c == codeText8:
		return key[2:]
	case c == codeText8+1:
		return key[3:]
	case c == codeText8+2:
		return key[5:]
	}
	return key
}

// distinct returns an error if two keys of an encoded map would decode as equal. The entries must be sorted by key.
func (c *table) distinct(w *writer, all []entry) error {
	kind := c.typ.Key().Kind()
	losesType := w.untyped > 0 && kind != reflect.String
	if kind == reflect.Interface || losesType {
		return c.distinctUntyped(w, all)
	}
	for i := range all[1:] {
		if bytes.Equal(w.buf[all[i].at:all[i].value], w.buf[all[i+1].at:all[i+1].value]) {
			return typeError(c.typ, "has two keys with the same encoding")
		}
	}
	return nil
}

// distinctUntyped returns an error if two keys of an encoded map would decode as equal. It is for keys that may
// decode to a type other than their original one, so it decodes the keys to compare them.
func (c *table) distinctUntyped(w *writer, all []entry) error {
	seen := make(map[any]bool, len(all))
	for _, e := range all {
		key, err := (&reader{kit: w.kit, buf: w.buf[e.at:e.value]}).any()
		if b, ok := key.([]byte); ok && w.untyped > 0 {
			key = string(b)
		}
		if err != nil || !isKey(key) {
			return typeError(c.typ, "has a key that would not decode to a valid map key")
		}
		if seen[key] {
			return typeError(c.typ, "has two keys that would decode as equal")
		}
		seen[key] = true
	}
	return nil
}

func (c *table) decode(r *reader, v reflect.Value) error {
	h, err := r.next()
	switch {
	case err != nil || h.kind == Nil:
		return err
	case h.kind != Map:
		return mismatch(c.typ, h)
	}
	if err := r.charge(h.bits, c.typ.Key()); err != nil {
		return err
	}
	if err := r.charge(h.bits, c.typ.Elem()); err != nil {
		return err
	}
	if err := r.enter(); err != nil {
		return err
	}
	m := reflect.MakeMapWithSize(c.typ, int(h.bits))
	one := c.item()
	for range h.bits {
		if err := c.key.decode(r, one.key); err != nil {
			return err
		}
		if err := c.elem.decode(r, one.value); err != nil {
			return err
		}
		if c.checkKeys && !isKey(one.key.Interface()) {
			return typeError(c.typ, "cannot hold a decoded key that is not comparable")
		}
		m.SetMapIndex(one.key, one.value)
		one.clear()
	}
	c.spare = one
	r.leave()
	v.Set(m)
	return nil
}
