// Package layout describes how a codec stores a record type, and compares that with the records of other types.
//
// A [Layout] is a tree of the type's fields, under their stored names. A table stores the layouts of all its writers as
// one [Description]. The package knows the rules of MessagePack and JSON. For any other codec, and for a record type
// with marshal methods, it assumes that the exported fields are stored under their Go names.
package layout

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/residedb/reside/internal/msgpack"
)

// The names of the built-in encodings. They are stored.
const (
	codecMsgpack = "msgpack"
	codecJSON    = "json"
	codecPlain   = "plain"  // Redis's text for a string, a number or a bool
	codecBinary  = "binary" // the output of the record's MarshalBinary
)

// The kinds of nodes that have no size or name. They are stored.
const (
	kindAny    = "any"
	kindBytes  = "bytes"
	kindList   = "list"
	kindMap    = "map"
	kindString = "string"
	kindStruct = "struct"
	kindTime   = "time"
)

// A Layout describes how the values of one type are stored by one codec. It is immutable.
type Layout struct {
	// Fallible reports that code of the program takes part in decoding, so an encoded value may be unreadable.
	Fallible bool

	typ      reflect.Type
	codec    string
	root     *node
	presumed bool // the stored names are unknown, so the nodes have the Go names of the exported fields

	kinds   map[string]string // by path; see Description.Fields
	aliases map[string]string // see Description.Aliases
	notes   map[string]string // see Description.Notes
}

// A node describes a type, or the type that a pointer refers to. Recursive types form cycles.
type node struct {
	typ       reflect.Type
	kind      string
	bareKind  string            // of a number or bool with marshal methods: the kind that it has without them
	key, elem *node             // of a map; a list has only elem
	fields    []*field          // of a struct: those that are written, in their order
	names     map[string]*field // of a struct: by each name that is decoded
	excluded  []string          // of a struct: the names of the fields that a tag omits
	isOpen    bool              // of a struct in JSON: an embedded map or raw value holds all other names
}

// A field is a field of a struct.
type field struct {
	name string // as it is written
	node *node
}

// find returns the field of n that is decoded from the given name, or nil.
func (l *Layout) find(n *node, name []byte) *field {
	if f := n.names[string(name)]; f != nil || l.codec != codecJSON {
		return f
	}
	for _, f := range n.fields {
		if strings.EqualFold(f.name, string(name)) {
			return f
		}
	}
	return nil
}

// excludes reports whether a tag omits the field of n with the given name.
func (l *Layout) excludes(n *node, name []byte) bool {
	for _, excluded := range n.excluded {
		if excluded == string(name) || (l.codec == codecJSON && strings.EqualFold(excluded, string(name))) {
			return true
		}
	}
	return false
}

type cacheKey struct{ record, codec reflect.Type }

var cache sync.Map // cacheKey to *Layout

// For returns the layout of the type record under a codec of the given type, which is nil for the default encoding.
func For(record, codec reflect.Type) *Layout {
	key := cacheKey{record, codec}
	if l, ok := cache.Load(key); ok {
		return l.(*Layout)
	}
	l := build(record, codecName(record, codec))
	cache.Store(key, l)
	return l
}

// IsMsgpack reports whether the records are in MessagePack.
func (l *Layout) IsMsgpack() bool { return l.codec == codecMsgpack }

// typesPackage is the package of the built-in codecs.
const typesPackage = "github.com/residedb/reside/types"

// codecName returns the name of a built-in encoding, or else that of the codec's type with its package.
func codecName(record, codec reflect.Type) string {
	if codec == nil {
		return defaultCodecName(record)
	}
	codec = indirect(codec)
	name, _, _ := strings.Cut(codec.String(), "[")
	if codec.PkgPath() != typesPackage {
		return name
	}

	value := indirect(record)
	isJSONInText := value.Kind() == reflect.Struct && !has[encoding.TextMarshaler](value)
	switch {
	case name == "types.Strict":
		return defaultCodecName(record)
	case name == "types.JSON", name == "types.Text" && isJSONInText:
		return codecJSON
	}
	return name
}

// defaultCodecName follows the choice of package types.
func defaultCodecName(t reflect.Type) string {
	switch {
	case t.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) && has[encoding.BinaryUnmarshaler](t):
		return codecBinary
	case scalarKind(t) != "":
		return codecPlain
	}
	return codecMsgpack
}

// has reports whether a pointer to t implements I.
func has[I any](t reflect.Type) bool { return reflect.PointerTo(t).Implements(reflect.TypeFor[I]()) }

// indirect returns the type that t refers to through any number of pointers.
func indirect(t reflect.Type) reflect.Type {
	// The bound is for a pointer type that refers to itself.
	for i := 0; t.Kind() == reflect.Pointer && i < maxDepth; i++ {
		t = t.Elem()
	}
	return t
}

// scalarKind returns the kind of a string, a byte slice, a bool or a number, and "" for other types.
func scalarKind(t reflect.Type) string {
	switch k := t.Kind(); {
	case k == reflect.Int: // the description must not depend on the processor
		return "int64"
	case k == reflect.Uint || k == reflect.Uintptr:
		return "uint64"
	case k == reflect.String || (reflect.Bool <= k && k <= reflect.Float64):
		return k.String()
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return kindBytes
	}
	return ""
}

// A builder builds the nodes of a layout.
type builder struct {
	*Layout
	nodes map[reflect.Type]*node
}

func build(t reflect.Type, codec string) *Layout {
	l := &Layout{typ: t, codec: codec}
	b := builder{l, map[reflect.Type]*node{}}
	switch codec {
	case codecPlain:
		l.root = &node{kind: scalarKind(t)}
	case codecBinary:
		l.root = new(node)
		b.setMethods(l.root, t, msgpack.Form{Methods: codecBinary}, "")
	case codecMsgpack, codecJSON:
		l.root = b.node(t, "")
	default:
		l.presumed = true
		l.Fallible = true
		l.root = b.node(t, "")
	}

	if indirect(t).Kind() == reflect.Struct && l.root.names == nil && !l.presumed {
		goFields := build(t, "").root
		l.root.fields = goFields.fields
		l.root.names = goFields.names
		l.presumed = true
	}
	l.flatten()
	return l
}

// isSelfDescribing reports whether the records are in MessagePack or JSON, with the names of the layout's fields.
func (l *Layout) isSelfDescribing() bool {
	return !l.presumed && (l.codec == codecMsgpack || l.codec == codecJSON)
}

// node returns the node of t, which first occurs at the given path.
func (b builder) node(t reflect.Type, path string) *node {
	t = indirect(t)
	if n := b.nodes[t]; n != nil {
		return n
	}
	n := &node{typ: t, kind: scalarKind(t)}
	b.nodes[t] = n
	if t == reflect.TypeFor[time.Time]() {
		n.kind = kindTime
		return n
	}
	if t.Kind() == reflect.Interface {
		n.kind = kindAny
		b.Fallible = true // the dynamic type may have marshal methods
		return n
	}

	form := b.formOf(t)
	if form.Methods != "" {
		b.setMethods(n, t, form, path)
		return n
	}
	if n.kind != "" {
		return n
	}
	switch t.Kind() {
	case reflect.Slice:
		n.kind = kindList
		n.elem = b.node(t.Elem(), path+elemStep)
	case reflect.Array:
		n.kind = "array" + strconv.Itoa(t.Len())
		if t.Elem().Kind() == reflect.Uint8 {
			n.kind = kindBytes + strconv.Itoa(t.Len())
			break
		}
		n.elem = b.node(t.Elem(), path+elemStep)
	case reflect.Map:
		n.kind = kindMap
		n.key = b.node(t.Key(), path+keyStep)
		n.elem = b.node(t.Elem(), path+elemStep)
	case reflect.Struct:
		b.setFields(n, t, form, path)
	default:
		n.kind = t.Kind().String()
	}
	return n
}

// formOf returns the form of t in the layout's encoding.
func (b builder) formOf(t reflect.Type) msgpack.Form {
	switch b.codec {
	case codecMsgpack:
		return msgpack.FormOf(t)
	case codecJSON:
		return jsonForm(t)
	}
	return goForm(t)
}

// goForm returns the presumed form of t under an unknown codec.
func goForm(t reflect.Type) (form msgpack.Form) {
	if t.Kind() != reflect.Struct {
		return form
	}
	for _, f := range reflect.VisibleFields(t) {
		isInlined := f.Anonymous && indirect(f.Type).Kind() == reflect.Struct
		if f.IsExported() && !isInlined {
			form.Fields = append(form.Fields, msgpack.StructField{Name: f.Name, Written: f.Name, Type: f.Type})
		}
	}
	return form
}

// setMethods completes the node of a type that encodes itself. Only its name can tell it from other such types.
func (b builder) setMethods(n *node, t reflect.Type, form msgpack.Form, path string) {
	if b.codec == codecMsgpack && form.Methods != codecMsgpack && t.Kind() <= reflect.Float64 {
		n.bareKind = n.kind
	}
	n.kind = form.Methods
	if path != "" { // a program may rename the record type
		n.kind += ":" + storedName(t)
	}

	b.Fallible = true
}

// storedName returns the name of t without its type arguments.
func storedName(t reflect.Type) string {
	if t == reflect.TypeFor[json.RawMessage]() { // Go 1.27 made it an alias of jsontext.Value
		return "RawMessage"
	}
	name, _, _ := strings.Cut(t.Name(), "[")
	return name
}

// setFields completes the node of the struct t.
func (b builder) setFields(n *node, t reflect.Type, form msgpack.Form, path string) {
	n.kind = kindStruct
	n.names = map[string]*field{}
	var names []string
	for _, f := range form.Fields {
		n.names[f.Name] = &field{f.Name, b.node(f.Type, join(path, f.Name))}
		n.fields = append(n.fields, n.names[f.Name])
		names = append(names, escape(f.Name))
	}
	for _, f := range form.Others {
		n.names[f.Name] = &field{f.Written, b.node(f.Type, join(path, f.Written))}
	}
	if form.AsArray {
		n.kind += ":" + strings.Join(names, "+")
	}
	n.excluded = form.Excluded
	n.isOpen = b.codec == codecJSON && hasFallback(t)
	if b.codec == codecJSON && embedsUnexportedPointer(t) {
		b.Fallible = true
	}
}

// AcceptedFields returns the stored fields that the type lacks, among those with the given paths.
func (l *Layout) AcceptedFields(paths []string) (fields map[msgpack.FieldName]bool) {
	for _, path := range paths {
		outer, missing, _ := l.resolve(path)
		if missing == "" {
			continue
		}
		if fields == nil {
			fields = map[msgpack.FieldName]bool{}
		}
		all := steps(missing)
		fields[msgpack.FieldName{Struct: outer.typ, Name: string(unescape(all[len(all)-1]))}] = true
	}
	return fields
}
