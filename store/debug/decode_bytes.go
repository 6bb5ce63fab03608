package debug

import (
	"bytes"
	"encoding/base64"
	"strconv"
	"unicode"
	"unicode/utf8"
)

// This file prints the []byte fields of a value that hold text, such as the body of an HTTP request.

// minBase64 is the length from which a JSON string is tried as base64. Many shorter words decode to text by chance.
const minBase64 = 12

// readable reports whether b is UTF-8 text without control characters other than tabs and line breaks. If partial is
// set, b is the start of a longer string, and is returned without an incomplete last character.
func readable(b []byte, partial bool) (whole []byte, ok bool) {
	if partial {
		b = clipped{head: b, size: len(b) + 1}.whole()
	}
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r' }
	return b, len(b) > 0 && utf8.Valid(b) && !bytes.ContainsFunc(b, isControl)
}

// text prints readable bytes as indented JSON or as a quoted string. It returns the number of bytes that did not fit.
func (p *printer) text(b []byte, partial bool, depth int) (left int) {
	if isJSON(b, partial) {
		return p.json(b, depth)
	}
	p.write(strconv.Quote(string(b)))
	return 0
}

// base64 prints the text that the JSON string token encodes in base64, if any. Package json stores a []byte that way.
// Nothing distinguishes it from a string with the same characters, so the caller prints the token as well.
func (p *printer) base64(token []byte, depth int) {
	encoded, complete := bytes.CutSuffix(token[1:], []byte(`"`))
	if !complete {
		encoded = encoded[:len(encoded)/4*4]
	}
	if len(encoded) < minBase64 || p.full() {
		return
	}
	data, err := base64.StdEncoding.AppendDecode(nil, encoded)
	if err != nil {
		return
	}
	data, ok := readable(data, !complete)
	if !ok {
		return
	}
	p.write(" = base64(")
	if left := p.text(data, !complete, depth); left == 0 {
		p.write(")")
	}
}
