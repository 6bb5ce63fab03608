package marshal

import (
	"reflect"

	"github.com/residedb/reside/internal/typeinfo"
)

// ValueField is the name of the only field of an entry whose Go type is stored whole.
const ValueField = "value"

// A Layout maps the values of one Go type to the fields of a stream entry. It is immutable.
type Layout struct {
	typ  reflect.Type
	text bool // the fields are encoded by types.Text

	described *typeinfo.Type // has the losses of the written form
	fields    *typeinfo.Type // the fields of a struct that are decoded, or nil
	forms     []Format       // by the ID of each of those
	element   Format         // of the elements if the type is a map, and otherwise 0

	// A struct can have both forms, because earlier releases have chosen the other one.
	whole       Format // of a ValueField that has the whole value, or 0
	writesWhole bool
}

var defaultLayouts, textLayouts typeinfo.Cache[reflect.Type, *Layout]

// LayoutOf returns the layout of t in the default encoding, or in that of types.Text.
func LayoutOf(t reflect.Type, text bool) *Layout {
	layouts := &defaultLayouts
	if text {
		layouts = &textLayouts
	}
	return layouts.Get(t, func(t reflect.Type) *Layout { return newLayout(t, text) })
}

func newLayout(t reflect.Type, text bool) *Layout {
	l := &Layout{typ: t, text: text}
	encoding := typeinfo.Entry
	hasFields := FormatOf(t) == Msgpack
	if text {
		encoding = typeinfo.TextEntry
		hasFields = !marshalsText(t)
	}
	value := typeinfo.Msgpack.Of(t)
	l.described = value

	switch {
	case hasFields && t.Kind() == reflect.Map && t.Key().Kind() == reflect.String:
		l.element = l.formatOf(t.Elem())
		l.described = typeinfo.Msgpack.Of(t.Elem())
		return l
	case hasFields && t.Kind() == reflect.Struct:
		l.fields = encoding.Of(t)
		for _, f := range l.fields.All {
			l.forms = append(l.forms, l.formatOf(f.Go))
		}
	}

	// Marshal methods can store the fields that are unexported.
	needsMethods := !text && l.fields != nil && value.Write != "" && l.fields.Losses(typeinfo.Dropped).List != nil
	l.writesWhole = l.fields == nil || needsMethods
	if l.writesWhole || (value.IsInherited && !text) {
		l.whole = l.formatOf(t)
	}
	if !l.writesWhole {
		l.described = l.fields
	}
	return l
}

func (l *Layout) formatOf(t reflect.Type) Format {
	if l.text {
		return Text
	}
	return FormatOf(t)
}
