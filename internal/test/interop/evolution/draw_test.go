// Package evolution tests that a value which one struct type has stored is never misread by another.
//
// It draws a type, changes it as a later release of a program would, and compares each call with a model of the
// documented rules (model_test.go). The codec is tested with thousands of types that are built at run time. Handles,
// queues and tables are generic, so they are tested with the few drawn types in pool_test.go.
package evolution

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
)

// A label has text methods, and no exported fields.
type label struct{ text string }

func (l label) MarshalText() ([]byte, error) { return append([]byte{}, l.text...), nil }

func (l *label) UnmarshalText(b []byte) error {
	l.text = string(b)
	return nil
}

var (
	stringType = reflect.TypeFor[string]()
	timeType   = reflect.TypeFor[time.Time]()
	labelType  = reflect.TypeFor[label]()
	lockType   = reflect.TypeFor[sync.Mutex]()
	anyType    = reflect.TypeFor[any]()

	// flatTypes are those of the fields of a struct that has the codec's fast path.
	flatTypes = typesOf("", "", "", false, time.Time{}, 0, int8(0), int16(0), int32(0), int64(0),
		uint(0), uint8(0), uint16(0), uint32(0), uint64(0), float32(0), 0.0)
	leafTypes = slices.Concat(flatTypes, typesOf([]byte{}, [4]byte{}, label{}), []reflect.Type{anyType, anyType})
)

func typesOf(values ...any) (types []reflect.Type) {
	for _, v := range values {
		types = append(types, reflect.TypeOf(v))
	}
	return types
}

// A generator draws types and values. Each field has a name with a number of its own, which it keeps if it is renamed.
type generator struct {
	*rand.Rand
	fields int  // the number of fields so far
	flat   bool // new fields have one of flatTypes
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) name(prefix string) string {
	g.fields++
	return fmt.Sprint(prefix, g.fields)
}

// root draws the first version of a type. Its shape cycles with i: flat, nested, flat with many fields, and nested with
// many fields.
func (g *generator) root(i int) reflect.Type {
	g.flat = i%2 == 0
	if i%4 >= 2 {
		return g.structure(15+g.IntN(4), 1)
	}
	return g.structure(2+g.IntN(5), 2)
}

// structure draws a struct with n stored fields, and at most depth levels of types within it.
func (g *generator) structure(n, depth int) reflect.Type {
	var fields []reflect.StructField
	for range n {
		fields = append(fields, g.field(depth))
	}
	if g.oneIn(5) {
		fields = g.insert(fields, unexported(g.name("mu"), lockType))
	}
	if g.oneIn(5) {
		fields = g.insert(fields, tagged(reflect.StructField{Name: g.name("F"), Type: stringType}, tag{excluded: true}))
	}
	return reflect.StructOf(fields)
}

func (g *generator) insert(fields []reflect.StructField, f reflect.StructField) []reflect.StructField {
	return slices.Insert(fields, g.IntN(len(fields)+1), f)
}

func unexported(name string, t reflect.Type) reflect.StructField {
	return reflect.StructField{Name: name, Type: t, PkgPath: labelType.PkgPath()}
}

func (g *generator) field(depth int) reflect.StructField {
	if g.flat || depth == 0 || !g.oneIn(5) {
		return tagged(reflect.StructField{Name: g.name("F"), Type: g.fieldType(depth)}, tag{omitEmpty: g.oneIn(4)})
	}
	t := g.structure(1+g.IntN(3), depth-1)
	if g.oneIn(2) {
		t = reflect.PointerTo(t)
	}
	return reflect.StructField{Name: g.name("E"), Type: t, Anonymous: true}
}

func (g *generator) fieldType(depth int) reflect.Type {
	switch {
	case g.flat:
		return pick(g, flatTypes...)
	case depth == 0 || g.oneIn(3):
		return pick(g, leafTypes...)
	}
	elem := pick(g, leafTypes...)
	if g.oneIn(2) {
		elem = g.structure(1+g.IntN(3), depth-1)
	}
	key := pick(g, stringType, reflect.TypeFor[int]())
	return pick(g, elem, pointerTo(elem), reflect.SliceOf(elem), reflect.SliceOf(pointerTo(elem)),
		reflect.ArrayOf(2, elem), reflect.MapOf(key, elem))
}

// pointerTo returns a pointer to t, or t itself if it is already indirect.
func pointerTo(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer || t == anyType {
		return t
	}
	return reflect.PointerTo(t)
}

// A tag is the msgpack tag of a field.
type tag struct {
	excluded, omitEmpty bool
	alias               string
}

func tagOf(f reflect.StructField) tag {
	text := f.Tag.Get("msgpack")
	_, alias, _ := strings.Cut(text, "alias:")
	return tag{strings.HasPrefix(text, "-"), strings.Contains(text, "omitempty"), alias}
}

func tagged(f reflect.StructField, t tag) reflect.StructField {
	text := ""
	if t.excluded {
		text = "-"
	}
	if t.omitEmpty {
		text += ",omitempty"
	}
	if t.alias != "" {
		text += ",alias:" + t.alias
	}
	f.Tag = ""
	if text != "" {
		f.Tag = reflect.StructTag(fmt.Sprintf("msgpack:%q", text))
	}
	return f
}

// A change is a difference between two versions of a struct.
type change int

const (
	rename change = iota
	addOptional
	retype
	add
	renameWithAlias
	addUnexported
	remove
	reorder
	exclude
	toggleOmitEmpty
	changes // their number
)

// change applies c to the struct that t is or contains, or to a struct within that.
func (g *generator) change(t reflect.Type, c change) reflect.Type {
	if !isStruct(t) {
		return withElem(t, g.change(t.Elem(), c))
	}
	fields := fieldsOf(t)
	var nested, stored []int
	for i, f := range fields {
		if isStored(f) && isStruct(innermost(f.Type)) {
			nested = append(nested, i)
		}
		if isStored(f) && !f.Anonymous {
			stored = append(stored, i)
		}
	}
	if len(stored) == 0 || (len(nested) > 0 && g.oneIn(2)) {
		f := &fields[pick(g, nested...)]
		f.Type = g.change(f.Type, c)
		return reflect.StructOf(fields)
	}

	// Every struct keeps a stored field.
	if len(stored) == 1 && (c == remove || c == exclude) {
		c = add
	}
	return reflect.StructOf(g.changeField(fields, pick(g, stored...), c))
}

func (g *generator) changeField(fields []reflect.StructField, i int, c change) []reflect.StructField {
	f := fields[i]
	t := tagOf(f)
	switch c {
	case add:
		return g.insert(fields, g.field(1))
	case addOptional:
		return g.insert(fields, tagged(reflect.StructField{Name: g.name("F"), Type: g.fieldType(1)}, tag{omitEmpty: true}))
	case addUnexported:
		return g.insert(fields, unexported(g.name("f"), stringType))
	case remove:
		return slices.Delete(fields, i, i+1)
	case reorder:
		return g.insert(slices.Delete(fields, i, i+1), f)
	case renameWithAlias:
		t.alias = f.Name
		f.Name += renamedSuffix
	case rename:
		f.Name += renamedSuffix
	case retype:
		f.Type = g.retype(f.Type)
	case exclude:
		t.excluded = true
	default:
		t.omitEmpty = !t.omitEmpty
	}
	fields[i] = tagged(f, t)
	return fields
}

// renamedSuffix is appended to the name of a field that is renamed.
const renamedSuffix = "R"

func (g *generator) retype(t reflect.Type) reflect.Type {
	switch {
	case g.flat:
		return pick(g, flatTypes...)
	case isStruct(t) || g.oneIn(4):
		return pick(g, pointerTo(t), reflect.SliceOf(t))
	case slices.Contains(leafTypes, t):
		return pick(g, leafTypes...)
	}
	return withElem(t, g.retype(t.Elem()))
}

// withElem returns the pointer, slice, array or map type t with another element type.
func withElem(t, elem reflect.Type) reflect.Type {
	switch t.Kind() {
	case reflect.Pointer:
		return pointerTo(elem)
	case reflect.Slice:
		return reflect.SliceOf(elem)
	case reflect.Array:
		return reflect.ArrayOf(t.Len(), elem)
	}
	return reflect.MapOf(t.Key(), elem)
}

func hasElem(t reflect.Type) bool {
	k := t.Kind()
	return k == reflect.Pointer || k == reflect.Slice || k == reflect.Array || k == reflect.Map
}

// innermost returns the type of the elements of t, at any depth.
func innermost(t reflect.Type) reflect.Type {
	for hasElem(t) {
		t = t.Elem()
	}
	return t
}

// isStruct reports whether t is a drawn struct.
func isStruct(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t != timeType && t != labelType && t != lockType
}

func isStored(f reflect.StructField) bool { return f.IsExported() && !tagOf(f).excluded }

func fieldsOf(t reflect.Type) (fields []reflect.StructField) {
	for i := range t.NumField() {
		fields = append(fields, t.Field(i))
	}
	return fields
}
