package typeinfo

import (
	"reflect"
	"slices"
)

// This file has the encodings that store each field of a struct as a field of a stream entry or a hash.
var (
	// Entry has the rules of a stream in the default encoding.
	Entry = &Encoding{tag: "msgpack", parts: Msgpack, field: entryField, resolve: resolveEntry}
	// TextEntry has the rules of a stream with the codec types.Text.
	TextEntry = &Encoding{tag: "json", parts: Go, field: textEntryField, resolve: resolveTextEntry}
	// Hash has the rules of go-redis for a struct in a hash.
	Hash = &Encoding{tag: "redis", parts: Go, field: hashField, resolve: resolveHash}
)

// Go presumes that the exported fields of a struct are stored under their Go names. It stands for an unknown codec.
var Go = &Encoding{resolve: func(b *builder, t *Type) {
	for _, field := range reflect.VisibleFields(t.Go) {
		isInlined := field.Anonymous && Indirect(field.Type).Kind() == reflect.Struct
		if field.IsExported() && !isInlined {
			f := &Field{Name: field.Name, Written: field.Name, Index: field.Index, Go: field.Type, Type: b.part(field.Type)}
			t.Fields = append(t.Fields, f)
		}
	}
}}

func entryField(owner reflect.Type, field reflect.StructField, f *Field) usage {
	usage := taggedEntryField(parseTag(field.Tag.Get("msgpack")), field, f)
	isLock := !f.HasData && field.Type.Size() > 0
	switch {
	case usage == excluded:
	case isUnknownFields(owner, field):
		f.OmitEmpty = true
		return stored
	case isLock:
		return skipped
	}
	return usage
}

// textEntryField prefers a json tag, because nested structs are stored as JSON.
func textEntryField(_ reflect.Type, field reflect.StructField, f *Field) usage {
	kind := field.Type.Kind()
	hasText := kind != reflect.Interface && kind != reflect.Func && kind != reflect.Chan
	if !field.IsExported() && !hasText {
		return skipped
	}
	text, ok := field.Tag.Lookup("json")
	if !ok {
		text = field.Tag.Get("msgpack")
	}
	return taggedEntryField(parseTag(text), field, f)
}

func taggedEntryField(tag tag, field reflect.StructField, f *Field) usage {
	f.Name = tag.name
	f.Alias = msgpackTag(field).options["alias"]
	f.OmitEmpty = tag.has("omitempty")
	inner := Indirect(field.Type)
	switch {
	case tag.name == "-":
		return excluded
	case !field.IsExported() && !field.Anonymous:
		return skipped
	case field.Anonymous && tag.name == "" && !tag.has("noinline") && !HasMethods(inner):
		return embedded
	}
	return stored
}

func resolveEntry(b *builder, t *Type) {
	b.resolveInOrder(t, func(t *Type, direct []*Field, f *Field, inner *Type) bool {
		return !f.isExported && hasFreeNames(t, direct, f, inner)
	})
	t.addHiddenFields()
}

func resolveTextEntry(b *builder, t *Type) { b.resolveInOrder(t, hasFreeNames) }

func hasFreeNames(t *Type, direct []*Field, _ *Field, inner *Type) bool {
	return !hasAnyName(slices.Concat(direct, t.Fields), inner.Fields)
}

func hashField(_ reflect.Type, field reflect.StructField, f *Field) usage {
	text := field.Tag.Get("redis")
	tag := parseTag(text)
	f.Name = tag.name
	f.OmitEmpty = tag.has("omitempty")
	switch {
	case text == "-":
		return excluded
	case text == "" && !f.HasData, !field.IsExported() && (!field.Anonymous || tag.name != ""):
		return skipped
	}
	return stored
}

func resolveHash(b *builder, t *Type) {
	b.resolveInOrder(t, nil)
	t.addDuplicate()
	for _, f := range t.Fields {
		field := t.Go.Field(f.Index[0])
		options := parseTag(field.Tag.Get("redis")).options
		delete(options, "omitempty")
		switch {
		case !f.IsTagged && field.Anonymous:
			t.addLoss(misplaced, field.Name, "is embedded, so go-redis would skip it", "declare its fields in the struct, or ")
		case !f.IsTagged:
			t.addLoss(misplaced, field.Name, "has no name in a redis tag, so go-redis would skip it", "add one, or ")
		case len(options) > 0:
			t.addLoss(misplaced, field.Name, "has an option other than omitempty, which has no effect", removeOption)
		}
	}
}
