package layout

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// This file handles the fields of a record that another release has written, and that this type lacks. Each record that
// is passed in must be one that the codec can decode.

// Limits for the names that are reported for a record. They could be the keys of a former map.
const (
	maxUnknown = 20
	maxNameLen = 100
)

// maxDepth is the nesting depth up to which records are examined. Each level scans its values again.
const maxDepth = 32

// Unknown returns the paths of the fields in record that decoding skips, except those that a tag omits.
func (l *Layout) Unknown(record []byte) []string {
	if !l.isSelfDescribing() {
		return nil
	}
	paths := l.unknown(l.root, record, 0)
	if paths == nil || !isOneValue(l.codec, record) {
		return nil
	}
	for i := range paths {
		paths[i] = strings.TrimPrefix(paths[i], ".")
	}
	return paths
}

// unknown returns the paths within value, which has the type t. It allocates only if there are any.
func (l *Layout) unknown(t *typeinfo.Type, value []byte, depth int) (paths []string) {
	if !mayHaveStruct(t) {
		return nil
	}
	add := func(path string) {
		if len(paths) < maxUnknown && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}

	next := 0
	for e := range l.open(t, value, depth).entries {
		if t.Names == nil {
			for _, path := range l.unknown(t.Elem, e.value, depth+1) {
				add(elemStep + path)
			}
			continue
		}

		var f *typeinfo.Field
		if next < len(t.Fields) && t.Fields[next].Name == string(e.name) { // most fields are stored in order
			f = t.Fields[next]
		} else if f = t.Find(e.name); f == nil {
			if isUnknown(t, e.name) {
				add("." + escape(string(e.name[:min(len(e.name), maxNameLen)])))
			}
			continue
		}
		next = f.ID + 1
		for _, path := range l.unknown(f.Type, e.value, depth+1) {
			add("." + escape(f.Written) + path)
		}
	}
	return paths
}

// isUnknown reports whether t is a struct that skips the stored field with the given name, and has no tag for it.
func isUnknown(t *typeinfo.Type, name []byte) bool {
	return t.Names != nil && !t.IsOpen && t.Find(name) == nil && !t.Excludes(name)
}

func mayHaveStruct(t *typeinfo.Type) bool {
	return t.Names != nil || (t.Elem != nil && (t.Elem.Names != nil || t.Elem.Elem != nil))
}

// open returns the container for value, or the zero container if value is too deep or does not have the form of t.
func (l *Layout) open(t *typeinfo.Type, value []byte, depth int) container {
	c := open(l.codec, value)
	isMap := t.Names != nil || t.Key != nil
	isList := !isMap && t.Elem != nil
	hasForm := (isMap && c.kind == msgpack.Map) || (isList && c.kind == msgpack.Array)
	if depth > maxDepth || (!hasForm && t.Go.Kind() != reflect.Interface) {
		return container{}
	}
	return c
}

// child returns the type of the entry of t with the given name, or nil if t is a struct that lacks that field.
func child(t *typeinfo.Type, name []byte) *typeinfo.Type {
	if t.Names == nil {
		return cmp.Or(t.Elem, t) // the parts of an interface are interfaces too
	}
	if f := t.Find(name); f != nil {
		return f.Type
	}
	return nil
}
