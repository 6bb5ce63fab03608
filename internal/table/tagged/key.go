package tagged

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/table/tuple"
)

// This file converts keys and the values of indexes. Their shape tells the type of each field, so a time and a byte
// array are strings without a tag. Several fields are an array.

// AppendKey appends the JSON form of an encoded key with the given shape.
func AppendKey(dst []byte, shape string, key []byte) []byte {
	out := dst
	isArray := strings.Contains(shape, ",")
	separator := byte('[')
	rest := key
	for name := range strings.SplitSeq(shape, ",") {
		text, after, ok := tuple.CutText(name, rest)
		if !ok {
			return appendBase64(dst, tagKey, key)
		}
		if isArray {
			out = append(out, separator)
		}
		out = appendKeyField(out, name, text)
		separator = ','
		rest = after
	}
	if len(rest) > 0 {
		return appendBase64(dst, tagKey, key)
	}
	if isArray {
		out = append(out, ']')
	}
	return out
}

func appendKeyField(dst []byte, name, text string) []byte {
	switch name {
	case tuple.Int:
		if n, err := strconv.ParseInt(text, 10, 64); err != nil || n > maxExactInt || n < -maxExactInt {
			return appendTagged(dst, tagInt, text)
		}
	case tuple.Float:
		if strings.HasSuffix(text, "Inf") {
			return appendTagged(dst, tagFloat, text)
		}
	case tuple.Bool: // its text is JSON
	default:
		return appendText(dst, []byte(text))
	}
	return append(dst, text...)
}

// GuessShape returns the shape that key probably has: that of an integer or else that of a string.
func GuessShape(key []byte) string {
	if _, rest, ok := tuple.CutText(tuple.Int, key); ok && len(rest) == 0 {
		return tuple.Int
	}
	return tuple.String
}

// A Prefix is the encoding of the first fields of a key.
type Prefix struct {
	Bytes          []byte
	IsWhole        bool // it has all fields
	EndsWithString bool

	// Last is like Bytes, but if the last field is a date, it has the end of that day.
	Last []byte
	// Single is like Bytes, but if a float32 is printed as the last field is, it has that float32.
	Single []byte
	// HasInnerDate reports that a field before the last is a date. It stands for midnight.
	HasInnerDate bool
}

// EncodeKey is the inverse of AppendKey. value must be valid JSON.
func EncodeKey(shape string, value []byte) ([]byte, error) {
	p, err := encodePrefix(shape, value)
	return whole(shape, p, err)
}

// ParseKey is like ParsePrefix, but requires all fields.
func ParseKey(shape, text string) ([]byte, error) {
	p, err := ParsePrefix(shape, text)
	return whole(shape, p, err)
}

func whole(shape string, p Prefix, err error) ([]byte, error) {
	if err == nil && !p.IsWhole {
		return nil, errFields(shape)
	}
	return p.Bytes, err
}

func errFields(shape string) error {
	return fmt.Errorf("want a JSON array of %.100s", strings.ReplaceAll(shape, ",", ", "))
}

// ParsePrefix encodes the first fields of a key as a user types them: as the plain text of the first, as a tagged
// value or, if shape has several fields, as a JSON array.
func ParsePrefix(shape, text string) (Prefix, error) {
	names := tuple.Fields(shape)
	isArray := len(names) > 1 && strings.HasPrefix(text, "[")
	if isArray || strings.HasPrefix(text, `{"$`) {
		value := []byte(strings.TrimSpace(text))
		if !json.Valid(value) {
			return Prefix{}, errors.New("it is not valid JSON")
		}
		return encodePrefix(shape, value)
	}
	p := Prefix{IsWhole: len(names) == 1}
	err := p.add(names[0], text)
	return p, err
}

// add appends a field with the named encoding to p.
func (p *Prefix) add(name, text string) (err error) {
	start := slices.Clip(p.Bytes) // each of the appends below copies it
	p.HasInnerDate = p.HasInnerDate || !bytes.Equal(p.Bytes, p.Last)
	p.EndsWithString = name == tuple.String
	last := text
	single := text
	switch name {
	case tuple.Time:
		t, err := parseTime(text)
		if err != nil {
			return err
		}
		end := t
		if _, isDate := parseDate(text); isDate {
			end = t.AddDate(0, 0, 1).Add(-time.Nanosecond)
		}
		text = t.Format(time.RFC3339Nano)
		single = text
		last = end.Format(time.RFC3339Nano)
	case tuple.Float:
		single = asFloat32(text)
	}

	// The other two texts are valid if this one is.
	p.Bytes, err = tuple.AppendText(start, name, text)
	p.Last, _ = tuple.AppendText(start, name, last)
	p.Single, _ = tuple.AppendText(start, name, single)
	return err
}

// asFloat32 returns the exact text of the float32 that is printed as the given number, or else that number.
func asFloat32(number string) string {
	x, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || !msgpack.FitsSingle(x) {
		return number
	}
	return strconv.FormatFloat(float64(float32(x)), 'g', -1, 64)
}

func encodePrefix(shape string, value []byte) (p Prefix, err error) {
	if tag, content, ok := cutTag(value); ok && tag == tagKey {
		p.IsWhole = true
		p.Bytes, err = decodeBase64(content)
		p.Last = p.Bytes
		p.Single = p.Bytes
		return p, err
	}
	names := tuple.Fields(shape)
	fields := [][]byte{value}
	if len(names) > 1 && value[0] == '[' {
		fields = elements(value)
	}
	if len(fields) > len(names) {
		return p, errFields(shape)
	}

	for i, field := range fields {
		err := p.addJSON(names[i], field)
		if err != nil && len(names) > 1 {
			return p, fmt.Errorf("field %d: %w", i+1, err)
		}
		if err != nil {
			return p, err
		}
	}
	p.IsWhole = len(fields) == len(names)
	return p, nil
}

// addJSON is like add for the JSON form of a field.
func (p *Prefix) addJSON(name string, value []byte) error {
	if tag, _, _ := cutTag(value); tag == tagFloat32 && name == tuple.Float {
		return p.add(name, asFloat32(string(Plain(value))))
	}
	if name != tuple.String {
		return p.add(name, string(Plain(value)))
	}

	var text []byte
	var err error
	switch tag, content, _ := cutTag(value); tag {
	case tagString, tagBase64:
		text, err = decodeBase64(content)
	case tagBytes:
		text, err = Unquote(content)
	default:
		text, err = Unquote(value)
	}
	if err != nil {
		return err
	}
	return p.add(name, string(text))
}
