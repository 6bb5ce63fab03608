package dump

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/residedb/reside/internal/marshal"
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
	d := jsontext.NewDecoder(bytes.NewBuffer(b), jsontext.AllowDuplicateNames(true))
	var objects []map[string]bool
	for {
		token, err := d.ReadToken()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return errors.New("invalid surrogate pair in a string")
		}
		outer, tokens := d.StackIndex(d.StackDepth())
		switch {
		case token.Kind() == '{':
			objects = append(objects, map[string]bool{})
		case token.Kind() == '}':
			objects = objects[:len(objects)-1]
		case outer == '{' && tokens%2 == 1:
			name := strings.ToLower(token.String()) // encoding/json ignores case
			if objects[len(objects)-1][name] {
				return fmt.Errorf("duplicate JSON field %q", token.String())
			}
			objects[len(objects)-1][name] = true
		}
	}
}

// unquote decodes a valid JSON string.
func unquote(b []byte) (string, error) {
	text, err := marshal.UnquoteJSON(b)
	return string(text), err
}
