package msgpack

import (
	"reflect"
	"slices"
	"strings"
)

// field is one of a struct, or of one that is embedded in it.
type field struct {
	name  string
	path  []int
	omit  bool // if it is empty
	coder coder
}

// in finds the field in a struct. ok is false if an embedded pointer on the way is nil;
// with make it gets something to point to.
func (f *field) in(v reflect.Value, alloc bool) (_ reflect.Value, ok bool) {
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

// exported makes an embedded field of an unexported type like others: its exported fields are
// those of the struct around it.
func exported(v reflect.Value) reflect.Value {
	if v.CanInterface() {
		return v
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

// tag is what a field says to msgpack: a name, and words that may have values.
type tag struct {
	name  string
	words map[string]string
}

func tagOf(f reflect.StructField) tag {
	t := tag{words: map[string]string{}}
	for i, part := range strings.Split(f.Tag.Get("msgpack"), ",") {
		word, value, hasValue := strings.Cut(part, ":")
		if word = strings.Trim(word, " '"); i == 0 && !hasValue {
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

// layout is a struct that is being looked at.
type layout struct {
	*record
	kit    *state
	own    map[string]bool // names of fields that are not embedded
	omit   bool            // all fields that follow, if they are empty
	hidden bool            // there is something that is not stored
	refers bool            // some texts refer to others
}

// structCoder is the coder of a struct.
func (k *state) structCoder(t reflect.Type) coder {
	l := layout{record: &record{t: t, known: map[string]*field{}}, kit: k, own: map[string]bool{}}
	for i := range t.NumField() {
		if f := t.Field(i); f.IsExported() && !f.Anonymous {
			l.own[tagOf(f).name] = true
		}
	}
	for i := range t.NumField() {
		l.add(t.Field(i))
	}
	names := map[string]bool{}
	for _, f := range l.fields {
		if names[f.name] {
			l.duplicate = f.name
		}
		names[f.name] = true
		l.fastFields = append(l.fastFields, newFastField(f, t))
	}
	switch {
	case l.refers:
		return &libraryCoder{t: t, refers: true}
	case len(l.fields) == 0 && l.hidden:
		return &opaque{l.record}
	}
	return l.record
}

func (l *layout) add(f reflect.StructField) {
	tag := tagOf(f)
	if f.Name == "_msgpack" {
		l.asArray, l.omit = tag.has("as_array") || tag.has("asArray"), tag.has("omitempty")
	}
	if tag.name == "-" || !f.IsExported() && !f.Anonymous {
		l.hidden = l.hidden || f.Name != "_" && f.Type.Size() > 0
		return
	}
	l.refers = l.refers || tag.has("intern")
	one := &field{tag.name, f.Index, l.omit || tag.has("omitempty"), l.kit.coderFor(f.Type)}
	if f.Anonymous && !tag.has("noinline") && l.embed(f, one) {
		return
	}
	l.fields = append(l.fields, one)
	l.omits = l.omits || one.omit
	l.known[one.name] = one
	if alias, ok := tag.words["alias"]; ok {
		l.known[alias] = one
	}
}

// embed makes the fields of an embedded struct those of the one around it, unless it has
// methods, or a name would hide another. It is read in both forms.
func (l *layout) embed(f reflect.StructField, one *field) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	var inner *record
	switch c := l.kit.coderFor(t).(type) {
	case *record:
		inner = c
	case *opaque:
		inner, l.hidden = c.record, true
	case *libraryCoder:
		l.refers = l.refers || c.refers
		return false
	default:
		return false
	}
	free := func(name string) bool { return !l.own[name] && l.known[name] == nil }
	fits := !slices.ContainsFunc(inner.fields, func(f *field) bool { return !free(f.name) })
	outer := func(in *field) *field {
		return &field{in.name, append(slices.Clone(one.path), in.path...), in.omit, in.coder}
	}
	if fits {
		for _, in := range inner.fields {
			l.fields = append(l.fields, outer(in))
		}
		l.omits = l.omits || inner.omits || f.Type.Kind() == reflect.Pointer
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
