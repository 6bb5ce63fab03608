package lua

import (
	"strings"
	"unicode/utf8"
)

// A jsonDecoder decodes JSON as lua-cjson does: a NUL byte ends the input, and by default numbers may use any
// syntax that C's strtod accepts.
type jsonDecoder struct {
	in     *Interp
	config *jsonConfig
	src    string
	at     int
	depth  int
	tok    jsonToken
}

type jsonToken struct {
	kind   jsonKind
	at     int
	val    value
	errMsg string // set if kind is jsonError
}

type jsonKind uint8

const (
	jsonObject jsonKind = iota
	jsonObjectEnd
	jsonArray
	jsonArrayEnd
	jsonString
	jsonNumber
	jsonBool
	jsonNull
	jsonColon
	jsonComma
	jsonEnd
	jsonError
)

var jsonKindNames = [...]string{"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END", "T_STRING", "T_NUMBER", "T_BOOLEAN", "T_NULL",
	"T_COLON", "T_COMMA", "T_END", "T_ERROR"}

func (in *Interp) jsonDecode(s string, c *jsonConfig) value {
	if len(s) >= 2 && (s[0] == 0 || s[1] == 0) {
		in.fail("JSON parser does not support UTF-16 or UTF-32")
	}
	d := &jsonDecoder{in: in, config: c, src: in.cString(s)}
	d.next()
	v := d.value()
	d.next()
	if d.tok.kind != jsonEnd {
		d.expected("the end")
	}
	return v
}

func (d *jsonDecoder) expected(what string) {
	found := jsonKindNames[d.tok.kind]
	if d.tok.kind == jsonError {
		found = d.tok.errMsg
	}
	d.in.fail("Expected %s but found %s at character %d", what, found, d.tok.at+1)
}

func (d *jsonDecoder) value() value {
	switch d.tok.kind {
	case jsonString, jsonNumber, jsonBool, jsonNull:
		return d.tok.val
	case jsonObject:
		return d.object()
	case jsonArray:
		return d.array()
	}
	d.expected("value")
	return value{}
}

func (d *jsonDecoder) descend() *table {
	d.depth++
	if d.depth > d.config.decodeDepth || d.depth > maxData {
		d.in.fail("Found too many nested data structures (%d) at character %d", d.depth, d.at)
	}
	d.in.needStack(d.depth * dataStackBytes)
	t := d.in.newTable(0, 0)
	d.in.pin(tableOf(t))
	return t
}

// ascend finishes decoding the JSON array or object t. It decrements the nesting depth, releases the pin that kept
// t counted as script memory, and returns t as a Lua value.
func (d *jsonDecoder) ascend(t *table) value {
	d.depth--
	d.in.unpin(1)
	return tableOf(t)
}

func (d *jsonDecoder) object() value {
	t := d.descend()
	d.next()
	for more := d.tok.kind != jsonObjectEnd; more; more = d.more(jsonObjectEnd, "comma or object end") {
		if d.tok.kind != jsonString {
			d.expected("object key string")
		}
		k := d.tok.val
		d.next()
		if d.tok.kind != jsonColon {
			d.expected("colon")
		}
		d.next()
		t.set(k, d.value())
	}
	return d.ascend(t)
}

func (d *jsonDecoder) array() value {
	t := d.descend()
	d.next()
	i := 0
	for more := d.tok.kind != jsonArrayEnd; more; more = d.more(jsonArrayEnd, "comma or array end") {
		i++
		t.setInt(i, d.value())
	}
	return d.ascend(t)
}

// more consumes the comma or the token closer after an element of a JSON array or object, and reports whether
// another element follows. Any other token raises an error, in which the text expected describes the valid tokens.
func (d *jsonDecoder) more(closer jsonKind, expected string) bool {
	d.next()
	switch d.tok.kind {
	case closer:
		return false
	case jsonComma:
		d.next()
		return true
	}
	d.expected(expected)
	return false
}

func (d *jsonDecoder) set(kind jsonKind, v value, n int) {
	d.tok.kind = kind
	d.tok.val = v
	d.at += n
}

func (d *jsonDecoder) setError(what string) {
	d.tok.kind = jsonError
	d.tok.errMsg = what
	d.tok.at = d.at
}

func (d *jsonDecoder) next() {
	d.in.spend(1)
	for d.at < len(d.src) && strings.IndexByte(" \t\n\r", d.src[d.at]) >= 0 {
		d.in.spend(1)
		d.at++
	}
	d.tok = jsonToken{at: d.at}
	rest := d.src[d.at:]
	if rest == "" {
		d.tok.kind = jsonEnd
		return
	}
	switch c := rest[0]; {
	case strings.IndexByte("{}[]:,", c) >= 0:
		kinds := [...]jsonKind{jsonObject, jsonObjectEnd, jsonArray, jsonArrayEnd, jsonColon, jsonComma}
		d.set(kinds[strings.IndexByte("{}[]:,", c)], value{}, 1)
	case c == '"':
		d.string()
	case c == '-' || isDigit(c):
		if !d.config.decodeInvalids && isInvalidNumber(rest) {
			d.setError("invalid number")
			return
		}
		d.number(rest)
	case strings.HasPrefix(rest, "true"):
		d.set(jsonBool, boolean(true), 4)
	case strings.HasPrefix(rest, "false"):
		d.set(jsonBool, boolean(false), 5)
	case strings.HasPrefix(rest, "null"):
		d.set(jsonNull, value{bits: kindLight}, 4)
	case strings.IndexByte("iInN+", c) >= 0 && d.config.decodeInvalids && isInvalidNumber(rest):
		d.number(rest)
	default:
		d.setError("invalid token")
	}
}

// isInvalidNumber reports whether s starts with a number syntax that C accepts but JSON does not: a leading + or 0,
// hexadecimal, inf or nan.
func isInvalidNumber(s string) bool {
	if s[0] == '+' {
		return true
	}
	s = strings.TrimPrefix(s, "-")
	if s == "" {
		return false
	}
	if s[0] == '0' {
		return len(s) > 1 && (s[1]|0x20 == 'x' || isDigit(s[1]))
	}
	return s[0] > '9' && len(s) >= 3 && (strings.EqualFold(s[:3], "inf") || strings.EqualFold(s[:3], "nan"))
}

func (d *jsonDecoder) number(s string) {
	f, n := d.in.parseFloat(s)
	if n == 0 {
		d.setError("invalid number")
		return
	}
	d.set(jsonNumber, number(f), n)
}

// plain returns the text up to the next quote or backslash, and skips it.
func (d *jsonDecoder) plain() string {
	from, at := d.at, d.at
	for at < len(d.src) && d.src[at] != '"' && d.src[at] != '\\' {
		at++
		if at%bytesPerStep == 0 {
			d.in.spend(1)
		}
	}
	d.at = at
	return d.src[from:at]
}

func (d *jsonDecoder) string() {
	d.at++
	s := d.plain()
	if d.at < len(d.src) && d.src[d.at] == '"' {
		d.set(jsonString, d.in.copyText(s), 1)
		return
	}
	b := d.in.newBuffer()
	for {
		d.in.spend(1)
		b.write(s)
		var problem string
		switch {
		case d.at >= len(d.src):
			problem = "unexpected end of string"
		case d.src[d.at] == '"':
			d.set(jsonString, b.finish(), 1)
			return
		default:
			b.buf, problem = d.escape(b.buf)
		}
		if problem != "" {
			d.setError(problem) // the error that follows releases the buffer
			return
		}
		s = d.plain()
	}
}

// escape decodes the escape sequence at the current backslash and appends it to b. It returns an error message if
// the sequence is invalid.
func (d *jsonDecoder) escape(b []byte) (_ []byte, problem string) {
	if d.at+1 >= len(d.src) {
		return b, "invalid escape code"
	}
	c := d.src[d.at+1]
	if i := strings.IndexByte(`"\/btnfr`, c); i >= 0 {
		d.at += 2
		return append(b, "\"\\/\b\t\n\f\r"[i]), ""
	}
	if c != 'u' {
		return b, "invalid escape code"
	}
	code, n := utf16Escape(d.src[d.at:])
	if n == 0 {
		return b, "invalid unicode escape code"
	}
	d.at += n
	return utf8.AppendRune(b, code), ""
}

// utf16Escape decodes a \uXXXX escape, or a surrogate pair of them, at the start of s. It returns the rune and the
// bytes consumed, which is 0 if the escape is invalid.
func utf16Escape(s string) (r rune, n int) {
	high, ok := hex4(s)
	if !ok {
		return 0, 0
	}
	if high&0xF800 != 0xD800 {
		return high, 6
	}
	low, ok := hex4(s[6:])
	if high&0x400 != 0 || !ok || low&0xFC00 != 0xDC00 {
		return 0, 0
	}
	return (high&0x3FF)<<10 | low&0x3FF + 0x10000, 12
}

func hex4(s string) (r rune, ok bool) {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' || strings.Trim(s[2:6], "0123456789abcdefABCDEF") != "" {
		return 0, false
	}
	for _, c := range []byte(s[2:6]) {
		if !isDigit(c) {
			c = c&^0x20 - 'A' + 10 + '0'
		}
		r = r<<4 | rune(c-'0')
	}
	return r, true
}
