package typeinfo

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// This file detects a stored struct that a type would misread.
//
// A field that was only added, or only removed, changes no value that the program can see. But a stored field that the
// type lacks, beside a field of the type that is not stored, is what a renamed field looks like.

// A Stored is what a decoder has found in the encoding of one struct.
type Stored struct {
	Decoded  []bool // by the ID of each field
	HasKnown bool   // the type has or excludes one of the names
	Unknown  []UnknownField
}

// An UnknownField is a stored field that a type neither has nor excludes.
type UnknownField struct {
	Name, Value []byte
	// Kind is reflect.Bool or reflect.String if the value is certain to be a bool, or is text that cannot be one.
	Kind reflect.Kind
}

// MaxUnknown is the number of unknown fields that a decoder must collect. Any more are the keys of a former map.
const MaxUnknown = 256

// Compare returns the reason why the struct t would misread s, or "". hasData reports
// whether an unknown value, if it belonged to f, might differ from the zero value.
func (t *Type) Compare(s Stored, hasData func(value []byte, f *Field) bool) string {
	if len(s.Unknown) > 0 && !s.HasKnown && t.ChecksNames() {
		return t.unrelated(s.Unknown[0].Name)
	}
	for _, u := range s.Unknown {
		var absent []string
		for _, f := range t.All {
			if !s.Decoded[f.ID] && t.mayBeRenamed(u, f) && t.isAbsent(f, s.Decoded) && hasData(u.Value, f) {
				absent = append(absent, f.Name)
			}
		}
		if absent != nil {
			return t.renamed(u.Name, absent)
		}
	}
	return ""
}

// ChecksNames reports whether Compare considers any of the names of t.
func (t *Type) ChecksNames() bool {
	return !t.encoding.isJSON() || slices.ContainsFunc(t.Fields, func(f *Field) bool { return !f.IsTagged })
}

// mayBeRenamed reports whether f can be the new name of u.
func (t *Type) mayBeRenamed(u UnknownField, f *Field) bool {
	switch {
	case !f.HasData, f.Name != f.Written:
		return false
	case f.IsTagged && t.encoding.isJSON(): // other programs write documents too, and the tag is the contract with them
		return false
	case isSimilar(u.Name, f.Name):
		return true
	case f.OmitEmpty:
		return false
	}
	kind := f.Type.Go.Kind()
	isRetyped := (u.Kind == reflect.Bool && kind == reflect.String) || (u.Kind == reflect.String && kind == reflect.Bool)
	return !isRetyped || f.Type.Method() != "" || f.Type.Go == reflect.TypeFor[Quoted]()
}

// isSimilar reports whether two names differ only in case and underscores.
func isSimilar(a []byte, b string) bool {
	return strings.EqualFold(strings.ReplaceAll(string(a), "_", ""), strings.ReplaceAll(b, "_", ""))
}

// isAbsent reports whether f was not decoded under any name, although it would have been stored with the others.
func (t *Type) isAbsent(f *Field, decoded []bool) bool {
	hasDecoded := func(index []int) bool {
		return slices.ContainsFunc(t.All, func(other *Field) bool {
			n := min(len(index), len(other.Index))
			return decoded[other.ID] && slices.Equal(index[:n], other.Index[:n])
		})
	}

	// An embedded struct is expected only if it is not nil, and its unwritten form only if the value has begun that.
	outer := f.Index[:f.PointerDepth]
	if f.ID >= len(t.Fields) {
		outer = f.Index[:len(f.Index)-1]
		if len(outer) == 0 || f.usage == embedded {
			return false
		}
	}
	return !hasDecoded(f.Index) && (len(outer) == 0 || hasDecoded(outer))
}

func (t *Type) renamed(unknown []byte, absent []string) string {
	lacking := "its field " + absent[0] + " is"
	if len(absent) > 1 {
		lacking = fmt.Sprintf("its fields %v are", absent[:min(len(absent), maxShown)])
	}
	return t.Lacks(unknown, "and "+lacking+" not stored")
}

func (t *Type) unrelated(unknown []byte) string {
	example := ""
	if len(t.Fields) > 0 {
		example = ", such as " + t.Fields[0].Name
	}
	return t.Lacks(unknown, "and the stored value has none of the type's fields"+example+", so it may have another type")
}

// Lacks returns a message which says that t lacks the stored field with the given name, adds detail, and names the
// remedies.
func (t *Type) Lacks(stored []byte, detail string) string {
	format := `the type lacks the stored field %[1]s, %[2]s; if it was renamed, tag the new field %[3]s:"%[1]s"; `
	if t.encoding.isJSON() {
		format += `otherwise give the fields that are not stored their names in json tags`
	} else {
		format += `if it was removed, add a field _ struct{} with the tag %[3]s:"-,alias:%[1]s"`
	}
	return fmt.Sprintf(format, showName(stored), detail, t.encoding.tag)
}

// maxShownName is the length of the longest stored name that a message shows.
const maxShownName = 64

// showName returns a stored name if it looks like that of a field, and otherwise a placeholder. It could be a key of a
// former map, such as an email address, and errors contain no stored values.
func showName(name []byte) string {
	const placeholder = "NAME"
	if len(name) == 0 || len(name) > maxShownName {
		return placeholder
	}
	for i, c := range string(name) {
		continues := i > 0 && (unicode.IsDigit(c) || c == '-')
		if !unicode.IsLetter(c) && c != '_' && !continues {
			return placeholder
		}
	}
	return string(name)
}

// IsEmpty reports whether v is zero, or an empty slice or map, or a struct of such values.
func IsEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Slice, reflect.Map:
		return v.Len() == 0
	case reflect.Struct:
		for _, field := range v.Fields() {
			if !IsEmpty(field) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}
