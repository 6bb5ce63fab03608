package cache

import (
	"crypto/sha256"
	"fmt"
	"io"
	"reflect"
	"strings"
)

// describeTypes returns the names of a cache's types, followed by a hash of their definitions.
func describeTypes(key, value reflect.Type) string {
	h := sha256.New()
	for _, t := range []reflect.Type{key, value} {
		writeDefinition(h, t, map[reflect.Type]bool{})
	}
	return fmt.Sprintf("Cache[%v, %v] with layout %x", key, value, h.Sum(nil)[:8])
}

// writeDefinition describes t and the types that it contains. The fields of a type that encodes itself do not matter.
func writeDefinition(w io.Writer, t reflect.Type, seen map[reflect.Type]bool) {
	_, _ = fmt.Fprintln(w, t, t.Kind())
	if seen[t] || encodesItself(t) {
		return
	}
	seen[t] = true
	for _, part := range partsOf(t) {
		_, _ = fmt.Fprintln(w, part.Name, part.Tag.Get("msgpack"))
		writeDefinition(w, part.Type, seen)
	}
}

// partsOf returns the fields of a struct, or the key and element types of a container as unnamed fields.
func partsOf(t reflect.Type) (parts []reflect.StructField) {
	switch t.Kind() {
	case reflect.Struct:
		for i := range t.NumField() {
			parts = append(parts, t.Field(i))
		}
	case reflect.Map:
		parts = []reflect.StructField{{Type: t.Key()}, {Type: t.Elem()}}
	case reflect.Pointer, reflect.Slice, reflect.Array:
		parts = []reflect.StructField{{Type: t.Elem()}}
	}
	return parts
}

// encodesItself reports whether the built-in encoding of values calls a method of t.
func encodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	_, streams := p.MethodByName("EncodeMsgpack")
	return streams || hasMethod[interface{ MarshalBinary() ([]byte, error) }](p) ||
		hasMethod[interface{ MarshalText() ([]byte, error) }](p) ||
		hasMethod[interface{ MarshalMsgpack() ([]byte, error) }](p)
}

func hasMethod[I any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[I]()) }

// LossyPart describes a part of t that the built-in encoding of values would not restore, or returns "".
func LossyPart(t reflect.Type) string { return lossyPart(t, map[reflect.Type]bool{}) }

func lossyPart(t reflect.Type, seen map[reflect.Type]bool) string {
	if t.Kind() == reflect.Interface {
		return "the interface type " + t.String()
	}
	if seen[t] || encodesItself(t) {
		return ""
	}
	seen[t] = true
	for _, part := range partsOf(t) {
		if name, _, _ := strings.Cut(part.Tag.Get("msgpack"), ","); name == "-" || strings.HasPrefix(part.Name, "_") {
			continue
		}
		if !part.IsExported() && (!part.Anonymous || part.Type.Kind() != reflect.Struct) {
			return "the unexported field " + part.Name + " of " + t.String()
		}
		if lossy := lossyPart(part.Type, seen); lossy != "" {
			return lossy
		}
	}
	return ""
}
