package typeinfo

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// A Field is a name in the encoding of a struct. It may belong to an embedded struct.
type Field struct {
	Name    string
	Written string // the name under which the field is written; it differs from Name for an alias
	ID      int    // the position in Type.All
	Index   []int  // see reflect.StructField
	Go      reflect.Type
	Type    *Type

	OmitEmpty bool
	IsTagged  bool // a tag gives it its name
	HasData   bool // see the function HasData
	IsPartial bool // it has the tag reside:"exported", or is embedded in a field that has
	Alias     string

	// PointerDepth is the length of the start of Index that leads to the innermost embedded pointer, or 0.
	PointerDepth int

	path       string // the names of the embedded structs and of the field, for messages
	usage      usage
	isExported bool // it is an exported field of the struct itself
}

// In returns the field's value in the addressable struct v. If that is in a nil embedded pointer, In allocates the
// embedded struct if alloc is true, and otherwise returns false.
func (f *Field) In(v reflect.Value, alloc bool) (_ reflect.Value, ok bool) {
	if f.isExported {
		return v.Field(f.Index[0]), true
	}
	for i, at := range f.Index {
		if i > 0 && v.Kind() == reflect.Pointer {
			if v.IsNil() && !alloc {
				return v, false
			}
			if v.IsNil() {
				v.Set(reflect.New(v.Type().Elem()))
			}
			v = v.Elem()
		}
		v = Settable(v.Field(at))
	}
	return v, true
}

// Settable returns the addressable value v without the restrictions of an unexported field.
func Settable(v reflect.Value) reflect.Value {
	if v.CanSet() {
		return v
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

// Find returns the field of t that is decoded from name, or nil.
func (t *Type) Find(name []byte) *Field {
	if f := t.Names[string(name)]; f != nil || t.Names == nil || !t.encoding.isJSON() {
		return f
	}
	for _, f := range t.Fields {
		if strings.EqualFold(f.Name, string(name)) {
			return f
		}
	}
	return nil
}

// Excludes reports whether a tag omits the field of t that has been stored under name.
func (t *Type) Excludes(name []byte) bool {
	for _, excluded := range t.excluded {
		if excluded == string(name) || (t.encoding.isJSON() && strings.EqualFold(excluded, string(name))) {
			return true
		}
	}
	return false
}

// AddAlias lets the struct t decode the field with the given name from alias too. It reports false if there is no such
// field, or a tag omits alias.
func (t *Type) AddAlias(name string, alias []byte) bool {
	f := t.Names[name]
	if f == nil || t.Excludes(alias) {
		return false
	}
	added := *f
	added.Name = string(alias)
	added.Alias = added.Name
	added.ID = len(t.All)
	t.Names[added.Name] = &added
	t.All = append(t.All, &added)
	return true
}

// A usage says what an encoding does with a field of a struct.
type usage int

const (
	stored   usage = iota
	embedded       // its own fields may be stored in its place
	excluded       // a tag omits it
	skipped        // the encoding cannot reach it
)

// A tag is a parsed struct tag.
type tag struct {
	name    string
	options map[string]string // the values follow a colon
}

func parseTag(text string) tag {
	name, options, _ := strings.Cut(text, ",")
	t := tag{name, map[string]string{}}
	for option := range strings.SplitSeq(options, ",") {
		word, value, _ := strings.Cut(option, ":")
		t.options[strings.Trim(word, " '")] = strings.Trim(value, " '")
	}
	delete(t.options, "")
	return t
}

func (t tag) has(option string) bool {
	_, ok := t.options[option]
	return ok
}

// directFields returns the fields that the struct t declares and stores, without their descriptions. It notes the others
// in t.
func directFields(t *Type) (fields []*Field) {
	for field := range t.Go.Fields() {
		option := field.Tag.Get("reside")
		f := &Field{
			Index: field.Index, Go: field.Type, HasData: HasData(field) && !isBookkeeping(t.Go, field),
			IsPartial: option == "exported", isExported: field.IsExported(),
		}
		f.usage = t.encoding.field(t.Go, field, f)
		f.IsTagged = f.Name != ""
		f.Name = cmp.Or(f.Name, field.Name)
		f.Written = f.Name
		f.path = f.Name

		if option != "" && !f.IsPartial {
			t.addLoss(misplaced, f.path, `has a reside tag other than reside:"exported"`, "correct it, or ")
		}
		switch {
		case f.usage == excluded:
			t.excluded = append(t.excluded, excludedNames(field)...)
		case f.usage != skipped:
			fields = append(fields, f)
		case f.HasData && !isUnknownFields(t.Go, field):
			t.addLoss(unreachable, field.Name, "would be lost because it is unexported", t.exportAdvice())
		}
	}
	return fields
}

// exportAdvice returns the advice for an unexported field of t.
func (t *Type) exportAdvice() string {
	if t.encoding.tag == "redis" || !slices.ContainsFunc(reflect.VisibleFields(t.Go), reflect.StructField.IsExported) {
		return "export it, or "
	}
	return storeExported
}

// excludedNames returns the names under which f may have been stored before a tag omitted it.
func excludedNames(f reflect.StructField) []string {
	names := []string{f.Name}
	if alias := msgpackTag(f).options["alias"]; alias != "" {
		names = append(names, alias)
	}
	if t := Indirect(f.Type); f.Anonymous && t.Kind() == reflect.Struct {
		for _, inner := range reflect.VisibleFields(t) {
			names = append(names, inner.Name, cmp.Or(msgpackTag(inner).name, inner.Name))
		}
	}
	return names
}

// promote returns the fields of the struct that f embeds as fields of the struct that has f.
func (f *Field) promote(inner []*Field) (outer []*Field) {
	for _, in := range inner {
		promoted := *in
		promoted.Index = slices.Concat(f.Index, in.Index)
		promoted.path = joinPath(f.path, in.path)
		promoted.IsPartial = f.IsPartial || in.IsPartial
		promoted.isExported = false
		if in.PointerDepth > 0 || f.Go.Kind() == reflect.Pointer {
			promoted.PointerDepth++
		}
		outer = append(outer, &promoted)
	}
	return outer
}

// inline makes the fields of inner, the struct that f embeds, fields of t.
func (t *Type) inline(f *Field, inner *Type) {
	t.Fields = append(t.Fields, f.promote(inner.Fields)...)
	for _, loss := range inner.ownLosses {
		if f.HasData && (loss.kind != unreachable || !f.IsPartial) {
			t.addLoss(loss.kind, joinPath(f.path, loss.Path), loss.why, loss.advice)
		}
	}
}

// An inlineRule reports whether t, which declares the fields direct, writes the fields of inner in the place of f.
type inlineRule func(t *Type, direct []*Field, f *Field, inner *Type) bool

// resolveInOrder resolves the fields of t in the order of their declaration. An embedded struct has two forms: one
// field that is named after its type, or its own fields inlined. Both are decoded, and inlines chooses the written one.
func (b *builder) resolveInOrder(t *Type, inlines inlineRule) {
	direct := directFields(t)
	for _, f := range direct {
		f.Type = b.part(f.Go)
		var inner *Type
		if f.usage == embedded {
			inner = b.describe(f.Go, false)
		}
		acceptInlined := func() {
			t.excluded = append(t.excluded, inner.excluded...)
			t.All = append(t.All, f.promote(slices.Concat(inner.Fields, inner.All))...)
		}

		switch {
		case inner == nil || inner.Names == nil:
			t.Fields = append(t.Fields, f)
		case !inner.isComplete: // t occurs within inner, whose fields are not known yet
			t.Fields = append(t.Fields, f)
			b.deferred = append(b.deferred, acceptInlined)
		case inlines(t, direct, f, inner):
			t.inline(f, inner)
			acceptInlined()
			t.All = append(t.All, f)
		default:
			t.Fields = append(t.Fields, f)
			acceptInlined()
		}
		if f.Alias != "" {
			alias := *f
			alias.Name = f.Alias
			t.All = append(t.All, &alias)
		}
	}

	for i, f := range t.Fields {
		if hasName(t.Fields[:i], f.Name) || hasName(t.Fields[i+1:], f.Name) {
			t.Duplicate = f.Name
			f.OmitEmpty = false // only their order tells them apart
		}
	}
}

func hasName(fields []*Field, name string) bool {
	return slices.ContainsFunc(fields, func(f *Field) bool { return f.Name == name })
}

// indexFields completes t.Names and t.All, which so far has the names that are only decoded. A written name takes
// precedence.
func (t *Type) indexFields() {
	others := t.All
	t.All = nil
	for i, f := range slices.Concat(t.Fields, others) {
		isTaken := t.Names[f.Name] != nil
		if !isTaken {
			t.Names[f.Name] = f
		}
		if !isTaken || i < len(t.Fields) {
			f.ID = len(t.All)
			t.All = append(t.All, f)
		}
	}
}
