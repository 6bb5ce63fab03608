package marshal

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"sync"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// AppendJSON appends the JSON encoding of the value that p points to. It takes a pointer so that methods with a
// pointer receiver apply, as they do in DecodeJSON.
func AppendJSON(dst []byte, p any) ([]byte, error) {
	out := bytes.NewBuffer(dst)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	if err := e.Encode(p); err != nil {
		return dst, explainJSON(err)
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), nil
}

// DecodeJSON decodes b into the zero value that p points to. The text of its error quotes no data.
func DecodeJSON(b []byte, p any) error {
	if tryOnePass(b, p, json.DefaultOptionsV1(), false) {
		return nil
	}
	if err := json.Unmarshal(b, p); err != nil {
		return explainJSON(err)
	}
	return nil
}

// tryOnePass decodes text into the zero value that p points to without validating it first, as json.Unmarshal does. It
// accepts less, and no unknown members if isStrict is true. If it reports false, the value is zero and the caller must
// decode the text itself. It therefore declines a type with unmarshal methods, which must not run twice.
func tryOnePass(text []byte, p any, options jsonv2.Options, isStrict bool) bool {
	v := reflect.ValueOf(p).Elem()
	t := v.Type()
	callsUserCode := userCodeCache.Get(typeinfo.TypeID(t), func(unsafe.Pointer) bool {
		return hasUnmarshalMethod(t, map[reflect.Type]bool{})
	})
	if callsUserCode {
		return false
	}
	err := jsonv2.Unmarshal(text, p, options, json.ReportErrorsWithLegacySemantics(false),
		jsonv2.RejectUnknownMembers(isStrict))
	if err != nil {
		v.SetZero()
	}
	return err == nil
}

// userCodeCache has the results of hasUnmarshalMethod.
var userCodeCache typeinfo.Cache[unsafe.Pointer, bool]

// hasUnmarshalMethod reports whether t or a type within it, other than a time or a UUID, has a method that
// encoding/json decodes with. It skips the types in seen. A typeinfo.Type would hide the parts of some types.
func hasUnmarshalMethod(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || t == reflect.TypeFor[time.Time]() || typeinfo.IsUUID(t) {
		return false
	}
	seen[t] = true
	if typeinfo.JSONReadMethod(t) != "" {
		return true
	}
	switch t.Kind() {
	case reflect.Map:
		return hasUnmarshalMethod(t.Key(), seen) || hasUnmarshalMethod(t.Elem(), seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return hasUnmarshalMethod(t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if hasUnmarshalMethod(field.Type, seen) {
				return true
			}
		}
	}
	return false
}

// HasUnknownMember reports whether b has a member of an object that decoding it as the type t would skip.
func HasUnknownMember(b []byte, t reflect.Type) bool {
	return bytes.Contains(b, []byte("{")) &&
		jsonv2.Unmarshal(b, reflect.New(t).Interface(), json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true)) != nil
}

// explainJSON wraps err, an error of encoding/json, in an error whose text describes the cause without quoting any
// data. The text of err itself may contain the stored value, which must not appear in error messages.
func explainJSON(err error) error {
	var (
		syntax   *json.SyntaxError
		mismatch *json.UnmarshalTypeError
		noType   *json.UnsupportedTypeError
		noValue  *json.UnsupportedValueError
	)
	why := "part of the value cannot be converted to or from JSON"
	switch {
	case errors.As(err, &syntax):
		why = fmt.Sprintf("invalid JSON at offset %d", syntax.Offset)
	case errors.As(err, &mismatch):
		why = fmt.Sprintf("JSON value at offset %d cannot be decoded as %s", mismatch.Offset, mismatch.Type)
	case errors.As(err, &noType):
		why = fmt.Sprintf("JSON does not support type %s", noType.Type)
	case errors.As(err, &noValue):
		why = "JSON does not support NaN, infinities or cyclic values"
	}
	return msgpack.Explain(why, err)
}

// A splitter reads JSON from memory.
type splitter struct {
	decoder jsontext.Decoder
	source  bytes.Buffer
}

var splitters = sync.Pool{New: func() any { return new(splitter) }}

// SplitJSON returns an iterator over the quoted names and the values of an object, or over the elements of an array,
// whose names are nil. They alias container. It yields nothing for any other value, and stops at malformed input.
func SplitJSON(container []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) { splitJSON(container, yield) }
}

func splitJSON(container []byte, yield func(name, value []byte) bool) {
	s := splitters.Get().(*splitter)
	d := &s.decoder
	s.source = *bytes.NewBuffer(container)
	d.Reset(&s.source, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	defer func() {
		s.source = bytes.Buffer{} // the pool must not retain the input
		d.Reset(&s.source)
		splitters.Put(s)
	}()

	start, _ := d.ReadToken()
	kind := start.Kind()
	var name []byte
	for (kind == '{' || kind == '[') && d.PeekKind() != '}' && d.PeekKind() != ']' {
		value, err := d.ReadValue()
		if err != nil {
			return
		}
		end := int(d.InputOffset())
		value = container[end-len(value) : end]
		if kind == '{' && name == nil {
			name = value
			continue
		}
		if !yield(name, value) {
			return
		}
		name = nil
	}
}

// UnquoteJSON returns the text of a JSON string, which may alias it, or nil for nil. It fails for an invalid escape.
func UnquoteJSON(value []byte) ([]byte, error) {
	switch {
	case value == nil:
		return nil, nil
	case bytes.IndexByte(value, '\\') < 0:
		return value[1 : len(value)-1], nil
	}
	return jsontext.AppendUnquote(nil, value)
}

// hasScalar reports whether value is or contains a scalar for which match is true.
func hasScalar(value []byte, match func(scalar string) bool) bool {
	if kind := jsontext.Value(value).Kind(); kind != '{' && kind != '[' {
		return match(string(value))
	}
	for _, part := range SplitJSON(value) {
		if hasScalar(part, match) {
			return true
		}
	}
	return false
}

// SplitArray returns the elements of valid JSON, which alias it. ok is false unless text is an array or null.
func SplitArray(text []byte) (elements [][]byte, ok bool) {
	if !bytes.HasPrefix(text, []byte("[")) {
		return nil, string(text) == "null"
	}

	// The elements are counted first, because growing the list would allocate five times its size.
	n := 0
	for range SplitJSON(text) {
		n++
	}
	elements = make([][]byte, 0, n)
	for _, element := range SplitJSON(text) {
		elements = append(elements, element)
	}
	return elements, true
}
