package evolution

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// This file extends the model to the layouts that store JSON or text. Their reference is encoding/json and strconv.

// predictText is like predict for a layout without MessagePack. isStored is false if the write must fail.
func predictText(stored reflect.Value, t reflect.Type, l layout) (p prediction, isStored bool) {
	p = prediction{stored: stored, want: reflect.New(t).Elem(), layout: l}
	if l.isJSON() {
		isStored = p.readJSON()
	} else {
		isStored = p.readTextFields()
	}
	return p, isStored
}

// jsonOf returns the JSON encoding of v, in which <, > and & are not escaped.
func jsonOf(v reflect.Value) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v.Interface())
	return bytes.TrimSpace(b.Bytes()), err
}

// parseJSON decodes text into the zero value to. Only a document keeps the digits of a number in an interface.
func parseJSON(text []byte, to reflect.Value, l layout) error {
	if l != asDocument {
		return json.Unmarshal(text, to.Addr().Interface())
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return d.Decode(to.Addr().Interface())
}

func (p *prediction) readJSON() (isStored bool) {
	text, err := jsonOf(p.stored)
	if err != nil {
		return false
	}
	if parseJSON(text, p.want, p.layout) != nil {
		p.fail()
	}
	if p.layout != asDocument {
		return true
	}
	p.checkNames(p.stored, p.want.Type())

	// No drawn string has the replacement character, so it stands for invalid UTF-8.
	isReplaced := bytes.Contains(text, []byte(`\ufffd`)) || bytes.ContainsRune(text, '\ufffd')
	return !isReplaced && lostField(p.stored.Type()) == ""
}

// checkNames applies a document's rule for renamed fields to the structs within from, which is read as a t.
func (p *prediction) checkNames(from reflect.Value, t reflect.Type) {
	from = indirect(from)
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case isNil(from):
	case isStruct(from.Type()) && isStruct(t):
		p.checkStructNames(from, t)
	case hasElem(from.Type()) && hasElem(t):
		for _, elem := range from.Seq2() {
			p.checkNames(elem, t.Elem())
		}
	}
}

func (p *prediction) checkStructNames(from reflect.Value, t reflect.Type) {
	stored := written(from, asDocument)
	absent := slices.DeleteFunc(flatten(t, asDocument), func(f field) bool { return f.excluded })
	isChecked := slices.ContainsFunc(absent, func(f field) bool { return f.name == "" })
	var unknown []string
	for name, value := range stored {
		i := slices.IndexFunc(absent, func(f field) bool { return strings.EqualFold(f.Name, name) })
		if i < 0 {
			unknown = append(unknown, name)
			continue
		}
		p.checkNames(value, absent[i].Type)
		absent = slices.Delete(absent, i, i+1)
	}
	if isChecked && len(unknown) > 0 && len(unknown) == len(stored) {
		p.mayFail = true
	}

	for _, f := range absent {
		for _, name := range unknown {
			if f.name != "" || (f.omitEmpty && !f.resembles(name)) {
				continue
			}
			p.mayFail = true
			if f.was(name) && stored[name].Type() == f.Type && !isEmpty(stored[name]) && !f.inPointer {
				p.fail()
			}
		}
	}
}

// readTextFields predicts a read of a hash, or of a stream entry with the codec Text.
func (p *prediction) readTextFields() (isStored bool) {
	l := p.layout
	stored := written(p.stored, l)
	if l == asHash && (!fitsHash(p.stored.Type()) || len(stored) == 0) {
		return false
	}
	if l == asHash && !fitsHash(p.want.Type()) {
		p.fail()
	}
	fields := flatten(p.want.Type(), l)
	for name, value := range stored {
		text, err := textOf(value, l)
		if err != nil {
			return false
		}
		i := slices.IndexFunc(fields, func(f field) bool { return f.knows(name) && !f.excluded })
		if i < 0 {
			// A Struct ignores the field. A stream may take it for a renamed one.
			p.mayFail = p.mayFail || l == asTextEntry
			continue
		}
		if parseText(text, fields[i].in(p.want)) != nil {
			p.fail()
		}
	}
	return true
}

// lacksText reports whether a field with the value v is omitted even without the tag omitempty.
func lacksText(v reflect.Value, l layout) bool {
	if l == asTextEntry {
		return isNil(v) && (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface)
	}
	return l == asHash && isNil(v)
}

// isHashField reports whether a Struct can have a field of the type t.
func isHashField(t reflect.Type) bool {
	if t == bytesType {
		return true
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t == labelType || slices.Contains(flatTypes, t)
}

// fitsHash reports whether a Struct can have the type t. Each field that can be stored has a redis tag.
func fitsHash(t reflect.Type) bool {
	return !slices.ContainsFunc(fieldsOf(t), func(f reflect.StructField) bool {
		return f.Tag.Get("redis") == "" && f.Type != lockType && f.Type.Size() > 0
	})
}

// textOf returns the text of a field in a hash, or in a stream entry with the codec Text.
func textOf(v reflect.Value, l layout) ([]byte, error) {
	v = indirect(v)
	if m, ok := reflect.TypeAssert[encoding.TextMarshaler](v); ok {
		return m.MarshalText()
	}
	switch {
	case v.Type() == stringType, v.Type() == bytesType:
		b, _ := bytesOf(v)
		return b, nil
	case v.Type() == boolType && v.Bool():
		return []byte("1"), nil
	case v.Type() == boolType:
		return []byte("0"), nil
	case v.CanFloat() && l == asHash: // go-redis writes no exponent
		return strconv.AppendFloat(nil, v.Float(), 'f', -1, v.Type().Bits()), nil
	case v.CanFloat():
		return strconv.AppendFloat(nil, v.Float(), 'g', -1, v.Type().Bits()), nil
	case v.CanInt(), v.CanUint():
		return fmt.Append(nil, v), nil
	}
	return jsonOf(v)
}

// parseText is the inverse of textOf. to must be zero.
func parseText(text []byte, to reflect.Value) error {
	if to.Kind() == reflect.Pointer {
		to.Set(reflect.New(to.Type().Elem()))
		to = to.Elem()
	}
	if u, ok := reflect.TypeAssert[encoding.TextUnmarshaler](to.Addr()); ok {
		return u.UnmarshalText(text)
	}
	var parsed any
	var err error
	switch t := to.Type(); {
	case t == stringType, t == bytesType, t == anyType:
		parsed = string(text)
	case t == boolType:
		parsed, err = strconv.ParseBool(string(text))
	case to.CanFloat():
		parsed, err = strconv.ParseFloat(string(text), t.Bits())
	case to.CanInt():
		parsed, err = strconv.ParseInt(string(text), 10, t.Bits())
	case to.CanUint():
		parsed, err = strconv.ParseUint(string(text), 10, t.Bits())
	default:
		return parseJSON(text, to, asJSON)
	}
	to.Set(reflect.ValueOf(parsed).Convert(to.Type()))
	return err
}
