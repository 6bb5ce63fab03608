// Package evolution tests that a value which one struct type has stored is never misread by another, and that a change
// which the documentation calls safe never fails.
//
// It draws a type, changes it as a later release of a program would, and compares each call with two oracles. The first
// predicts the right value or an error for any change (model_test.go, and model_text_test.go for JSON and text). The
// second permits no error, and covers only the safe changes (safe_test.go).
//
// The encodings are tested with thousands of types that are built at run time. Handles, queues and tables are generic,
// so they are tested with the few drawn types in pool_test.go.
package evolution

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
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
	boolType   = reflect.TypeFor[bool]()
	bytesType  = reflect.TypeFor[[]byte]()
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

	fitsJSON bool // values have neither infinities nor invalid UTF-8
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
		return g.fieldOf(g.fieldType(depth), tag{omitEmpty: g.oneIn(4)})
	}
	t := g.structure(1+g.IntN(3), depth-1)
	if g.oneIn(2) {
		t = reflect.PointerTo(t)
	}
	return reflect.StructField{Name: g.name("E"), Type: t, Anonymous: true}
}

// fieldOf returns a new field. Some have a name in their tags, and some have a letter whose case can change.
func (g *generator) fieldOf(t reflect.Type, options tag) reflect.StructField {
	f := reflect.StructField{Name: g.name(pick(g, "F", "Id")), Type: t}
	if g.oneIn(6) {
		options.name = "tag" + serialOf(f.Name)
	}
	return tagged(f, options)
}

// serialOf returns the number in the name of a field, which identifies the field in all versions of its struct.
func serialOf(name string) string {
	return strings.TrimFunc(name, func(r rune) bool { return !unicode.IsDigit(r) })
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

// A tag has the options of a field. Its msgpack, json and redis tags agree, but only the first can have an alias.
type tag struct {
	excluded, omitEmpty bool
	name, alias         string
	partial             bool // reside:"exported"
}

func tagOf(f reflect.StructField) tag {
	text := f.Tag.Get("msgpack")
	t := tag{omitEmpty: strings.Contains(text, "omitempty"), partial: f.Tag.Get("reside") == "exported"}
	_, t.alias, _ = strings.Cut(text, "alias:")
	t.name, _, _ = strings.Cut(text, ",")
	if t.name == "-" {
		t.name = ""
		t.excluded = true
	}
	return t
}

func tagged(f reflect.StructField, t tag) reflect.StructField {
	common := t.name
	inHash := cmp.Or(t.name, f.Name)
	if t.excluded {
		common = "-"
		inHash = "-"
	} else if t.omitEmpty {
		common += ",omitempty"
		inHash += ",omitempty"
	}

	var tags []string
	addTag := func(key, text string) {
		if text != "" {
			tags = append(tags, fmt.Sprintf("%s:%q", key, text))
		}
	}
	if t.alias != "" {
		addTag("msgpack", common+",alias:"+t.alias)
	} else {
		addTag("msgpack", common)
	}
	addTag("json", common)
	if isHashField(f.Type) {
		addTag("redis", inHash)
	}
	if t.partial {
		addTag("reside", "exported")
	}
	f.Tag = reflect.StructTag(strings.Join(tags, " "))
	return f
}

// removedField returns the blank field that names a removed one.
func removedField(name string) reflect.StructField {
	f := unexported("_", reflect.TypeFor[struct{}]())
	f.Tag = reflect.StructTag(fmt.Sprintf(`msgpack:"-,alias:%s"`, name))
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
	respell      // rename a field so that its names differ only in case or underscores
	replaceKind  // remove a string and add a bool, or the reverse
	replaceNamed // remove a field, name it in a blank one, and add another
	renameInGo   // rename a field, but keep its stored name
	widen
	makePointer
	addPartial // add an unexported field within a field that has the tag reside:"exported"
	changes    // their number
)

// suits reports whether the change c is meant for fields like f.
func (c change) suits(f reflect.StructField) bool {
	switch c {
	case respell:
		return tagOf(f).omitEmpty
	case replaceKind:
		return f.Type == stringType || f.Type == boolType
	case widen:
		return len(widerTypes(innermost(f.Type))) > 0
	case addPartial:
		return isStruct(innermost(f.Type))
	}
	return true
}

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
	suitable := slices.DeleteFunc(slices.Clone(stored), func(i int) bool { return !c.suits(fields[i]) })
	if len(suitable) > 0 {
		stored = suitable
	}
	return reflect.StructOf(g.changeField(fields, pick(g, stored...), c))
}

func (g *generator) changeField(fields []reflect.StructField, i int, c change) []reflect.StructField {
	f := fields[i]
	t := tagOf(f)
	storedName := cmp.Or(t.name, f.Name)
	setStoredName := func(name string) {
		if t.name != "" {
			t.name = name
		} else {
			f.Name = name
		}
	}
	switch c {
	case add:
		return g.insert(fields, g.field(1))
	case addOptional:
		return g.insert(fields, g.fieldOf(g.fieldType(1), tag{omitEmpty: true}))
	case addUnexported:
		return g.insert(fields, unexported(g.name("f"), stringType))
	case remove:
		return slices.Delete(fields, i, i+1)
	case reorder:
		return g.insert(slices.Delete(fields, i, i+1), f)
	case replaceKind:
		added := boolType
		if f.Type == boolType {
			added = stringType
		}
		return g.insert(slices.Delete(fields, i, i+1), g.fieldOf(added, tag{}))
	case replaceNamed:
		fields[i] = removedField(storedName)
		return g.insert(fields, g.field(1))
	case renameWithAlias:
		t.alias = storedName
		setStoredName(storedName + renamedSuffix)
	case rename:
		setStoredName(storedName + renamedSuffix)
	case respell:
		setStoredName(g.respell(storedName))
	case renameInGo:
		t.name = storedName
		f.Name += renamedSuffix
	case retype:
		f.Type = g.retype(f.Type)
	case widen:
		f.Type = g.widen(f.Type)
	case makePointer:
		f.Type = pointerTo(f.Type)
	case addPartial:
		if !c.suits(f) {
			return g.insert(fields, g.partialField())
		}
		f.Type = g.change(f.Type, addUnexported)
		t.partial = true
	case exclude:
		t = tag{excluded: true, alias: cmp.Or(t.name, t.alias)}
	default:
		t.omitEmpty = !t.omitEmpty
	}
	fields[i] = tagged(f, t)
	return fields
}

// renamedSuffix is appended to the name of a field that is renamed.
const renamedSuffix = "R"

// respell returns name with an underscore after its first letter, or with the other letters in upper case.
func (g *generator) respell(name string) string {
	if upper := name[:1] + strings.ToUpper(name[1:]); upper != name && g.oneIn(2) {
		return upper
	}
	return name[:1] + "_" + name[1:]
}

// partialField draws a field whose struct has an unexported field. A flat type gets an ordinary field instead.
func (g *generator) partialField() reflect.StructField {
	if g.flat {
		return g.field(0)
	}
	t := g.change(g.structure(1+g.IntN(3), 1), addUnexported)
	return g.fieldOf(pick(g, t, pointerTo(t), reflect.SliceOf(t)), tag{partial: true})
}

// widen returns t with a wider type for its numbers, if there is one.
func (g *generator) widen(t reflect.Type) reflect.Type {
	if hasElem(t) {
		return withElem(t, g.widen(t.Elem()))
	}
	if wider := widerTypes(t); len(wider) > 0 {
		return pick(g, wider...)
	}
	return t
}

// widerTypes returns the other types of numbers that hold every value of t.
func widerTypes(t reflect.Type) (wider []reflect.Type) {
	from := reflect.Zero(t)
	for _, other := range flatTypes {
		to := reflect.Zero(other)
		if numberOf(from) == nil || numberOf(to) == nil || other.Bits() <= t.Bits() {
			continue
		}
		losesSign := from.CanInt() && to.CanUint()
		losesFraction := from.CanFloat() && !to.CanFloat()
		if !losesSign && !losesFraction {
			wider = append(wider, other)
		}
	}
	return wider
}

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
