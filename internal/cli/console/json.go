package console

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Marshal is JSON on one line, with <, > and & as they are and all control characters escaped.
func Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return escape(bytes.TrimSuffix(b.Bytes(), []byte("\n"))), err
}

// Text is any bytes. In JSON they are a string, or {"base64":"..."} if they are not UTF-8.
type Text string

// MarshalJSON writes a text.
func (t Text) MarshalJSON() ([]byte, error) {
	switch s := string(t); {
	case !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }):
		return []byte(`"` + s + `"`), nil
	case utf8.ValidString(s):
		return Marshal(s)
	}
	return Marshal(map[string][]byte{"base64": []byte(t)})
}

// String is the text, in quotes if it would not be one readable line without.
func (t Text) String() string {
	s := string(t)
	if s == "" || s[0] == '"' || !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(s)
	}
	return s
}
