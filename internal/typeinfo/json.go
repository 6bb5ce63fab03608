package typeinfo

import (
	"cmp"
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"reflect"
	"slices"
)

// JSON has the rules of encoding/json.
var JSON = &Encoding{tag: "json", methods: jsonMethods, field: jsonField, resolve: resolveJSON}

func (e *Encoding) isJSON() bool { return e.tag == "json" && e.parts == nil }

// Quoted stands for the type of a number or bool with the option "string", which is stored within a JSON string.
type Quoted string

var jsonMethod = method{
	has: func(t reflect.Type) bool {
		return Has[json.Marshaler](t) || Has[jsonv2.MarshalerTo](t) || hasJSONText(t)
	},
	call: json.Marshal,
}

func hasJSONText(t reflect.Type) bool { return textMethod.has(t) || Has[encoding.TextAppender](t) }

func jsonMethods(t *Type) {
	if t.Go == reflect.TypeFor[json.Number]() { // tables describe it as a string
		return
	}
	switch {
	case Has[json.Marshaler](t.Go), Has[jsonv2.MarshalerTo](t.Go):
		t.Write = JSONMethod
	case hasJSONText(t.Go):
		t.Write = TextMethod
	}
	t.Read = JSONReadMethod(t.Go)
	if t.Write != "" {
		t.NeedsAddress = !implements[json.Marshaler](t.Go) && !implements[jsonv2.MarshalerTo](t.Go) &&
			!implements[encoding.TextMarshaler](t.Go) && !implements[encoding.TextAppender](t.Go)
		t.checkInherited(&jsonMethod)
	}
}

// JSONReadMethod returns the method with which encoding/json decodes t, or "".
func JSONReadMethod(t reflect.Type) Method {
	switch {
	case Has[json.Unmarshaler](t), Has[jsonv2.UnmarshalerFrom](t):
		return JSONMethod
	case Has[encoding.TextUnmarshaler](t):
		return TextMethod
	}
	return ""
}

func jsonField(_ reflect.Type, field reflect.StructField, f *Field) usage {
	text := field.Tag.Get("json")
	tag := parseTag(text)
	f.Name = tag.name
	f.OmitEmpty = tag.has("omitempty") || tag.has("omitzero")
	isEmbedded := field.Anonymous || (field.IsExported() && tag.has("embed"))
	embedsStruct := isEmbedded && Indirect(field.Type).Kind() == reflect.Struct
	switch {
	case text == "-":
		return excluded
	case embedsStruct && tag.name == "":
		return embedded
	case !field.IsExported() && !embedsStruct:
		return skipped
	}
	return stored
}

// resolveJSON keeps one field of each name: the only one at the least depth, or else the only one there with a tag.
func resolveJSON(b *builder, t *Type) {
	collectJSON(t, nil)
	candidates := t.Fields
	t.Fields = nil
	slices.SortStableFunc(candidates, func(a, b *Field) int { return cmp.Compare(len(a.Index), len(b.Index)) })
	for i, f := range candidates {
		winner := dominantField(candidates, f.Name)
		if winner != f && f.HasData && !f.IsPartial {
			t.addLoss(misplaced, f.path, "would be lost because another field has its name", nameEmbedded)
		}
		if winner == nil || hasName(candidates[:i], f.Name) {
			continue
		}

		tag := parseTag(t.Go.FieldByIndex(winner.Index).Tag.Get("json"))
		if tag.has("alias") {
			t.addLoss(misplaced, winner.path, "has an alias in its json tag, which has no effect", removeOption)
		}
		t.IsOpen = t.IsOpen || tag.has("embed")
		stored := winner.Go
		if tag.has("string") && Indirect(stored).Kind() <= reflect.Float64 {
			stored = reflect.TypeFor[Quoted]()
		}
		winner.Type = b.part(stored)
		t.Fields = append(t.Fields, winner)
	}
}

// collectJSON adds the fields of t and of all structs that it embeds to t.Fields. outer has the structs that embed t.
func collectJSON(t *Type, outer []reflect.Type) {
	outer = append(outer, t.Go)
	for _, f := range directFields(t) {
		if f.usage != embedded {
			t.Fields = append(t.Fields, f)
			continue
		}
		inner := &Type{Go: Indirect(f.Go), encoding: t.encoding}
		if slices.Contains(outer, inner.Go) {
			t.addLoss(misplaced, f.path, "would be lost because it embeds its own struct", nameEmbedded)
			continue
		}
		collectJSON(inner, outer)
		t.inline(f, inner)
		t.excluded = append(t.excluded, inner.excluded...)
	}
}

// dominantField returns the field that is stored under name, or nil. fields must be sorted by their depth.
func dominantField(fields []*Field, name string) *Field {
	var rivals []*Field
	for _, f := range fields {
		if f.Name == name && (rivals == nil || len(f.Index) == len(rivals[0].Index)) {
			rivals = append(rivals, f)
		}
	}
	if len(rivals) > 1 {
		rivals = slices.DeleteFunc(rivals, func(f *Field) bool { return !f.IsTagged })
	}
	if len(rivals) != 1 {
		return nil
	}
	return rivals[0]
}
