package msgpack

import (
	"reflect"
	"slices"
	"strings"
)

// field is an encoded struct field, possibly promoted from an embedded struct.
type field struct {
	name         string
	path         []int
	omit         bool // omitempty
	optional     bool // it has omitempty, or is in an embedded pointer
	decidesEmpty bool // it has the method IsZero
	aliased      bool // the decoder also accepts an earlier name
	isDirect     bool // it is an exported field of the struct itself
	hasData      bool
	coder        coder

	// The name covers record.fields[first:end]. That is more than one field for the nested form of an inlined struct.
	first, end int
}

// in returns the field's value in the struct v. If it encounters a nil embedded pointer, it allocates the embedded
// struct if alloc is true, and returns ok == false otherwise.
func (f *field) in(v reflect.Value, alloc bool) (_ reflect.Value, ok bool) {
	if f.isDirect {
		return v.Field(f.path[0]), true
	}
	for i, at := range f.path {
		if i > 0 && v.Kind() == reflect.Pointer {
			if v.IsNil() {
				if !alloc {
					return v, false
				}
				v.Set(reflect.New(v.Type().Elem()))
			}
			v = v.Elem()
		}
		v = exported(v.Field(at))
	}
	return v, true
}

// Field returns the field of the addressable struct v at the given index path, even if it passes through unexported
// embedded structs. It allocates nil embedded pointers if alloc is true, and otherwise returns ok == false for them.
func Field(v reflect.Value, path []int, alloc bool) (_ reflect.Value, ok bool) {
	return (&field{path: path}).in(v, alloc)
}

// Alias returns the name in the option "alias" of f's tag, under which the field is decoded too, or "".
func Alias(f reflect.StructField) string { return tagOf(f).words["alias"] }

// exported returns v without the read-only flag that reflect sets on an embedded field of an unexported type, so
// that its promoted fields are accessible.
func exported(v reflect.Value) reflect.Value {
	if v.CanInterface() {
		return v
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

// tag is a parsed msgpack struct tag: a name, and options that may have values.
type tag struct {
	name  string
	words map[string]string
}

func tagOf(f reflect.StructField) tag {
	t := tag{words: map[string]string{}}
	for i, part := range strings.Split(f.Tag.Get("msgpack"), ",") {
		word, value, hasValue := strings.Cut(part, ":")
		word = strings.Trim(word, " '")
		if i == 0 && !hasValue {
			t.name = word
		} else {
			t.words[word] = strings.Trim(value, " '")
		}
	}
	if t.name == "" {
		t.name = f.Name
	}
	return t
}

func (t tag) has(word string) bool {
	_, ok := t.words[word]
	return ok
}

// layout holds the state for building the coder of a struct.
type layout struct {
	*record
	kit    *state
	own    map[string]bool // names of the fields that are not embedded
	omit   bool            // omitempty applies to all following fields
	hidden bool            // the struct has fields that are not encoded
	refers bool            // a field uses string interning
}

// structCoder builds the coder of the struct type t.
func (k *state) structCoder(t reflect.Type) coder {
	c := &record{typ: t, known: map[string]*field{}, anyNames: isStateless(t)}
	if isSynchronization(t) { // some have exported fields
		return &opaque{c}
	}
	l := layout{record: c, kit: k, own: map[string]bool{}}
	for f := range t.Fields() {
		if f.IsExported() && !f.Anonymous {
			l.own[tagOf(f).name] = true
		}
	}
	for field := range t.Fields() {
		l.add(field)
	}
	names := map[string]bool{}
	for _, f := range l.fields {
		if names[f.name] {
			l.duplicate = f.name
		}
		names[f.name] = true
		l.fastFields = append(l.fastFields, newFastField(f, t))
	}
	setOverheads(l.fastFields)
	for _, f := range l.known {
		f.first, f.end = c.covered(f.path)
	}
	for i, f := range l.fields {
		f.first, f.end = i, i+1
		if f.optional {
			l.optional = append(l.optional, f)
		}
	}
	needsCoder := slices.ContainsFunc(l.fastFields, func(f fastField) bool { return !f.isPlain })
	l.isFlat = !needsCoder && !l.asArray && l.duplicate == "" && len(l.fields) > 0
	switch {
	case l.refers:
		return &libraryCoder{typ: t, refers: true}
	case len(l.fields) == 0 && l.hidden:
		return &opaque{l.record}
	}
	return l.record
}

// covered returns the range of the fields that are decoded, at least in part, by decoding the struct field at path.
func (c *record) covered(path []int) (first, end int) {
	for i, f := range c.fields {
		if !Overlaps(f.path, path) {
			continue
		}
		if end == 0 {
			first = i
		}
		end = i + 1
	}
	return first, end
}

// Overlaps reports whether one of the struct fields with the given index sequences is, or contains, the other.
func Overlaps(a, b []int) bool {
	n := min(len(a), len(b))
	return slices.Equal(a[:n], b[:n])
}

// ExcludedNames returns the names under which f may have been stored before a tag omitted it.
func ExcludedNames(f reflect.StructField) []string {
	names := []string{f.Name}
	if alias := Alias(f); alias != "" {
		names = append(names, alias)
	}
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if f.Anonymous && t.Kind() == reflect.Struct {
		for _, inner := range reflect.VisibleFields(t) {
			names = append(names, inner.Name, tagOf(inner).name)
		}
	}
	return names
}

func (l *layout) add(f reflect.StructField) {
	tag := tagOf(f)
	if f.Name == "_msgpack" {
		l.asArray = tag.has("as_array") || tag.has("asArray")
		l.omit = tag.has("omitempty")
	}
	isUnknownFields := IsUnknownFields(l.typ, f)
	unexported := !f.IsExported() && !f.Anonymous && !isUnknownFields
	if tag.name == "-" {
		l.excluded = append(l.excluded, ExcludedNames(f)...)
	}
	if tag.name == "-" || unexported {
		if f.Name != "_" && f.Type.Size() > 0 {
			l.hidden = true
		}
		return
	}
	l.refers = l.refers || tag.has("intern")
	one := &field{
		name:     tag.name,
		path:     f.Index,
		omit:     l.omit || tag.has("omitempty") || isUnknownFields,
		aliased:  tag.has("alias"),
		hasData:  HasData(f),
		isDirect: f.IsExported(),
		coder:    l.kit.coderFor(f.Type),
	}
	one.optional = one.omit
	one.decidesEmpty = has[zeroer](reflect.PointerTo(f.Type))
	if f.Anonymous && !tag.has("noinline") && l.embed(f, one) {
		return
	}
	l.fields = append(l.fields, one)
	l.known[one.name] = one
	if alias, ok := tag.words["alias"]; ok {
		l.known[alias] = one
	}
}

// embed inlines the fields of an embedded struct into the outer struct and reports whether it did. It does not
// inline a struct that has marshaling methods or a conflicting field name. The decoder accepts both the inlined and
// the nested form.
func (l *layout) embed(structField reflect.StructField, one *field) bool {
	t := structField.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	var inner *record
	switch c := l.kit.coderFor(t).(type) {
	case *record:
		inner = c
	case *opaque:
		inner = c.record
		l.hidden = true
	case *libraryCoder:
		l.refers = l.refers || c.refers
		return false
	default:
		return false
	}
	free := func(name string) bool { return !l.own[name] && l.known[name] == nil }
	fits := !slices.ContainsFunc(inner.fields, func(f *field) bool { return !free(f.name) })
	outer := func(in *field) *field {
		f := *in
		f.path = slices.Concat(one.path, in.path)
		f.isDirect = false
		f.optional = f.optional || structField.Type.Kind() == reflect.Pointer
		return &f
	}
	l.excluded = append(l.excluded, inner.excluded...)
	if fits {
		for _, in := range inner.fields {
			l.fields = append(l.fields, outer(in))
		}
	}
	for name, in := range inner.known {
		if free(name) {
			l.known[name] = outer(in)
		}
	}
	if fits && free(one.name) {
		l.known[one.name] = one
	}
	return fits
}
