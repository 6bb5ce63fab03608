package marshal

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// This file converts the values of a JSON document. Unlike the JSON codec, it returns an error where data would be lost.

// EncodeDocument returns the JSON encoding of the value that p points to, unless a document would not hold all of it.
func EncodeDocument(p any) (text []byte, err error) {
	defer msgpack.Recover(&err)
	v := reflect.ValueOf(p).Elem()
	t := typeinfo.JSON.Of(v.Type())
	if err := msgpack.Store.Check(t); err != nil {
		return nil, err
	}
	text, err = jsonv2.Marshal(p, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.AllowInvalidUTF8(false))
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, msgpack.Explain("a string is not valid UTF-8, or a marshal method has returned invalid JSON", err)
	}
	if err != nil {
		return nil, explainJSON(err)
	}

	c := valueChecker{checksNumbers: hasLongNumber(text)}
	if c.checksNumbers || t.Losses(typeinfo.Untyped).List != nil {
		if err := c.check(t, v); err != nil { // Marshal has rejected cycles
			return nil, err
		}
	}
	if mayBeUnreadable(t) {
		if err := DecodeJSON(text, reflect.New(v.Type()).Interface()); err != nil {
			return nil, msgpack.Explain("the type could not read its own JSON"+msgpack.Reason(err), err)
		}
	}
	return text, nil
}

// mayBeUnreadable reports whether t has a part that encoding/json can write, but may not read.
func mayBeUnreadable(t *typeinfo.Type) bool {
	hasMap := slices.ContainsFunc(t.Parts, func(part *typeinfo.Type) bool { return part.Key != nil })
	return slices.ContainsFunc(t.Parts, func(part *typeinfo.Type) bool {
		hasDynamicType := part.Go.Kind() == reflect.Interface && part.Go.NumMethod() > 0
		return hasDynamicType || (part.Write != "" && part.Read == "") || (part.NeedsAddress && hasMap)
	})
}

// A valueChecker finds the losses that the type of a value does not show.
type valueChecker struct {
	checksNumbers bool
	isPartial     bool // the value is in a field with the tag reside:"exported"
}

func (c valueChecker) check(t *typeinfo.Type, v reflect.Value) error {
	for v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	switch {
	case !v.IsValid():
		return nil
	case v.Kind() == reflect.Interface:
		return c.checkDynamic(v.Elem())
	case t.NeedsAddress && !v.CanAddr():
		if t = t.ByKind(); !c.isPartial && t.Losses(typeinfo.Dropped).List != nil {
			return explainf("JSON would not call the marshal method of %s in a map or an interface; store a pointer", t.Go)
		}
	case t.Write != "" || t.Go == reflect.TypeFor[json.Number]():
		return c.checkNumbers(t, v)
	case t.Read != "":
		t = t.ByKind()
	}

	for _, f := range t.Fields {
		field, _ := v.FieldByIndexErr(f.Index) // it is invalid within a nil pointer
		within := valueChecker{c.checksNumbers, c.isPartial || f.IsPartial}
		if err := within.check(f.Type, field); err != nil {
			return msgpack.PrefixPath(f.Name, err)
		}
	}
	if t.Elem == nil {
		return nil
	}
	for _, element := range v.Seq2() {
		if err := c.check(t.Elem, element); err != nil {
			return err
		}
	}
	return nil
}

func (c valueChecker) checkDynamic(v reflect.Value) error {
	if !v.IsValid() || (v.Kind() <= reflect.Float64 && v.NumMethod() == 0) || v.Type() == reflect.TypeFor[string]() {
		return nil
	}

	// The value is read back without its type, so it needs no unmarshal method.
	t := typeinfo.JSON.Of(v.Type())
	if !c.isPartial && (t.Write == "" || t.Read != "") {
		if err := msgpack.Store.Check(t); err != nil {
			return err
		}
	}
	return c.check(t, v)
}

// checkNumbers checks the JSON that v chooses for itself.
func (c valueChecker) checkNumbers(t *typeinfo.Type, v reflect.Value) error {
	if !c.checksNumbers || t.Write == typeinfo.TextMethod {
		return nil
	}
	if v.CanAddr() {
		v = typeinfo.Settable(v).Addr()
	}
	text, err := json.Marshal(v.Interface())
	if err == nil && hasScalar(text, func(s string) bool { return jsontext.Value(s).Kind() == '0' && !keepsNumber(s, t) }) {
		return msgpack.Explain("a document would round a number with so many digits; store it as a string", nil)
	}
	return nil
}

// DecodeDocument decodes text into the zero value that p points to. It fails if a field seems to have been renamed.
func DecodeDocument(text []byte, p any) (err error) {
	defer msgpack.Recover(&err)
	v := reflect.ValueOf(p).Elem()
	t := typeinfo.JSON.Of(v.Type())
	options := json.DefaultOptionsV1()
	if t.Losses(typeinfo.Untyped).List != nil && hasLongNumber(text) {
		options = jsonv2.JoinOptions(options, jsonv2.WithUnmarshalers(jsonv2.UnmarshalFromFunc(decodeExactInteger)))
	}

	// Most documents have no unknown member, and need only one pass.
	isChecked := slices.ContainsFunc(t.Parts, (*typeinfo.Type).ChecksNames)
	if tryOnePass(text, p, options, isChecked) {
		return nil
	}
	if err := jsonv2.Unmarshal(text, p, options); err != nil {
		return explainJSON(err)
	}
	if isChecked {
		return checkNames(t, text)
	}
	return nil
}

// decodeExactInteger decodes a number into an interface: as a float64, unless that would round an integer.
func decodeExactInteger(d *jsontext.Decoder, v *any) error {
	if d.PeekKind() != '0' {
		return errors.ErrUnsupported
	}
	value, err := d.ReadValue()
	if err != nil {
		return err
	}
	number := string(value)
	if *v = parseInteger(number); *v == nil || isFloatText(number) {
		*v, err = strconv.ParseFloat(number, 64)
	}
	return err
}

// checkNames returns an error if a struct within t has skipped its own data in decoding text.
func checkNames(t *typeinfo.Type, text []byte) error {
	if t.Names == nil && t.Elem == nil {
		return nil
	}
	s := typeinfo.Stored{Decoded: make([]bool, len(t.All))}
	for key, value := range SplitJSON(text) {
		name, _ := UnquoteJSON(key) // a malformed name matches no field
		var err error
		switch f := t.Find(name); {
		case t.Names == nil:
			err = checkNames(t.Elem, value)
		case f != nil:
			s.Decoded[f.ID] = true
			s.HasKnown = true
			err = msgpack.PrefixPath(f.Name, checkNames(f.Type, value))
		case t.IsOpen || t.Excludes(name):
			s.HasKnown = true
		case len(s.Unknown) < typeinfo.MaxUnknown:
			s.Unknown = append(s.Unknown, typeinfo.UnknownField{Name: name, Value: value, Kind: unknownKinds[value[0]]})
		}
		if err != nil {
			return err
		}
	}
	return msgpack.UnknownFieldError(t.Compare(s, hasJSONData))
}

var unknownKinds = [256]reflect.Kind{'"': reflect.String, 't': reflect.Bool, 'f': reflect.Bool}

var jsonZeros = []string{`null`, `false`, `0`, `0.0`, `""`, `"0001-01-01T00:00:00Z"`}

// hasJSONData reports whether value, of a member whose type is unknown, may be other than zero. Only the type of f tells
// a zero from a pointer to one.
func hasJSONData(value []byte, f *typeinfo.Field) bool {
	if hasScalar(value, func(s string) bool { return !slices.Contains(jsonZeros, s) }) {
		return true
	}
	v := reflect.New(f.Go)
	return json.Unmarshal(value, v.Interface()) == nil && !typeinfo.IsEmpty(v.Elem())
}
