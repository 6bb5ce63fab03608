package layout

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"sync"

	"github.com/residedb/reside/internal/msgpack"
)

// This file finds the parts of a type that MessagePack or JSON does not store.

// omit reports that the part at the given path is not stored. remedy may be "".
func (l *Layout) omit(path, why, remedy string) {
	if l.presumed {
		return
	}
	if remedy != "" {
		remedy += ", or "
	}
	if l.isSelfDescribing() && path != "" {
		remedy += "omit the field with the tag " + l.codec + `:"-", or `
	}
	l.Omitted = append(l.Omitted, newProblem(subject(path)+" "+why, remedy, tokenOf(path)))
}

// checkInterface reports an interface whose values could not be decoded.
func (b builder) checkInterface(t reflect.Type, path string) {
	b.Fallible = true // the dynamic type may have marshal methods
	isStoredAsText := t == reflect.TypeFor[error]() && b.codec == codecMsgpack
	if t.NumMethod() > 0 && !isStoredAsText {
		b.omit(path, "has the interface type "+t.String()+", which cannot be decoded", "use a concrete type")
	}
}

// checkFields reports the unexported fields of the struct t and of those that it embeds. It adds the fields that a tag
// omits to n.excluded.
func (b builder) checkFields(n *node, t reflect.Type, path string, visited map[reflect.Type]bool) {
	visited[t] = true
	isReported := b.checked[t]
	b.checked[t] = true
	for i := range t.NumField() {
		f := t.Field(i)
		inner := indirect(f.Type)
		embedsStruct := f.Anonymous && inner.Kind() == reflect.Struct
		if b.isExcluded(f) {
			n.excluded = append(n.excluded, excludedNames(f, embedsStruct)...)
			continue
		}
		if !hasData(f) {
			continue
		}

		if f.Anonymous && f.Type.Kind() == reflect.Pointer && !f.IsExported() {
			b.Fallible = true // encoding/json cannot allocate it
		}
		if b.isWritten(n, f, embedsStruct) {
			continue
		}
		if embedsStruct && !visited[inner] {
			b.checkFields(n, inner, path, visited)
		}
		if embedsStruct || isReported {
			continue
		}
		if !f.IsExported() {
			b.omit(join(path, f.Name), "is unexported in "+t.String()+", so it is not stored",
				"export it, or give its struct the methods MarshalText and UnmarshalText")
		} else if b.codec == codecJSON && n.names[jsonName(f)] == nil {
			b.omit(join(path, f.Name), "shares its name in JSON with another field, so neither is stored", "rename one")
		}
	}
}

// isWritten reports whether the embedded field f is stored under a name of its own in n, so that it has its own node.
func (b builder) isWritten(n *node, f reflect.StructField, embedsStruct bool) bool {
	if !embedsStruct {
		return f.Anonymous && b.codec == codecMsgpack
	}
	for _, written := range n.fields {
		if written.node == b.nodes[indirect(f.Type)] {
			return true
		}
	}
	return false
}

func (b builder) isExcluded(f reflect.StructField) bool {
	if b.codec == codecJSON {
		return f.Tag.Get("json") == "-"
	}
	return msgpack.IsExcluded(f)
}

// excludedNames returns the names under which f may have been stored before a tag omitted it.
func excludedNames(f reflect.StructField, embedsStruct bool) []string {
	names := []string{f.Name}
	if alias := msgpack.Alias(f); alias != "" {
		names = append(names, alias)
	}
	if embedsStruct {
		for _, inner := range reflect.VisibleFields(indirect(f.Type)) {
			names = append(names, inner.Name)
		}
	}
	return names
}

// hasData reports whether a program may expect the value of f to be stored.
func hasData(f reflect.StructField) bool {
	t := indirect(f.Type)
	isLock := t.PkgPath() == "sync" && has[sync.Locker](t)
	return f.Name != "_" && f.Type.Size() > 0 && !isLock
}

// checkPromoted reports a struct that has inherited its marshal method from an embedded field, and has other fields.
// Reflection cannot tell where a method is declared, so it compares the outputs for zero values.
func (b builder) checkPromoted(t reflect.Type, methods, path string) {
	if t.Kind() != reflect.Struct {
		return
	}
	var data []reflect.StructField
	for i := range t.NumField() {
		if f := t.Field(i); hasData(f) && f.Tag.Get(b.codec) != "-" {
			data = append(data, f)
		}
	}
	for _, f := range data {
		if !f.Anonymous || len(data) == 1 {
			continue
		}
		outer := reflect.New(t)
		inner := reflect.New(indirect(f.Type))
		if f.Type.Kind() == reflect.Pointer && f.IsExported() {
			outer.Elem().Field(f.Index[0]).Set(inner)
		}
		own, err := marshal(outer.Interface(), methods)
		inherited, innerErr := marshal(inner.Interface(), methods)
		if err == nil && innerErr == nil && own != nil && bytes.Equal(own, inherited) {
			b.omit(path, "inherits the marshal method of the embedded "+f.Type.String()+", which omits its other fields",
				"give the embedded field a name")
			return
		}
	}
}

// marshal returns the output of the given marshal method of p, or nil if p lacks it.
func marshal(p any, methods string) (b []byte, err error) {
	defer msgpack.Recover(&err)
	if m, ok := p.(json.Marshaler); ok && methods == codecJSON {
		return m.MarshalJSON()
	}
	if m, ok := p.(encoding.BinaryMarshaler); ok && methods == codecBinary {
		return m.MarshalBinary()
	}
	if m, ok := p.(encoding.TextMarshaler); ok && methods == "text" {
		return m.MarshalText()
	}
	return nil, nil
}
