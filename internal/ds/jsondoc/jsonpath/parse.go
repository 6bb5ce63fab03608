package jsonpath

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/residedb/reside/internal/ds/jsondoc"
)

// A SyntaxError describes a malformed path. It does not quote the path, which may contain values.
type SyntaxError struct {
	Offset   int // in the result of Normalize
	Expected string
}

// Error returns the reason and the position.
func (e *SyntaxError) Error() string {
	return fmt.Sprintf("JSON Path error: expected %s at position %d", e.Expected, e.Offset+1)
}

// IsLegacy reports whether text is a path of RedisJSON 1, that is, does not begin as a JSONPath does.
func IsLegacy(text []byte) bool {
	if len(text) == 0 || text[0] != '$' {
		return true
	}
	return len(text) > 1 && !strings.ContainsRune(".[ \t\r\n", rune(text[1]))
}

// Normalize returns text as a JSONPath.
func Normalize(text []byte) string {
	switch {
	case !IsLegacy(text):
		return string(text)
	case string(text) == ".":
		return "$"
	case len(text) > 0 && text[0] == '.':
		return "$" + string(text)
	}
	return "$." + string(text)
}

// Parse parses a JSONPath or a legacy path. It does not retain text. The error is a *SyntaxError.
func Parse(text []byte, d Dialect) (Path, error) {
	switch {
	case len(text) > MaxLen:
		return Path{}, &SyntaxError{MaxLen, "a path of at most 1 MiB"}
	case !utf8.Valid(text):
		return Path{}, &SyntaxError{0, "valid UTF-8"}
	}
	p := parser{dialect: d, text: Normalize(text), pos: 1, portable: true}
	if p.peek() == ' ' { // Redis would read the $ as a name
		p.notInRedis("a dot or a bracket")
	}
	segments := p.segments()
	if p.pos < len(p.text) {
		p.fail("a dot or a bracket")
	}
	if p.err != nil {
		return Path{}, p.err
	}
	return Path{
		Legacy:   IsLegacy(text),
		Portable: p.portable && portable(segments, false),
		dialect:  d,
		segments: segments,
	}, nil
}

type parser struct {
	text    string
	pos     int
	nesting int
	err     *SyntaxError

	dialect  Dialect
	portable bool // Redis reads the text so far in the same way
}

// fail records the first error, and skips the rest of the text so that all loops end.
func (p *parser) fail(expected string) {
	if p.err == nil {
		p.err = &SyntaxError{p.pos, expected}
	}
	p.pos = len(p.text)
}

// backUp returns to the earlier position pos, unless parsing has failed.
func (p *parser) backUp(pos int) {
	if p.err == nil {
		p.pos = pos
	}
}

// peek returns the next byte, or 0 at the end of the text.
func (p *parser) peek() byte {
	if p.pos < len(p.text) {
		return p.text[p.pos]
	}
	return 0
}

// accept consumes token if it is next, and reports whether it did.
func (p *parser) accept(token string) bool {
	if !strings.HasPrefix(p.text[p.pos:], token) {
		return false
	}
	p.pos += len(token)
	return true
}

// take consumes the bytes for which want is true, and returns them.
func (p *parser) take(want func(c byte) bool) string {
	start := p.pos
	for p.pos < len(p.text) && want(p.text[p.pos]) {
		p.pos++
	}
	return p.text[start:p.pos]
}

func (p *parser) skipSpace() {
	space := p.take(func(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' })
	if space != "" && strings.Trim(space, " ") != "" {
		p.notInRedis("no white space other than spaces")
	}
}

// acceptSpaced consumes token with the white space around it, and reports whether it was next.
func (p *parser) acceptSpaced(token string) bool {
	start := p.pos
	p.skipSpace()
	if !p.accept(token) {
		p.backUp(start)
		return false
	}
	p.skipSpace()
	return true
}

// close consumes white space and the bracket or parenthesis token.
func (p *parser) close(token string) {
	p.skipSpace()
	if !p.accept(token) {
		p.fail(strconv.Quote(token))
	}
}

// extraNameChars holds the characters that RedisJSON allows after a dot, in addition to those of the RFC.
const extraNameChars = "-`~+#%$^/:"

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isNameChar(c byte) bool {
	letter := 'a' <= c|0x20 && c|0x20 <= 'z'
	return letter || isDigit(c) || c == '_' || c >= utf8.RuneSelf || strings.IndexByte(extraNameChars, c) >= 0
}

func (p *parser) segments() (all []segment) {
	for {
		start := p.pos
		p.skipSpace()
		s := segment{descendants: p.accept("..")}
		dot := s.descendants || p.accept(".")
		if p.dialect != Standard {
			p.skipSpace()
		}
		switch {
		case p.accept("["):
			s.selectors = p.selectors()
		case !dot:
			if p.dialect == Standard { // the RFC allows no white space at the end of a path
				p.backUp(start)
			}
			return all
		case p.accept("*"):
			s.selectors = []selector{{kind: wildcard}}
		case isNameChar(p.peek()):
			s.selectors = []selector{{name: p.name()}}
		default:
			p.fail("a name, * or a bracket")
			return all
		}
		all = append(all, s)
	}
}

// name parses the name after a dot.
func (p *parser) name() string {
	name := p.take(isNameChar)
	if utf8.RuneCountInString(name) < len(name) {
		p.notInRedis("brackets and quotes around a name that is not ASCII")
	}
	return name
}

// selectors parses a bracketed selection, after its opening bracket.
func (p *parser) selectors() []selector {
	p.skipSpace()
	all := []selector{p.selector()}
	for p.acceptSpaced(",") {
		next := p.selector()
		if next.kind != all[0].kind || next.kind > byIndex {
			p.notInRedis("a list of only names or only indexes")
		}
		all = append(all, next)
	}
	p.close("]")
	return all
}

func (p *parser) selector() (sel selector) {
	switch c := p.peek(); {
	case c == '"' || c == '\'':
		return selector{name: p.quoted()}
	case p.accept("*"):
		return selector{kind: wildcard}
	case p.accept("?"):
		p.skipSpace()
		return selector{kind: byFilter, filter: p.test(p.logical())}
	}
	sel.kind = byIndex
	sel.start, sel.hasStart = p.integer()
	if !p.acceptSpaced(":") {
		if !sel.hasStart {
			p.fail("a selector")
		}
		return sel
	}
	sel.kind = bySlice
	sel.step = 1
	sel.end, sel.hasEnd = p.integer()
	if p.acceptSpaced(":") {
		if step, ok := p.integer(); ok {
			sel.step = step
		}
	}
	if sel.step <= 0 {
		p.notInRedis("a positive step")
	}
	return sel
}

// integer parses an index if one is next.
func (p *parser) integer() (n int64, ok bool) {
	start := p.pos
	p.accept("-")
	digits := p.take(isDigit)
	if p.pos == start {
		return 0, false
	}
	n, err := strconv.ParseInt(p.text[start:p.pos], 10, 64)
	if p.dialect != Standard && digits != "" && (digits == "0" || digits[0] != '0') {
		// Redis accepts -0, and integers of any size. On overflow, n has the largest magnitude.
		return min(max(n, -1<<53), 1<<53), true
	}
	leadingZero := err == nil && digits[0] == '0' && p.pos > start+1
	if err != nil || n <= -1<<53 || n >= 1<<53 || leadingZero {
		p.pos = start
		p.fail("an integer of at most 53 bits, without leading zeros")
	}
	return n, true
}

// quoted parses a string in single or double quotes.
func (p *parser) quoted() string {
	quote := p.peek()
	p.pos++
	if p.peek() == ' ' {
		p.portable = false
		if p.dialect != Standard {
			p.take(func(c byte) bool { return c == ' ' })
		}
	}
	plain := func(c byte) bool { return c != quote && c != '\\' }
	s := p.take(plain)
	var unescaped []byte
	for p.peek() == '\\' {
		r, n := jsondoc.Unescape([]byte(p.text[p.pos:min(p.pos+12, len(p.text))]), quote)
		p.pos += n
		if n == 0 {
			p.fail("an escape sequence")
		}
		if n > 2 || (r != '\\' && r != rune(quote)) {
			p.notInRedis("a backslash only before a backslash or the quote")
		}
		unescaped = utf8.AppendRune(append(unescaped, s...), r)
		s = p.take(plain)
	}
	if !p.accept(string(quote)) {
		p.fail("a closing quote")
	}
	return string(unescaped) + s
}
