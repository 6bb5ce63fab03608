// Package layout describes how a codec stores a record type, and compares that with the records of other types.
//
// A [Layout] names the kind of each part of a type, by the path of its stored name. A table stores the layouts of all its
// writers as one [Description]. The package knows MessagePack and JSON. For any other codec, and for a record type with
// marshal methods, it assumes that the exported fields are stored under their Go names.
package layout

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// The names of the built-in encodings. They are stored.
const (
	codecMsgpack = "msgpack"
	codecJSON    = "json"
	codecPlain   = "plain"  // Redis's text for a string, a number or a bool
	codecBinary  = "binary" // the output of the record's MarshalBinary
)

// The kinds of parts that have no size or name. They are stored.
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
	root     *typeinfo.Type
	presumed bool // the stored names are unknown, so the root has the Go names of the exported fields

	kinds   map[string]string // by path; see Description.Fields
	aliases map[string]string // see Description.Aliases
	notes   map[string]string // see Description.Notes
}

type cacheKey struct{ record, codec reflect.Type }

var cache typeinfo.Cache[cacheKey, *Layout]

// For returns the layout of the type record under a codec of the given type, which is nil for the default encoding.
func For(record, codec reflect.Type) *Layout {
	return cache.Get(cacheKey{record, codec}, func(cacheKey) *Layout { return build(record, codecName(record, codec)) })
}

// Described returns the description that a decoder must use instead of the record type's own. It is nil for a nil l,
// which must otherwise be a result of WithLaterNames.
func (l *Layout) Described() *typeinfo.Type {
	if l == nil {
		return nil
	}
	return l.root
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
	codec = typeinfo.Indirect(codec)
	name, _, _ := strings.Cut(codec.String(), "[")
	if codec.PkgPath() != typesPackage {
		return name
	}

	value := typeinfo.Indirect(record)
	isJSONInText := value.Kind() == reflect.Struct && !typeinfo.Has[encoding.TextMarshaler](value)
	switch {
	case name == "types.Strict":
		return defaultCodecName(record)
	case name == "types.JSON", name == "types.Text" && isJSONInText:
		return codecJSON
	}
	return name
}

func defaultCodecName(t reflect.Type) string {
	switch format := marshal.FormatOf(t); {
	case format == marshal.Binary, format == marshal.Time:
		return codecBinary
	case scalarKind(t) != "":
		return codecPlain
	}
	return codecMsgpack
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

func build(t reflect.Type, codec string) *Layout {
	l := &Layout{typ: t, codec: codec}
	switch codec {
	case codecPlain:
		l.root = &typeinfo.Type{Go: t}
	case codecBinary:
		l.root = &typeinfo.Type{Go: t, Write: typeinfo.BinaryMethod}
	case codecMsgpack:
		l.root = typeinfo.Msgpack.New(t)
	case codecJSON:
		l.root = typeinfo.JSON.New(t)
	default:
		l.root = typeinfo.Go.New(t)
		l.presumed = true
	}
	l.Fallible = l.presumed || codec == codecBinary || slices.ContainsFunc(l.root.Parts, l.isFallible)

	if l.root.Go.Kind() == reflect.Struct && l.root.Names == nil && !l.presumed {
		withGoFields := *typeinfo.Go.New(t)
		withGoFields.Write = l.root.Method()
		l.root = &withGoFields
		l.presumed = true
	}
	l.flatten()
	return l
}

// isFallible reports whether an encoded value of t may be unreadable.
func (l *Layout) isFallible(t *typeinfo.Type) bool {
	if t.Method() != "" || t.Go.Kind() == reflect.Interface { // the dynamic type may have marshal methods
		return true
	}
	return l.codec == codecJSON && t.Names != nil && slices.ContainsFunc(reflect.VisibleFields(t.Go), isUnexportedPointer)
}

// isUnexportedPointer reports whether f is an embedded field that encoding/json cannot allocate.
func isUnexportedPointer(f reflect.StructField) bool {
	return f.Anonymous && f.Type.Kind() == reflect.Pointer && !f.IsExported()
}

// isSelfDescribing reports whether the records are in MessagePack or JSON, with the names of the layout's fields.
func (l *Layout) isSelfDescribing() bool {
	return !l.presumed && (l.codec == codecMsgpack || l.codec == codecJSON)
}

// kind returns the stored name for the form of t.
func (l *Layout) kind(t *typeinfo.Type) string {
	switch kind := t.Go.Kind(); {
	case t.Method() != "" && t == l.root: // a program may rename the record type
		return string(t.Method())
	case t.Method() != "":
		return string(t.Method()) + ":" + storedName(t.Go)
	case t.Go == reflect.TypeFor[time.Time]():
		return kindTime
	case scalarKind(t.Go) != "":
		return scalarKind(t.Go)
	case kind == reflect.Interface:
		return kindAny
	case kind == reflect.Slice:
		return kindList
	case kind == reflect.Array && t.Elem == nil:
		return kindBytes + strconv.Itoa(t.Go.Len())
	case kind == reflect.Array:
		return "array" + strconv.Itoa(t.Go.Len())
	case t.AsArray:
		var names []string
		for _, f := range t.Fields {
			names = append(names, escape(f.Name))
		}
		return kindStruct + ":" + strings.Join(names, "+")
	}
	return t.Go.Kind().String()
}

// storedName returns the name of t without its type arguments.
func storedName(t reflect.Type) string {
	if t == reflect.TypeFor[json.RawMessage]() { // Go 1.27 made it an alias of jsontext.Value
		return "RawMessage"
	}
	name, _, _ := strings.Cut(t.Name(), "[")
	return name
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
		fields[msgpack.FieldName{Struct: outer.Go, Name: string(lastName(missing))}] = true
	}
	return fields
}
