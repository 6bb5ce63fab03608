package msgpack

import (
	"maps"
	"reflect"
	"slices"
)

// A Form describes how the values of a type are encoded. It does not describe the types within that type.
type Form struct {
	// Methods is "text", "binary" or "msgpack" if methods of the type or the library encode it, and otherwise "".
	Methods string
	// Fields has the fields of a struct that Append writes, in their order.
	Fields []StructField
	// Others has the further names that Decode accepts, such as aliases.
	Others []StructField
	// Excluded has the names of the fields that a tag omits.
	Excluded []string
	// AsArray reports that the fields are identified by their positions.
	AsArray bool
}

// A StructField is a name in the encoding of a struct.
type StructField struct {
	// Name is the name in the encoding.
	Name string
	// Written is the name that Append gives the same field. It differs from Name for an alias.
	Written string
	// Type is the type of the field.
	Type reflect.Type
}

// FormOf returns the form of t, which must be neither a pointer nor an interface.
func FormOf(t reflect.Type) Form {
	k := statePool.Get().(*state)
	defer statePool.Put(k)
	return formOf(k.coderFor(t))
}

func formOf(c coder) Form {
	switch c := c.(type) {
	case *promoted:
		return formOf(c.coder)
	case *marshaler:
		return Form{Methods: c.methods()}
	case *marshalOnlyCoder:
		return Form{Methods: c.methods()}
	case splitCoder:
		return Form{Methods: "msgpack"}
	case *libraryCoder:
		if c.refers || HasMethods(c.typ) {
			return Form{Methods: "msgpack"}
		}
	case *record:
		return c.form()
	case *opaque:
		return Form{Excluded: c.excluded}
	}
	return Form{}
}

func (c *marshaler) methods() string {
	if c.text {
		return "text"
	}
	return "binary"
}

func (c *record) form() Form {
	form := Form{Excluded: c.excluded, AsArray: c.asArray}
	written := map[string]bool{}
	for _, f := range c.fields {
		form.Fields = append(form.Fields, StructField{f.name, f.name, c.typ.FieldByIndex(f.path).Type})
		written[f.name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(c.known)) {
		if f := c.known[name]; !written[name] {
			form.Others = append(form.Others, StructField{name, f.name, c.typ.FieldByIndex(f.path).Type})
		}
	}
	return form
}

// IsExcluded reports whether f has the tag msgpack:"-".
func IsExcluded(f reflect.StructField) bool { return tagOf(f).name == "-" }
