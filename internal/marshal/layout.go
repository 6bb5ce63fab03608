package marshal

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/residedb/reside/internal/msgpack"
)

// ValueField is the name of the only field of an entry whose Go type is neither a struct nor a map.
const ValueField = "value"

// A Layout maps the values of one Go type to the fields of a stream entry. It is immutable.
type Layout struct {
	typ     reflect.Type
	text    bool         // the fields are encoded by types.Text
	fields  []entryField // those of a struct, or the single field of another type; nil for a map
	written int          // the number of fields that are encoded; the others are only accepted when decoding
	element Format       // the format of the elements if the type is a map, and otherwise 0

	// These are unused by the text encoding.
	excluded    []string       // the names of the fields that a tag omits
	losses      []msgpack.Loss // the parts of the type that cannot be stored
	exactLosses []msgpack.Loss // the further fields of the struct that msgpack.Exact rejects
}

// An entryField maps a field of an entry to a field of a struct.
type entryField struct {
	name      string
	path      []int // the index sequence of the struct field, or nil for the whole value
	omitEmpty bool
	form      Format
}

// in is like [msgpack.Field] for the field f of v.
func (f *entryField) in(v reflect.Value, alloc bool) (_ reflect.Value, ok bool) {
	if len(f.path) == 1 {
		if field := v.Field(f.path[0]); field.CanSet() {
			return field, true
		}
	}
	return msgpack.Field(v, f.path, alloc)
}

// These map a reflect.Type to its *Layout.
var defaultLayouts, textLayouts sync.Map

// LayoutOf returns the layout of t in the default encoding, or in that of types.Text.
func LayoutOf(t reflect.Type, text bool) *Layout {
	layouts := &defaultLayouts
	if text {
		layouts = &textLayouts
	}
	l, ok := layouts.Load(t)
	if !ok {
		l, _ = layouts.LoadOrStore(t, newLayout(t, text))
	}
	return l.(*Layout)
}

func newLayout(t reflect.Type, text bool) *Layout {
	l := &Layout{typ: t, text: text}
	var composite bool
	if text {
		composite = !marshalsText(t)
	} else {
		composite = FormatOf(t) == Msgpack
	}
	switch {
	case composite && t.Kind() == reflect.Map && t.Key().Kind() == reflect.String:
		l.element = l.formatOf(t.Elem())
		l.addLosses("", t.Elem())
	case composite && t.Kind() == reflect.Struct:
		written, accepted := l.structFields(t, nil, nil)
		l.fields = written
		l.written = len(written)
		for _, f := range written {
			l.addLosses(f.name, t.FieldByIndex(f.path).Type)
		}
		for _, f := range accepted {
			if !hasName(l.fields, f.name) {
				l.fields = append(l.fields, f)
			}
		}
	default:
		l.fields = []entryField{{name: ValueField, form: l.formatOf(t)}}
		l.written = 1
		l.addLosses("", t)
	}
	return l
}

// addLosses adds the losses of the field with the given name and type.
func (l *Layout) addLosses(name string, t reflect.Type) {
	if !l.text {
		l.losses = append(l.losses, Losses(t, name, false)...)
	}
}

func (l *Layout) formatOf(t reflect.Type) Format {
	if l.text {
		return Text
	}
	return FormatOf(t)
}

// isStruct reports whether the fields of an entry are those of a struct.
func (l *Layout) isStruct() bool {
	return l.element == 0 && (len(l.fields) == 0 || l.fields[0].path != nil)
}

func hasName(fields []entryField, name string) bool {
	return slices.ContainsFunc(fields, func(f entryField) bool { return f.name == name })
}

// structFields returns the fields that encode the struct t, and further names that decoding accepts. path leads from
// the entry's type to t, through the embedding structs in outer.
//
// An embedded struct has two forms: one field that is named after its type, or its own fields inlined. Both are
// decoded. It is written inlined unless a name would clash or, in the default encoding, its type is exported.
func (l *Layout) structFields(t reflect.Type, path []int, outer []reflect.Type) (written, accepted []entryField) {
	outer = append(slices.Clip(outer), t)
	own := l.directFields(t, path)
	for _, f := range own {
		m := t.Field(f.path[len(path)])
		if alias := msgpack.Alias(m); alias != "" {
			accepted = append(accepted, entryField{alias, f.path, f.omitEmpty, f.form})
		}
		inner := l.inlinable(m)
		if inner == nil || slices.Contains(outer, inner) {
			written = append(written, f)
			continue
		}
		before := len(l.losses)
		inlined, more := l.structFields(inner, f.path, outer)
		clashes := slices.ContainsFunc(inlined, func(in entryField) bool {
			return hasName(own, in.name) || hasName(written, in.name)
		})
		if clashes || (m.IsExported() && !l.text) {
			l.losses = l.losses[:before] // they are found again as those of the field
			written = append(written, f)
			accepted = slices.Concat(accepted, inlined, more)
		} else {
			written = append(written, inlined...)
			accepted = append(append(accepted, f), more...)
		}
	}
	return written, accepted
}

// directFields returns one entryField for each stored field of the struct t, which path leads to.
func (l *Layout) directFields(t reflect.Type, path []int) (all []entryField) {
	for i := range t.NumField() {
		m := t.Field(i)
		name, options := l.tag(m)
		if l.isStored(t, m, name) {
			omitEmpty := strings.Contains(options, "omitempty") || msgpack.IsUnknownFields(t, m)
			f := entryField{cmp.Or(name, m.Name), append(slices.Clip(path), i), omitEmpty, l.formatOf(m.Type)}
			all = append(all, f)
		}
	}
	for i, f := range all { // fields that share a name are decoded by their order, so none may be omitted
		if hasName(all[:i], f.name) || hasName(all[i+1:], f.name) {
			all[i].omitEmpty = false
		}
	}
	return all
}

// isStored reports whether the field m of the struct t, whose tag has the given name, is stored. If not, it notes why.
func (l *Layout) isStored(t reflect.Type, m reflect.StructField, name string) bool {
	if l.text {
		return name != "-" && (m.IsExported() || (m.Anonymous && holdsData(m.Type)))
	}
	if name == "-" {
		l.excluded = append(l.excluded, msgpack.ExcludedNames(m)...)
		return false
	}
	isLock := !msgpack.HasData(m) && m.Type.Size() > 0
	if isLock || msgpack.IsBookkeeping(t, m) {
		return false
	}
	if msgpack.IsUnknownFields(t, m) {
		return true
	}
	if !m.IsExported() && !m.Anonymous {
		l.losses = append(l.losses, msgpack.FieldLosses(m, msgpack.Store)...)
		return false
	}
	l.exactLosses = append(l.exactLosses, msgpack.FieldLosses(m, msgpack.Exact)...)
	return true
}

// tag returns the name and the options in the tag of m. The text encoding stores nested structs as JSON, so it prefers a
// json tag.
func (l *Layout) tag(m reflect.StructField) (name, options string) {
	tag, ok := m.Tag.Lookup("json")
	if !ok || !l.text {
		tag = m.Tag.Get("msgpack")
	}
	name, options, _ = strings.Cut(tag, ",")
	return name, options
}

// holdsData reports whether an embedded field of the unexported type t can be stored as text.
func holdsData(t reflect.Type) bool {
	k := t.Kind()
	return k != reflect.Interface && k != reflect.Func && k != reflect.Chan
}

// inlinable returns the struct type that m embeds, or nil if m must be encoded as a single field.
func (l *Layout) inlinable(m reflect.StructField) reflect.Type {
	t := m.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	name, options := l.tag(m)
	if !m.Anonymous || t.Kind() != reflect.Struct || name != "" || strings.Contains(options, "noinline") || msgpack.HasMethods(t) {
		return nil
	}
	return t
}
