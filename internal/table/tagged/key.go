package tagged

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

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
	start := len(p.Bytes)
	p.EndsWithString = name == tuple.String
	day, isDate := parseDate(text)
	if name == tuple.Time {
		t, err := parseTime(text)
		if err != nil {
			return err
		}
		text = t.Format(time.RFC3339Nano)
	}
	p.Bytes, err = tuple.AppendText(p.Bytes, name, text)
	p.Last = p.Bytes
	if err != nil || name != tuple.Time || !isDate {
		return err
	}
	end := day.AddDate(0, 0, 1).Add(-time.Nanosecond)
	p.Last, err = tuple.AppendText(p.Bytes[:start:start], name, end.Format(time.RFC3339Nano))
	return err
}

func encodePrefix(shape string, value []byte) (p Prefix, err error) {
	if tag, content, ok := cutTag(value); ok && tag == tagKey {
		p.IsWhole = true
		p.Bytes, err = decodeBase64(content)
		p.Last = p.Bytes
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
