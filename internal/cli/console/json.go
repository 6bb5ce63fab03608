package console

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Marshal encodes v as JSON on one line. It escapes all control characters, but not <, > and &.
func Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return escape(bytes.TrimSuffix(b.Bytes(), []byte("\n"))), err
}

// Text is a binary-safe string. Its JSON form is a string, or {"base64":"..."} if it is not valid UTF-8.
type Text string

// MarshalJSON encodes t as a JSON string, or as a base64 object if it is not valid UTF-8.
func (t Text) MarshalJSON() ([]byte, error) {
	switch s := string(t); {
	case !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }):
		return []byte(`"` + s + `"`), nil
	case utf8.ValidString(s):
		return Marshal(s)
	}
	return Marshal(map[string][]byte{"base64": []byte(t)})
}

// String returns t, quoted if it is empty, starts with a quote or is not printable.
func (t Text) String() string {
	s := string(t)
	if s == "" || s[0] == '"' || !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(s)
	}
	return s
}
