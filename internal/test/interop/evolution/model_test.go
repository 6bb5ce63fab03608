package evolution

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// This file is a model of the rules for stored values. It uses only Go values and struct tags, not the codec.

// A layout is a way to store a struct.
type layout int

const (
	asMap    layout = iota // a MessagePack map, with the fields of embedded structs inlined
	asEntry                // a stream entry, in which an embedded struct is one field, and scalars are text
	asRecord               // a map in a table, whose schema also has the aliases of the writer

	asDocument  // a Document
	asHash      // a Struct
	asJSON      // a String with the codec JSON
	asText      // a String with the codec Text, which stores a struct as JSON
	asJSONEntry // a stream entry with the codec JSON, which has the whole value in one field
	asTextEntry // a stream entry with the codec Text, in which embedded structs are inlined
)

// handle returns the name of the constructor in a version whose handles store values in this way.
func (l layout) handle() string {
	return [...]string{
		asMap: "String", asEntry: "Stream", asRecord: "Table", asDocument: "Document", asHash: "Struct",
		asJSON: "JSONString", asText: "TextString", asJSONEntry: "JSONStream", asTextEntry: "TextStream",
	}[l]
}

func (l layout) isJSON() bool {
	return l == asDocument || l == asJSON || l == asText || l == asJSONEntry
}

// A prediction is the outcome of reading a stored value with some type.
type prediction struct {
	stored    reflect.Value
	want      reflect.Value // the result, unless the read fails
	mayFail   bool
	mustFail  bool
	layout    layout
	skipsData bool // the type lacks a stored field that is not zero

	// unspecified is true if a field has a new type for which the stored bytes are valid, but have another meaning. In a
	// stream entry, the text "1" is also 49 in MessagePack. A list is also a struct that had the tag as_array.
	unspecified bool
}

// predict returns the outcome of reading the struct stored as a t.
func predict(stored reflect.Value, t reflect.Type, l layout) prediction {
	p := prediction{stored: stored, want: reflect.New(t).Elem(), layout: l}
	p.readStruct(stored, p.want, l)
	return p
}

func (p *prediction) fail() {
	p.mayFail = true
	p.mustFail = true
}

// A field is a field of a struct, or of a struct that is inlined in it. Its Name is the stored one.
type field struct {
	reflect.StructField
	tag
	inPointer bool // it is in an embedded pointer
}

// flatten returns the exported fields of t, and those that name a removed one. Their indexes start at t.
func flatten(t reflect.Type, l layout) (fields []field) {
	for _, f := range fieldsOf(t) {
		if !f.IsExported() && f.Name != "_" {
			continue
		}
		if !f.Anonymous || l == asEntry {
			options := tagOf(f)
			f.Name = cmp.Or(options.name, f.Name)
			if l.isJSON() || l == asHash {
				options.alias = ""
			}
			fields = append(fields, field{StructField: f, tag: options})
			continue
		}
		for _, inner := range flatten(innermost(f.Type), l) {
			inner.Index = slices.Concat(f.Index, inner.Index)
			inner.inPointer = inner.inPointer || f.Type.Kind() == reflect.Pointer
			fields = append(fields, inner)
		}
	}
	return fields
}

func (f field) knows(name string) bool { return f.Name == name || f.alias == name }

// was reports whether name is that of f in another version of its struct.
func (f field) was(name string) bool { return serialOf(f.Name) == serialOf(name) }

// resembles reports whether name differs from that of f only in case and underscores.
func (f field) resembles(name string) bool {
	return strings.EqualFold(strings.ReplaceAll(f.Name, "_", ""), strings.ReplaceAll(name, "_", ""))
}

// in returns the field of the struct v. It allocates embedded pointers.
func (f field) in(v reflect.Value) reflect.Value {
	for _, i := range f.Index {
		if isNil(v) {
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = reflect.Indirect(v).Field(i)
	}
	return v
}

// written returns the fields of the struct v that are stored, by name.
func written(v reflect.Value, l layout) map[string]reflect.Value {
	values := map[string]reflect.Value{}
	var omitted []field
	for _, f := range flatten(v.Type(), l) {
		value, err := v.FieldByIndexErr(f.Index)
		if err != nil || f.excluded || lacksText(value, l) {
			continue
		}
		if f.omitEmpty && isOmitted(value, l) {
			omitted = append(omitted, f)
			continue
		}
		values[f.Name] = value
	}
	if l == asHash && len(values) == 0 && len(omitted) > 0 { // a hash cannot be empty
		values[omitted[0].Name] = omitted[0].in(v)
	}
	return values
}

// isOmitted reports whether the tag omitempty omits v.
func isOmitted(v reflect.Value, l layout) bool {
	switch k := v.Kind(); {
	case l == asEntry, l == asTextEntry:
		return v.IsZero()
	case l.isJSON() && k == reflect.Struct:
		return false
	case isStruct(v.Type()):
		return len(written(v, l)) == 0
	case k == reflect.Slice, k == reflect.Map, k == reflect.Array:
		return v.Len() == 0
	}
	return v.IsZero()
}

// isBlank reports whether a reader that does not know the type of v may take it for zero.
func isBlank(v reflect.Value) bool {
	if b, ok := bytesOf(v); ok {
		return slices.Contains([]string{"", "0", "\xc0"}, strings.Trim(string(b), "\x00"))
	}
	var parts []reflect.Value
	switch k := v.Kind(); {
	case isNil(v):
	case k == reflect.Pointer, k == reflect.Interface:
		parts = append(parts, v.Elem())
	case isStruct(v.Type()):
		for _, part := range written(v, asMap) {
			parts = append(parts, part)
		}
	case hasElem(v.Type()):
		for _, part := range v.Seq2() {
			parts = append(parts, part)
		}
	default:
		return v.IsZero()
	}
	return !slices.ContainsFunc(parts, func(part reflect.Value) bool { return !isBlank(part) })
}

// readStruct applies the rule for unknown and absent fields.
func (p *prediction) readStruct(from, to reflect.Value, l layout) {
	stored := written(from, l)
	fields := flatten(to.Type(), l)
	if p.layout == asRecord {
		restoreNames(stored, flatten(from.Type(), l), fields)
	}
	var unknown []string
	for name, value := range stored {
		i := slices.IndexFunc(fields, func(f field) bool { return f.knows(name) })
		if i < 0 {
			unknown = append(unknown, name)
			p.skipsData = p.skipsData || !isBlank(value)
		} else if !fields[i].excluded {
			p.readField(value, fields[i].in(to), l)
		}
	}
	if len(unknown) > 0 && len(unknown) == len(stored) {
		p.fail()
	}

	for _, f := range fields {
		isAbsent := !stored[f.Name].IsValid() && !stored[f.alias].IsValid()
		if !isAbsent || f.excluded {
			continue
		}
		for _, name := range unknown {
			if !f.omitEmpty || f.resembles(name) {
				p.skipField(name, stored[name], f, l)
			}
		}
	}
}

// restoreNames moves each stored value to its alias in the writer, if that is the name that the reader has for it.
func restoreNames(stored map[string]reflect.Value, writer, reader []field) {
	for _, f := range writer {
		value, isStored := stored[f.Name]
		if isStored && slices.ContainsFunc(reader, func(other field) bool { return other.Name == f.alias }) {
			delete(stored, f.Name)
			stored[f.alias] = value
		}
	}
}

// skipField predicts the effect of a stored field that the type lacks, beside one of its fields that is absent.
func (p *prediction) skipField(name string, value reflect.Value, absent field, l layout) {
	if !absent.resembles(name) && isOtherKind(value, absent.Type, l) {
		return
	}

	// In a stream entry the zero of one type can be another value of the absent field's type.
	isAmbiguous := value.Type() != absent.Type && (l == asEntry || !isNil(value))
	if !value.IsZero() || isAmbiguous {
		p.mayFail = true
	}
	if absent.inPointer { // the type omits the field if the pointer is nil
		return
	}
	if !absent.resembles(name) && mayBeOtherKind(value, absent.Type, l) {
		return
	}
	if !isBlank(value) {
		p.fail()
	}

	// A blank value of a field that was only renamed need not be zero, as a pointer to zero is not.
	if absent.was(name) && value.Type() == absent.Type && !isEmpty(value) {
		p.fail()
	}
}

// isOtherKind reports whether one of value and t is a string and the other a bool, and the stored bytes show that. In a
// stream entry, a bool is text too.
func isOtherKind(value reflect.Value, t reflect.Type, l layout) bool {
	if value.Type() == stringType && t == boolType {
		return l != asEntry || !isTrue(value.String())
	}
	return value.Type() == boolType && t == stringType && l != asEntry
}

// isTrue reports whether text is that of a true bool in a stream entry.
func isTrue(text string) bool { return text == "1" || text == "true" }

// mayBeOtherKind is like isOtherKind for other types that may have the bytes of a string or a bool.
func mayBeOtherKind(value reflect.Value, t reflect.Type, l layout) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if l == asEntry { // any bytes are a string
		return t == boolType && value.Type() != boolType
	}
	value = indirect(value)
	if t == boolType {
		return value.Kind() == reflect.String || value.Type() == labelType
	}
	return t == stringType && value.Kind() == reflect.Bool
}

// indirect follows the pointers and interfaces that are not nil.
func indirect(v reflect.Value) reflect.Value {
	for (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && !v.IsNil() {
		v = v.Elem()
	}
	return v
}

// isEmpty reports whether all that is stored of v is zero or has no elements.
func isEmpty(v reflect.Value) bool {
	if k := v.Kind(); k == reflect.Slice || k == reflect.Map {
		return v.Len() == 0
	}
	var parts []reflect.Value
	switch {
	case isStruct(v.Type()):
		for _, part := range written(v, asMap) {
			parts = append(parts, part)
		}
	case v.Kind() == reflect.Array:
		for _, part := range v.Seq2() {
			parts = append(parts, part)
		}
	default:
		return v.IsZero()
	}
	return !slices.ContainsFunc(parts, func(part reflect.Value) bool { return !isEmpty(part) })
}

func (p *prediction) readField(from, to reflect.Value, l layout) {
	areNumbers := numberOf(from) != nil && numberOf(to) != nil
	hasText := isText(from.Type()) || isText(to.Type())
	if l == asEntry && from.Type() != to.Type() && hasText && !areNumbers {
		p.mayFail = true
		p.unspecified = true
		return
	}
	p.read(from, to)
}

// isText reports whether a field of a stream entry is stored in another format than MessagePack if it has the type t.
func isText(t reflect.Type) bool {
	return slices.Contains(flatTypes, t) || t == bytesType
}

// read sets the zero value to to from. A read may fail if the types differ, and must if to cannot hold the value.
func (p *prediction) read(from, to reflect.Value) {
	t := to.Type()
	if !isSameKind(from.Type(), t) {
		p.mayFail = true
	}
	switch k := from.Kind(); {
	case isNil(from):
	case t.Kind() == reflect.Pointer:
		target := reflect.New(t.Elem())
		p.read(reflect.Indirect(from), target.Elem())
		if !isNil(target.Elem()) { // the codec rejects a pointer to nil
			to.Set(target)
		}
	case k == reflect.Pointer, k == reflect.Interface && t != anyType:
		p.read(from.Elem(), to)
	case isStruct(from.Type()) && isStruct(t):
		p.readStruct(from, to, asMap)
	case k == reflect.Slice && isStruct(t):
		p.unspecified = true
	case t == anyType && from.Type() == labelType: // its text is stored as bytes
		b, _ := bytesOf(from)
		to.Set(reflect.ValueOf(b))
	case t == anyType, from.Type() == t && !isStruct(innermost(t)):
		to.Set(from)
	case !p.convert(from, to) && !isEmpty(from):
		p.fail()
	}
}

func isSameKind(a, b reflect.Type) bool {
	if isStruct(a) || hasElem(a) {
		_, aHasBytes := bytesOf(reflect.Zero(a))
		_, bHasBytes := bytesOf(reflect.Zero(b))
		return a.Kind() == b.Kind() && isStruct(a) == isStruct(b) && aHasBytes == bHasBytes
	}
	return a == b
}

// convert is like read for numbers, bytes and containers. It reports whether to can hold the value.
func (p *prediction) convert(from, to reflect.Value) bool {
	t := to.Type()
	if n := numberOf(from); n != nil {
		if numberOf(to) == nil {
			return false
		}
		to.Set(from.Convert(t))
		return numberOf(to).Cmp(n) == 0
	}
	b, hasBytes := bytesOf(from)
	if _, wantsBytes := bytesOf(to); hasBytes || wantsBytes {
		return hasBytes && wantsBytes && setBytes(to, b)
	}
	if !hasElem(from.Type()) || !hasElem(t) || (from.Kind() == reflect.Map) != (t.Kind() == reflect.Map) {
		return false
	}

	if t.Kind() == reflect.Map {
		to.Set(reflect.MakeMap(t))
		for key, elem := range from.Seq2() {
			converted := reflect.New(t.Elem()).Elem()
			p.read(elem, converted)
			to.SetMapIndex(key, converted)
		}
		return true
	}
	if t.Kind() == reflect.Slice {
		to.Set(reflect.MakeSlice(t, from.Len(), from.Len()))
	}
	for i := range min(from.Len(), to.Len()) {
		p.read(from.Index(i), to.Index(i))
	}
	return from.Len() <= to.Len()
}

func setBytes(to reflect.Value, b []byte) bool {
	switch to.Kind() {
	case reflect.Array:
		return reflect.Copy(to, reflect.ValueOf(b)) == len(b)
	case reflect.Struct:
		to.Set(reflect.ValueOf(label{string(b)}))
	default:
		to.Set(reflect.ValueOf(b).Convert(to.Type()))
	}
	return true
}

// lostField returns the name of a field of t that cannot be stored, or "".
func lostField(t reflect.Type) string {
	t = innermost(t)
	if !isStruct(t) {
		return ""
	}
	for _, f := range fieldsOf(t) {
		if !f.IsExported() && f.Type != lockType && f.Name != "_" {
			return f.Name
		}
		if name := lostField(f.Type); name != "" && isStored(f) && !tagOf(f).partial {
			return name
		}
	}
	return ""
}

// keepsMembers reports whether the type later must find all members that the type earlier has stored. That is so if it
// has only gained fields that are omitted while they are zero.
func keepsMembers(earlier, later reflect.Type) bool {
	if !isSameKind(earlier, later) {
		return false
	}
	if hasElem(earlier) {
		return keepsMembers(earlier.Elem(), later.Elem())
	}
	if !isStruct(earlier) {
		return true
	}
	isExcluded := func(f field) bool { return f.excluded }
	rest := slices.DeleteFunc(flatten(earlier, asMap), isExcluded)
	for _, f := range slices.DeleteFunc(flatten(later, asMap), isExcluded) {
		if len(rest) == 0 || rest[0].Name != f.Name {
			if !f.omitEmpty || !isOmitted(reflect.Zero(f.Type), asMap) {
				return false
			}
			continue
		}
		if f.omitEmpty != rest[0].omitEmpty || !keepsMembers(rest[0].Type, f.Type) {
			return false
		}
		rest = rest[1:]
	}
	return len(rest) == 0
}

// keepsFields reports whether the type later has each stored field of earlier, with its type.
func keepsFields(earlier, later reflect.Type) bool {
	if !isSameKind(earlier, later) {
		return false
	}
	if hasElem(earlier) {
		return keepsFields(earlier.Elem(), later.Elem())
	}
	if !isStruct(earlier) {
		return true
	}
	fields := flatten(later, asMap)
	for _, old := range flatten(earlier, asMap) {
		keeps := func(f field) bool { return f.knows(old.Name) && !f.excluded && keepsFields(old.Type, f.Type) }
		if !old.excluded && !slices.ContainsFunc(fields, keeps) {
			return false
		}
	}
	return true
}
