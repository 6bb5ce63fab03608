package cache

import (
	"crypto/sha256"
	"fmt"
	"io"
	"reflect"

	"github.com/residedb/reside/internal/msgpack"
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
	if seen[t] || msgpack.HasMethods(t) {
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
