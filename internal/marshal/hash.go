package marshal

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// A HashLayout maps a struct to the fields of a hash by its redis tags, as go-redis does. It is immutable.
type HashLayout struct {
	described *typeinfo.Type
	fields    []HashField // by their IDs
	err       error       // the reason why a hash cannot store the type
}

var hashLayouts typeinfo.Cache[reflect.Type, *HashLayout]

// HashLayoutOf returns the layout of t, or an error if t is not a struct that a hash can store.
func HashLayoutOf(t reflect.Type) (*HashLayout, error) {
	l := hashLayouts.Get(t, newHashLayout)
	return l, l.err
}

func explainf(format string, args ...any) error {
	return msgpack.Explain(fmt.Sprintf(format, args...), nil)
}

func newHashLayout(t reflect.Type) *HashLayout {
	l := &HashLayout{described: typeinfo.Hash.Of(t)}
	l.err = msgpack.Store.Check(l.described)
	if t.Kind() != reflect.Struct || (l.err == nil && len(l.described.Fields) == 0) {
		l.err = explainf("the type is not a struct, or has no field with a name in a redis tag")
	}
	for _, field := range l.described.Fields {
		f, err := newHashField(field)
		if err != nil && l.err == nil {
			l.err = explainf(`the field %s %v, or omit it with the tag redis:"-"`, t.Field(field.Index[0]).Name, err)
		}
		l.fields = append(l.fields, f)
	}
	return l
}

// Find returns the struct's field for the hash field with the given name, or nil. It is fastest if the field has the
// given position in the struct, as it does in a small hash that Encode has filled.
func (l *HashLayout) Find(name []byte, position int) *HashField {
	if position < len(l.fields) && l.fields[position].name == string(name) {
		return &l.fields[position]
	}
	if f := l.described.Find(name); f != nil {
		return &l.fields[f.ID]
	}
	return nil
}

// Field returns the field that has the given name in the hash. The error lists the valid names.
func (l *HashLayout) Field(name string) (*HashField, error) {
	if f := l.described.Names[name]; f != nil {
		return &l.fields[f.ID], nil
	}
	names := strings.Join(slices.Sorted(maps.Keys(l.described.Names)), ", ")
	return nil, explainf("no field is named %.100q; the redis tags name %s", name, names)
}

// A HashUpdate holds the fields that a write sets, and the names of those that it removes.
type HashUpdate struct {
	Entry
	Removed [][]byte
}

// Encode adds all fields of the addressable struct v to the empty update u. At least one field is set.
func (l *HashLayout) Encode(u *HashUpdate, v reflect.Value) error {
	for i := range l.fields {
		if err := u.update(&l.fields[i], v); err != nil {
			return err
		}
	}
	if len(u.Pairs) > 0 {
		return nil
	}

	// An empty hash would be deleted, along with its TTL. So one field is stored in spite of omitempty.
	for i := range l.fields {
		f := &l.fields[i]
		if field := v.Field(f.index); !f.isNil(field) {
			u.Removed = slices.Delete(u.Removed, i, i+1)
			return u.set(f, field)
		}
	}
	return explainf("all fields are nil, and a hash cannot be empty; delete the key instead")
}

// EncodeFields adds the named fields of the addressable struct v to u.
func (l *HashLayout) EncodeFields(u *HashUpdate, v reflect.Value, names []string) error {
	if len(names) == 0 {
		return explainf("SetFields needs the name of a field; Set writes all of them")
	}
	for _, name := range names {
		f, err := l.Field(name)
		if err != nil {
			return err
		}
		if err := u.update(f, v); err != nil {
			return err
		}
	}
	return nil
}

// update sets or removes the field f of the struct v.
func (u *HashUpdate) update(f *HashField, v reflect.Value) error {
	field := v.Field(f.index)
	if f.isOmitted(field) {
		u.Removed = append(u.Removed, bytesOf(f.name))
		return nil
	}
	return u.set(f, field)
}

func (u *HashUpdate) set(f *HashField, field reflect.Value) error {
	buf, err := f.append(u.Buf, reflect.Indirect(field))
	if err != nil {
		return msgpack.PrefixPath(f.name, err)
	}
	return u.addAppended(f.name, buf)
}

// Decode decodes alternating field names and values into the zero struct v, which must have all these fields. It does
// not retain pairs. The error's message does not reveal the stored bytes.
func (l *HashLayout) Decode(pairs [][]byte, v reflect.Value) error {
	for i := 0; i < len(pairs); i += 2 {
		f := l.Find(pairs[i], i/2)
		field := v.Field(f.index)
		if field.Kind() == reflect.Pointer {
			field.Set(reflect.New(f.typ))
			field = field.Elem()
		}
		if err := f.decode(pairs[i+1], field); err != nil {
			return msgpack.Explain(fmt.Sprintf("field %s is not a valid %s", f.name, f.typ), err)
		}
	}
	return nil
}
