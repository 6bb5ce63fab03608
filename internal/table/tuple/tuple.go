// Package tuple encodes keys and index values so that the order of the bytes is the order of the values.
//
// No encoding is a prefix of another one of the same type, so encodings can be concatenated. The package comment of
// package table specifies the format, which must never change.
package tuple

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A kind is the way in which a field is stored in memory.
type kind uint8

const (
	kindString kind = iota
	kindBytes
	kindInt
	kindUint
	kindFloat
	kindBool
	kindTime
	kindArray
)

// A field is a scalar within a value.
type field struct {
	kind   kind
	offset uintptr
	size   uintptr
}

// name returns the name of the field's encoding. Types with the same encoding have the same name.
func (f field) name() string {
	switch f.kind {
	case kindString, kindBytes:
		return String
	case kindInt, kindUint:
		return Int
	case kindFloat:
		return Float
	case kindBool:
		return Bool
	case kindTime:
		return Time
	}
	return "[" + strconv.Itoa(int(f.size)) + "]byte"
}

// A Codec encodes and decodes the values of one Go type. It is immutable.
type Codec struct {
	typ    reflect.Type
	fields []field  // nested structs are flattened
	names  []string // of the fields, if the type is a struct
	shape  string
}

var codecs sync.Map // reflect.Type to *Codec

// For returns the codec of t, or an error if t has no order.
func For(t reflect.Type) (*Codec, error) {
	if c, ok := codecs.Load(t); ok {
		return c.(*Codec), nil
	}

	c := &Codec{typ: t}
	if err := c.addFields(t, "", 0); err != nil {
		return nil, err
	}
	if len(c.fields) == 0 {
		return nil, fmt.Errorf("type %s has no fields to order by", t)
	}
	names := make([]string, len(c.fields))
	for i, f := range c.fields {
		names[i] = f.name()
	}
	c.shape = strings.Join(names, ",")
	codecs.Store(t, c)
	return c, nil
}

// addFields adds the scalars of a value of type t that has the given name and offset.
func (c *Codec) addFields(t reflect.Type, name string, offset uintptr) error {
	f := field{offset: offset, size: t.Size()}
	switch k := t.Kind(); {
	case k == reflect.String:
		f.kind = kindString
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		f.kind = kindBytes
	case k == reflect.Array && t.Elem().Kind() == reflect.Uint8 && t.Len() > 0:
		f.kind = kindArray
	case reflect.Int <= k && k <= reflect.Int64:
		f.kind = kindInt
	case reflect.Uint <= k && k <= reflect.Uint64:
		f.kind = kindUint
	case k == reflect.Float32 || k == reflect.Float64:
		f.kind = kindFloat
	case k == reflect.Bool:
		f.kind = kindBool
	case k == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[time.Time]()):
		f.kind = kindTime
	case k == reflect.Struct:
		return c.addStruct(t, name, offset)
	default:
		return fmt.Errorf("type %s has no order; use strings, byte slices, byte arrays, numbers, bools, times, "+
			"or a struct of these", t)
	}
	c.fields = append(c.fields, f)
	if name != "" {
		c.names = append(c.names, name)
	}
	return nil
}

func (c *Codec) addStruct(t reflect.Type, name string, offset uintptr) error {
	for member := range t.Fields() {
		if member.Name == "_" {
			continue
		}
		path := strings.TrimPrefix(name+"."+member.Name, ".")
		if err := c.addFields(member.Type, path, offset+member.Offset); err != nil {
			return fmt.Errorf("field %s of %s: %w", member.Name, t, err)
		}
	}
	return nil
}

// Type returns the codec's type.
func (c *Codec) Type() reflect.Type { return c.typ }

// Shape describes the encoding, as in "string,time". Two types have the same encoding if they have the same shape.
func (c *Codec) Shape() string { return c.shape }

// Names returns the names of a struct's fields in their order, as in "Owner" and "Place.City", or nil for other types.
func (c *Codec) Names() []string { return c.names }

// IsInteger reports whether the codec's type is an integer type.
func (c *Codec) IsInteger() bool { return c.shape == "int" && c.typ.Kind() != reflect.Struct }

func (c *Codec) isString() bool { return c.shape == "string" && c.typ.Kind() != reflect.Struct }

// AppendPrefix appends the bytes with which the encodings of some values start: those whose first fields are equal to
// leading. If partial is set, or the codec's type is a string or a byte slice, the last of these fields need only start
// with its text.
func (c *Codec) AppendPrefix(dst []byte, leading []any, partial bool) ([]byte, error) {
	// The comma lets the last field be matched like the others.
	rest := c.shape + ","
	endsWithText := false
	for i, v := range leading {
		if v == nil {
			return dst, errors.New("a prefix must not be nil")
		}
		part, err := For(reflect.TypeOf(v))
		if err != nil {
			return dst, err
		}
		if part == c && !partial && c.typ.Kind() == reflect.Struct && len(c.fields) > 1 {
			return dst, fmt.Errorf("the prefix is a whole %s; pass its first fields, or use Equal", c.typ)
		}
		var matches bool
		if rest, matches = strings.CutPrefix(rest, part.shape+","); !matches {
			return dst, fmt.Errorf("argument %d of the prefix has type %s, but the fields of %s are (%s)",
				i+1, part.typ, c.typ, c.shape)
		}
		endsWithText = strings.HasSuffix(part.shape, "string")

		if text, ok := v.(string); ok { // the common case needs no copy
			dst = appendString(dst, text)
			continue
		}
		addressable := reflect.New(part.typ)
		addressable.Elem().Set(reflect.ValueOf(v))
		if dst, err = part.Append(dst, addressable.UnsafePointer()); err != nil {
			return dst, err
		}
	}
	if partial && !endsWithText {
		return dst, errors.New("the last argument of StartsWith must be a string or a byte slice")
	}
	if len(leading) > 0 && (partial || c.isString()) {
		dst = dst[:len(dst)-1] // without the terminator, longer strings match too
	}
	return dst, nil
}
