package msgpack

import (
	"reflect"
	"slices"

	"github.com/residedb/reside/internal/typeinfo"
)

// Most documents consist of slices and maps of string or any. This file encodes and decodes those without
// reflection. Beyond cycleCheckDepth, encoding falls back to the table and slice coders, which detect cycles.

// commonDict is the coder of map[string]V.
type commonDict[V any] struct {
	*table
	write func(*writer, V) error
	read  func(*reader) (V, error)
}

// commonList is the coder of []V.
type commonList[V any] struct {
	*slice
	write func(*writer, V) error
	read  func(*reader) (V, error)
}

// common returns the reflection-free coder for t if t is []string, []any, map[string]string or map[string]any, and
// nil otherwise.
func (k *state) common(t *typeinfo.Type) coder {
	switch t.Go {
	case reflect.TypeFor[map[string]any]():
		return &commonDict[any]{k.table(t), (*writer).any, (*reader).any}
	case reflect.TypeFor[map[string]string]():
		return &commonDict[string]{k.table(t), (*writer).string, (*reader).string}
	case reflect.TypeFor[[]any]():
		return &commonList[any]{k.slice(t), (*writer).any, (*reader).any}
	case reflect.TypeFor[[]string]():
		return &commonList[string]{k.slice(t), (*writer).string, (*reader).string}
	}
	return nil
}

func (c *commonDict[V]) encode(w *writer, v reflect.Value) error {
	if v.IsNil() || w.depth >= cycleCheckDepth {
		return c.table.encode(w, v)
	}
	return encodeMap(w, *address[map[string]V](v), c.write)
}

func (c *commonList[V]) encode(w *writer, v reflect.Value) error {
	if v.IsNil() || w.depth >= cycleCheckDepth {
		return c.slice.encode(w, v)
	}
	return encodeList(w, *address[[]V](v), c.write)
}

func encodeMap[V any](w *writer, m map[string]V, write func(*writer, V) error) error {
	if err := w.checkLength(); err != nil {
		return err
	}
	w.depth++
	w.dict(len(m))
	first := len(w.names)
	for name := range m {
		w.names = append(w.names, name)
	}
	names := w.names[first:]
	slices.Sort(names)
	for _, name := range names {
		w.text(name)
		if err := write(w, m[name]); err != nil {
			return err
		}
	}
	clear(w.names[first:])
	w.names = w.names[:first]
	w.depth--
	return nil
}

func encodeList[V any](w *writer, all []V, write func(*writer, V) error) error {
	if err := w.checkLength(); err != nil {
		return err
	}
	w.depth++
	w.list(len(all))
	for _, v := range all {
		if err := write(w, v); err != nil {
			return err
		}
	}
	w.depth--
	return nil
}

func (c *commonDict[V]) decode(r *reader, v reflect.Value) error {
	h, err := r.next()
	switch {
	case err != nil || h.kind == Nil:
		return err
	case h.kind != Map:
		return mismatch(c.typ, h)
	}
	if err := r.enterFor(2 * int(h.bits)); err != nil {
		return err
	}
	m := make(map[string]V, h.bits)
	for range h.bits {
		name, err := r.string()
		if err != nil {
			return err
		}
		if m[name], err = c.read(r); err != nil {
			return err
		}
	}
	r.leave()
	*address[map[string]V](v) = m
	return nil
}

func (c *commonList[V]) decode(r *reader, v reflect.Value) error {
	h, err := r.next()
	switch {
	case err != nil || h.kind == Nil:
		return err
	case h.kind != Array:
		return mismatch(c.typ, h)
	}
	all, err := decodeList(r, int(h.bits), c.read)
	*address[[]V](v) = all
	return err
}

func decodeList[V any](r *reader, n int, read func(*reader) (V, error)) (all []V, err error) {
	if err := r.enterFor(n); err != nil {
		return nil, err
	}
	all = make([]V, n)
	for i := range all {
		if all[i], err = read(r); err != nil {
			return nil, err
		}
	}
	r.leave()
	return all, nil
}
