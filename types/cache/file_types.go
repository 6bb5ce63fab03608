package cache

import (
	"crypto/sha256"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/residedb/reside/internal/typeinfo"
)

// describeTypes returns the names of a cache's types, followed by a hash of their definitions.
func describeTypes(key, value reflect.Type) string {
	// Go 1.27 made json.RawMessage an alias. Type arguments are printed with their import paths.
	names := strings.NewReplacer("/jsontext.Value", ".RawMessage", "jsontext.Value", "json.RawMessage")
	return describeRenamed(key, value, names)
}

// describesTypes reports whether saved, the description in a file, is that of the given types. Release e8c63f24
// replaces no names.
func describesTypes(saved string, key, value reflect.Type) bool {
	return saved == describeTypes(key, value) || saved == describeRenamed(key, value, strings.NewReplacer())
}

// describeRenamed is like describeTypes, with the given replacements in the names of types.
func describeRenamed(key, value reflect.Type, names *strings.Replacer) string {
	var definitions strings.Builder
	for _, t := range []reflect.Type{key, value} {
		writeDefinition(&definitions, t, map[reflect.Type]bool{})
	}
	sum := sha256.Sum256([]byte(names.Replace(definitions.String())))
	return names.Replace(fmt.Sprintf("Cache[%v, %v] with layout %x", key, value, sum[:8]))
}

// writeDefinition describes t and the types that it contains. The fields of a type that encodes itself do not matter.
func writeDefinition(w io.Writer, t reflect.Type, seen map[reflect.Type]bool) {
	_, _ = fmt.Fprintln(w, t, t.Kind())
	if seen[t] || typeinfo.HasMethods(t) {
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
		for field := range t.Fields() {
			parts = append(parts, field)
		}
	case reflect.Map:
		parts = []reflect.StructField{{Type: t.Key()}, {Type: t.Elem()}}
	case reflect.Pointer, reflect.Slice, reflect.Array:
		parts = []reflect.StructField{{Type: t.Elem()}}
	}
	return parts
}
