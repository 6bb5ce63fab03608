package layout

import (
	"bytes"
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"reflect"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/msgpack"
)

// This file has the rules of encoding/json.

// quoted stands for the type of a number or bool with the option "string", which is stored within a JSON string.
type quoted string

// jsonForm returns the form of t in JSON.
func jsonForm(t reflect.Type) msgpack.Form {
	switch {
	case t == reflect.TypeFor[json.Number](): // stored descriptions call it a string
		return msgpack.Form{}
	case has[json.Marshaler](t), has[jsonv2.MarshalerTo](t):
		return msgpack.Form{Methods: codecJSON}
	case has[json.Unmarshaler](t), has[jsonv2.UnmarshalerFrom](t): // these may read other names than are written
		return msgpack.Form{Methods: codecJSON}
	case has[encoding.TextMarshaler](t), has[encoding.TextAppender](t), has[encoding.TextUnmarshaler](t):
		return msgpack.Form{Methods: "text"}
	case t.Kind() == reflect.Struct:
		return msgpack.Form{Fields: jsonFields(t), Excluded: jsonExcluded(t)}
	}
	return msgpack.Form{}
}

// hasFallback reports whether the struct t embeds a map or raw JSON, which holds the members that match no field.
func hasFallback(t reflect.Type) bool {
	visited := map[reflect.Type]bool{}
	for structs := []reflect.Type{t}; len(structs) > 0; {
		var named []reflect.StructField
		named, structs = jsonLevel(structs, visited)
		if slices.ContainsFunc(named, func(f reflect.StructField) bool { return hasOption(f, "embed") }) {
			return true
		}
	}
	return false
}

// hasOption reports whether the tag of f has the given option.
func hasOption(f reflect.StructField, option string) bool {
	return slices.Contains(strings.Split(f.Tag.Get("json"), ",")[1:], option)
}

// jsonExcluded returns the names of the fields that a tag omits from the struct t.
func jsonExcluded(t reflect.Type) (names []string) {
	for _, f := range reflect.VisibleFields(t) {
		if f.Tag.Get("json") == "-" {
			names = append(names, msgpack.ExcludedNames(f)...)
		}
	}
	return names
}

// embedsUnexportedPointer reports whether the struct t has a field that encoding/json cannot allocate.
func embedsUnexportedPointer(t reflect.Type) bool {
	return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return f.Anonymous && f.Type.Kind() == reflect.Pointer && !f.IsExported()
	})
}

// jsonName returns the name in the tag of f, or else its Go name.
func jsonName(f reflect.StructField) string {
	if name := taggedName(f); name != "" {
		return name
	}
	return f.Name
}

func taggedName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// jsonFields returns the fields of the struct t that are stored, with those of its embedded structs.
func jsonFields(t reflect.Type) (fields []msgpack.StructField) {
	taken := map[string]bool{} // the names at lesser depths, which hide the others
	visited := map[reflect.Type]bool{}
	for structs := []reflect.Type{t}; len(structs) > 0; {
		var candidates []reflect.StructField
		candidates, structs = jsonLevel(structs, visited)
		for _, f := range candidates {
			name := jsonName(f)
			if taken[name] {
				continue
			}
			taken[name] = true
			if winner, ok := dominantField(candidates, name); ok {
				fields = append(fields, msgpack.StructField{Name: name, Written: name, Type: jsonType(winner)})
			}
		}
	}
	return fields
}

// jsonLevel returns the named fields of structs, and the structs that these embed.
func jsonLevel(
	structs []reflect.Type, visited map[reflect.Type]bool,
) (named []reflect.StructField, embedded []reflect.Type) {
	for _, t := range structs {
		visited[t] = true
	}
	for _, t := range structs {
		for f := range t.Fields() {
			isEmbedded := f.Anonymous || (f.IsExported() && hasOption(f, "embed"))
			embedsStruct := isEmbedded && indirect(f.Type).Kind() == reflect.Struct
			if f.Tag.Get("json") == "-" || (!f.IsExported() && !embedsStruct) {
				continue
			}
			if !embedsStruct || taggedName(f) != "" {
				named = append(named, f)
			} else if !visited[indirect(f.Type)] {
				embedded = append(embedded, indirect(f.Type))
			}
		}
	}
	return named, embedded
}

// dominantField returns the only field with the given name, or else the only one that has it from a tag.
func dominantField(fields []reflect.StructField, name string) (_ reflect.StructField, ok bool) {
	rivals := slices.DeleteFunc(slices.Clone(fields), func(f reflect.StructField) bool { return jsonName(f) != name })
	if len(rivals) > 1 {
		rivals = slices.DeleteFunc(rivals, func(f reflect.StructField) bool { return taggedName(f) == "" })
	}
	if len(rivals) != 1 {
		return reflect.StructField{}, false
	}
	return rivals[0], true
}

func jsonType(f reflect.StructField) reflect.Type {
	if hasOption(f, "string") && indirect(f.Type).Kind() <= reflect.Float64 {
		return reflect.TypeFor[quoted]()
	}
	return f.Type
}

// CutJSON splits b after its first value, and omits the white space and the separators before that. value is nil at the
// end of an object or array. b must be valid JSON; otherwise the results are arbitrary parts of it.
func CutJSON(b []byte) (value, rest []byte) {
	b = bytes.TrimLeft(b, " \t\r\n,:")
	depth := 0
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			i += closingQuote(b[i:])
		case '{', '[':
			depth++
		case '}', ']':
			if depth == 0 {
				return nonEmpty(b[:i]), b[i:]
			}
			depth--
		case ' ', '\t', '\r', '\n', ',', ':':
			if depth == 0 {
				return b[:i], b[i:]
			}
		}
	}
	return nonEmpty(b), nil
}

// closingQuote returns the index of the quote that ends the JSON string at the start of b, or len(b) if there is none.
func closingQuote(b []byte) int {
	for end := 0; ; {
		n := bytes.IndexByte(b[end+1:], '"')
		if n < 0 {
			return len(b)
		}
		end += 1 + n
		backslashes := end - len(bytes.TrimRight(b[:end], `\`))
		if backslashes%2 == 0 {
			return end
		}
	}
}

func nonEmpty(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return b
}

// unquoteJSON returns the text of a JSON string.
func unquoteJSON(value []byte) []byte {
	if len(value) >= 2 && bytes.IndexByte(value, '\\') < 0 {
		return value[1 : len(value)-1]
	}
	var text string
	_ = json.Unmarshal(value, &text) // a malformed name matches no field
	return []byte(text)
}
