package typeinfo

import (
	"bytes"
	"encoding"
	"reflect"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"
)

// Msgpack has the rules of the default encoding, which are those of vmihailenco/msgpack.
var Msgpack = &Encoding{tag: "msgpack", methods: msgpackMethods, field: msgpackField, resolve: resolveMsgpack}

// msgpackTag parses the tag of f as the library does, which also allows an option in the place of the name.
func msgpackTag(f reflect.StructField) tag {
	text := f.Tag.Get("msgpack")
	t := parseTag(text)
	if strings.Contains(t.name, ":") {
		t = parseTag("," + text)
	}
	t.name = strings.Trim(t.name, " '")
	return t
}

// structOptions returns the tag of the field _msgpack, if that precedes the field of t with the given index.
func structOptions(t reflect.Type, index int) tag {
	for i := range index {
		if f := t.Field(i); f.Name == "_msgpack" {
			return msgpackTag(f)
		}
	}
	return tag{}
}

func msgpackField(owner reflect.Type, field reflect.StructField, f *Field) usage {
	tag := msgpackTag(field)
	f.Name = tag.name
	f.Alias = tag.options["alias"]
	f.OmitEmpty = tag.has("omitempty") || structOptions(owner, field.Index[0]).has("omitempty")
	switch {
	case tag.name == "-":
		return excluded
	case isUnknownFields(owner, field):
		f.OmitEmpty = true
	case field.Anonymous && !tag.has("noinline"):
		return embedded
	case !field.IsExported() && !field.Anonymous:
		return skipped
	}
	return stored
}

func resolveMsgpack(b *builder, t *Type) {
	if isSynchronization(t.Go) { // some have exported fields
		return
	}
	options := structOptions(t.Go, t.Go.NumField())
	t.AsArray = options.has("as_array") || options.has("asArray")
	b.resolveInOrder(t, func(t *Type, direct []*Field, _ *Field, inner *Type) bool {
		isEmbedded := func(f *Field) bool { return !f.isExported || t.Go.Field(f.Index[0]).Anonymous }
		taken := slices.Concat(slices.DeleteFunc(slices.Clone(direct), isEmbedded), t.Fields, t.All)
		return !hasAnyName(taken, inner.Fields)
	})
	t.addHiddenFields()
	t.addDuplicate()
}

func hasAnyName(fields, others []*Field) bool {
	return slices.ContainsFunc(others, func(f *Field) bool { return hasName(fields, f.Name) })
}

// addHiddenFields adds a loss for each field that only its json tag omits.
func (t *Type) addHiddenFields() {
	for _, f := range t.Fields {
		field := t.Go.FieldByIndex(f.Index)
		_, isTagged := field.Tag.Lookup("msgpack")
		if len(f.Index) == 1 && f.HasData && !isTagged && field.Tag.Get("json") == "-" {
			t.addLoss(HiddenFromJSON, f.path, `has the tag json:"-", but would be stored`, "")
		}
	}
}

func (t *Type) addDuplicate() {
	if t.Duplicate != "" {
		t.addLoss(misplaced, "", hasType(t.Go, "has two fields with the encoded name "+t.Duplicate), "")
	}
}

var libraryMethod = method{
	has:  func(t reflect.Type) bool { return Has[msgpack.CustomEncoder](t) || Has[msgpack.Marshaler](t) },
	call: marshalSorted,
}

func marshalSorted(p any) ([]byte, error) {
	var out bytes.Buffer
	e := msgpack.NewEncoder(&out)
	e.SetSortMapKeys(true)
	err := e.Encode(p)
	return out.Bytes(), err
}

// HasMethods reports whether t has a marshal method that MessagePack considers.
func HasMethods(t reflect.Type) bool {
	return libraryMethod.has(t) || binaryMethod.has(t) || textMethod.has(t)
}

// msgpackMethods prefers the library's methods, in each direction, and then a pair of those of package encoding.
func msgpackMethods(t *Type) {
	var write *method
	switch {
	case binaryMethod.has(t.Go) && Has[encoding.BinaryUnmarshaler](t.Go):
		t.Write = BinaryMethod
		t.Read = BinaryMethod
		write = &binaryMethod
	case textMethod.has(t.Go) && Has[encoding.TextUnmarshaler](t.Go):
		t.Write = TextMethod
		t.Read = TextMethod
		write = &textMethod
	case binaryMethod.has(t.Go):
		t.setWriteOnly(BinaryMethod)
	case textMethod.has(t.Go):
		t.setWriteOnly(TextMethod)
	}
	if libraryMethod.has(t.Go) {
		t.Write = MsgpackMethod
		write = &libraryMethod
	}
	if Has[msgpack.CustomDecoder](t.Go) || Has[msgpack.Unmarshaler](t.Go) {
		t.Read = MsgpackMethod
	}

	// A struct whose exported fields an inherited method would drop is stored field by field.
	t.checkInherited(write)
	if slices.ContainsFunc(t.ownLosses, func(loss Loss) bool { return loss.kind == misplaced }) {
		*t = Type{Go: t.Go, encoding: t.encoding, Unused: t.Write, IsInherited: true}
	}

	if t.Method() == "" && isInterned(t.Go, nil) {
		t.IsInterned = true
		t.Write = MsgpackMethod
		t.Read = MsgpackMethod
	}
}

var inherited Cache[reflect.Type, bool]

// IsInherited returns Msgpack.Of(t).IsInherited, but does not link the code that describes fields.
func IsInherited(t reflect.Type) bool {
	return inherited.Get(t, func(t reflect.Type) bool {
		described := Type{Go: t, encoding: &Encoding{tag: "msgpack"}}
		msgpackMethods(&described)
		return described.IsInherited
	})
}

// setWriteOnly notes a marshal method without an unmarshal method. Its result is stored only if it equals the value.
func (t *Type) setWriteOnly(m Method) {
	isBytes := t.Go.Kind() == reflect.Slice && t.Go.Elem().Kind() == reflect.Uint8
	if isBytes || t.Go.Kind() == reflect.String {
		t.Write = m
	} else {
		t.Unused = m
	}
}

// isInterned reports whether t is a struct with an interned field, which may be embedded. outer has the structs that
// embed t.
func isInterned(t reflect.Type, outer []reflect.Type) bool {
	if t.Kind() != reflect.Struct || slices.Contains(outer, t) {
		return false
	}
	for field := range t.Fields() {
		usage := msgpackField(t, field, new(Field))
		if usage <= embedded && msgpackTag(field).has("intern") {
			return true
		}
		inner := Indirect(field.Type)
		if usage == embedded && !HasMethods(inner) && isInterned(inner, append(outer, t)) {
			return true
		}
	}
	return false
}

// isRegistered reports whether the program has registered an encoder for t with the library. t must have nothing that
// the library could encode without one. Encoding a value is the only way to tell.
func isRegistered(t reflect.Type) (registered bool) {
	defer func() {
		if recover() != nil { // only a registered encoder panics
			registered = true
		}
	}()
	var out bytes.Buffer
	err := msgpack.NewEncoder(&out).EncodeValue(reflect.New(t).Elem())
	if err != nil && strings.HasPrefix(err.Error(), "msgpack: Encode(unsupported") {
		return false
	}
	return !IsEmptyStruct(out.Bytes())
}

// IsEmptyStruct reports whether b is the MessagePack for a struct without fields.
func IsEmptyStruct(b []byte) bool { return string(b) == "\x80" || string(b) == "\x90" }
