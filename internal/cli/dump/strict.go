package dump

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// unmarshal decodes the valid JSON in b into v, and rejects unknown fields.
func unmarshal(b []byte, v any) error {
	if u, ok := v.(json.Unmarshaler); ok {
		return u.UnmarshalJSON(b)
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return jsonError(err)
	}
	return nil
}

// jsonError rewrites an error of encoding/json in terms of JSON instead of Go types.
func jsonError(err error) error {
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		return fmt.Errorf("%s: unknown JSON field", strings.Trim(name, `"`))
	}
	var e *json.UnmarshalTypeError
	if !errors.As(err, &e) {
		return err
	}
	what, isNumber := strings.CutPrefix(e.Value, "number ")
	if !isNumber {
		what = "JSON " + what
	}
	return errors.New(strings.TrimPrefix(e.Field+": unexpected "+what, ": "))
}

// kinds maps the first byte of a JSON value to the name of its type.
var kinds = map[byte]string{'"': "string", '{': "object", '[': "array", 'n': "null", 't': "true", 'f': "false"}

func kindOf(value []byte) string { return cmp.Or(kinds[value[0]], "number") }

// checkUnambiguous rejects valid JSON that encoding/json would silently alter: duplicate member names and unpaired
// surrogates.
func checkUnambiguous(b []byte) error {
	var objects []map[string]bool
	var last []byte // the most recent string
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '{':
			objects = append(objects, map[string]bool{})
		case '}':
			objects = objects[:len(objects)-1]
		case '"':
			last = stringAt(b[i:])
			if last == nil {
				return errors.New("invalid surrogate pair in a string")
			}
			i += len(last) - 1
		case ':':
			name, _ := unquote(last)
			names := objects[len(objects)-1]
			name = strings.ToLower(name)
			if names[name] {
				return fmt.Errorf("duplicate JSON field %s", last)
			}
			names[name] = true
		}
	}
	return nil
}

// stringAt returns the quoted JSON string at the start of b, or nil if it has an unpaired surrogate. b must be
// valid JSON.
func stringAt(b []byte) []byte {
	const escape = len(`\u0000`)
	for i := 1; ; i++ {
		switch r := escaped(b[i:]); {
		case b[i] == '"':
			return b[:i+1]
		case b[i] != '\\':
		case !utf16.IsSurrogate(r):
			i++
		case utf16.DecodeRune(r, escaped(b[i+escape:])) == utf8.RuneError:
			return nil
		default:
			i += 2*escape - 1
		}
	}
}

// escaped returns the value of the \u escape at the start of b, or 0 if there is none.
func escaped(b []byte) rune {
	if b[0] != '\\' || b[1] != 'u' {
		return 0
	}
	n, _ := strconv.ParseUint(string(b[2:6]), 16, 16)
	return rune(n)
}

// unquote decodes a valid JSON string.
func unquote(b []byte) (s string, err error) {
	if bytes.IndexByte(b, '\\') < 0 {
		return string(b[1 : len(b)-1]), nil
	}
	err = json.Unmarshal(b, &s)
	return s, err
}
