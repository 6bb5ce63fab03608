package jsondoc

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"unicode/utf16"
	"unicode/utf8"
	"unsafe"
)

// ErrTooLarge is returned for a value or document that would exceed MaxSize.
var ErrTooLarge = errors.New("JSON document exceeds the size limit of 512 MiB")

// A SyntaxError describes malformed JSON text. It does not quote the text.
type SyntaxError struct {
	Reason       string
	Line, Column int
}

// Error returns the reason and the position.
func (e *SyntaxError) Error() string {
	return fmt.Sprintf("%s at line %d column %d", e.Reason, e.Line, e.Column)
}

// Parse returns the value of a JSON text that has at most maxDepth nested arrays and objects. It does not retain text.
// A repeated member keeps its first position and gets its last value. The error is a *SyntaxError or ErrTooLarge.
func Parse(text []byte, maxDepth int) (Value, error) {
	p := parser{text: text, depth: maxDepth}
	if c := p.skipSpace(); c == '[' || c == '{' {
		s := stackPool.Get().(*stacks)
		defer s.release()
		p.values = s.values[:0]
		p.names = s.names[:0]
	}
	v := p.value()
	p.end()
	if p.err != nil {
		return Value{}, p.err
	}
	return v, nil
}

// An Extent describes the value of a JSON text.
type Extent struct {
	Size  int64 // see Value.Size
	Depth int   // see Value.Depth
}

// MaxSizePerByte bounds the size of a value by the length of its text. Nested arrays are the worst case.
const MaxSizePerByte = (valueSize + nodeSize) / len("[]")

// Measure returns the extent of the value that Parse would return, or its error, without allocating the value. A
// repeated member counts each time.
func Measure(text []byte, maxDepth int) (Extent, error) {
	p := parser{text: text, depth: maxDepth, leastDepth: maxDepth, onlyMeasures: true}
	p.value()
	p.checkSize(p.size)
	p.end()
	return Extent{p.size, maxDepth - p.leastDepth}, p.err
}

// NestedDeeper reports whether the valid JSON text has more than limit nested arrays and objects.
func NestedDeeper(text []byte, limit int) bool {
	if bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) <= limit {
		return false
	}
	extent, _ := Measure(text, MaxDepth)
	return extent.Depth > limit
}

type parser struct {
	text  []byte
	pos   int
	depth int   // further levels allowed
	size  int64 // of all values so far; a lower bound unless onlyMeasures is set
	err   error

	onlyMeasures bool // the values have no contents
	leastDepth   int  // of depth, if onlyMeasures is set

	// The members and elements of the open containers, so that each container is allocated once.
	values []Value
	names  []string
}

// stacks is the initial memory of parser.values and parser.names.
type stacks struct {
	values [32]Value
	names  [32]string
}

var stackPool = sync.Pool{New: func() any { return new(stacks) }}

func (s *stacks) release() {
	*s = stacks{} // the pool must not retain parts of a document
	stackPool.Put(s)
}

// fail records a syntax error at the next byte, or at the end of the text.
func (p *parser) fail(reason string) {
	if p.err != nil {
		return
	}
	read := p.text[:min(p.pos+1, len(p.text))]
	p.err = &SyntaxError{reason, 1 + bytes.Count(read, []byte("\n")), len(read) - 1 - bytes.LastIndexByte(read, '\n')}
}

// end records an error unless the rest of the text is white space.
func (p *parser) end() {
	p.skipSpace()
	if p.pos < len(p.text) {
		p.fail("trailing characters")
	}
}

// expect records an error with the given reason, or one that says that the text ends inside construct.
func (p *parser) expect(reason, construct string) {
	if p.pos >= len(p.text) {
		reason = "EOF while parsing " + construct
	}
	p.fail(reason)
}

// peek returns the next byte, or 0 at the end of the text.
func (p *parser) peek() byte {
	if p.pos < len(p.text) {
		return p.text[p.pos]
	}
	return 0
}

func (p *parser) skipSpace() byte {
	for {
		if c := p.peek(); c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
		p.pos++
	}
}

func (p *parser) value() (v Value) {
	switch c := p.skipSpace(); {
	case c == '"':
		v = p.str()
	case c == '-' || isDigit(c):
		v = p.number()
	case c == '[' || c == '{':
		p.size += valueSize + nodeSize
		return p.container(c)
	case c == 't':
		v = p.word("true", BoolValue(true))
	case c == 'f':
		v = p.word("false", BoolValue(false))
	case c == 'n':
		v = p.word("null", Value{})
	default:
		p.expect("expected value", "a value")
	}
	p.size += v.Size()
	return v
}

func (p *parser) word(word string, v Value) Value {
	for i := range len(word) {
		if p.peek() != word[i] {
			p.expect("expected ident", "a value")
			break
		}
		p.pos++
	}
	return v
}

// container parses an array or object, which begins with the byte open.
func (p *parser) container(open byte) Value {
	kind := Array
	end := byte(']')
	construct := "a list"
	if open == '{' {
		kind = Object
		end = '}'
		construct = "an object"
	}
	p.depth--
	if p.depth < 0 {
		p.fail("recursion limit exceeded")
		return Value{}
	}
	p.pos++
	values := len(p.values)
	names := len(p.names)
	count := 0
	for c := p.skipSpace(); c != end && p.err == nil; c = p.skipSpace() {
		switch {
		case p.pos >= len(p.text), count > 0 && c != ',':
			p.expect("expected `,` or `"+string(end)+"`", construct)
		case count > 0:
			p.pos++
			if p.skipSpace() == end {
				p.fail("trailing comma")
			}
		}
		p.member(kind)
		count++
	}
	p.pos++
	p.depth++
	if p.onlyMeasures {
		p.leastDepth = min(p.leastDepth, p.depth-1)
		if kind == Object {
			p.size += sizeOfIndex(count)
		}
		return Value{}
	}
	v := Value{kind: kind, ptr: unsafe.Pointer(newNode(p.names[names:], p.values[values:]))}
	p.values = p.values[:values]
	p.names = p.names[:names]
	p.checkSize(v.Size())
	return v
}

func (p *parser) checkSize(size int64) {
	if size > MaxSize && p.err == nil {
		p.err = ErrTooLarge
	}
}

// member parses an element of an array or a member of an object, and appends it to p.values and p.names.
func (p *parser) member(kind Kind) {
	var name Value
	if kind == Object && p.err == nil {
		if p.skipSpace() != '"' {
			p.expect("key must be a string", "a value")
			return
		}
		name = p.str()
		if p.skipSpace() != ':' {
			p.expect("expected `:`", "an object")
		}
		p.pos++
		p.size += nameSize + int64(name.bits) + int64(name.escapes)
	}
	p.checkSize(p.size)
	if p.err != nil {
		return
	}
	v := p.value()
	if p.onlyMeasures {
		return
	}
	p.values = append(p.values, v)
	if kind == Object {
		p.names = append(p.names, name.Str())
	}
}

// newNode returns a node with copies of values and, for an object, their names.
func newNode(names []string, values []Value) *node {
	n := new(node)
	if len(names) == 0 {
		n.values = slices.Clone(values)
		for _, v := range values {
			n.size += v.Size()
		}
		return n
	}
	n.names = make([]string, 0, len(names))
	n.values = make([]Value, 0, len(names))
	if len(names) > maxScanned {
		n.index = make(map[string]int, len(names))
	}
	for i, name := range names {
		if at := n.find(name); at >= 0 {
			n.set(at, values[i])
		} else {
			n.add(name, values[i])
		}
	}
	return n
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// digits consumes one or more digits.
func (p *parser) digits() {
	if !isDigit(p.peek()) {
		p.expect("invalid number", "a value")
	}
	for isDigit(p.peek()) {
		p.pos++
	}
}

func (p *parser) number() Value {
	start := p.pos
	if p.peek() == '-' {
		p.pos++
	}
	if p.peek() != '0' {
		p.digits()
	} else {
		p.pos++
		if isDigit(p.peek()) {
			p.fail("invalid number")
		}
	}
	whole := p.pos
	if p.peek() == '.' {
		p.pos++
		p.digits()
	}
	if p.peek()|0x20 == 'e' {
		p.pos++
		if p.peek() == '+' || p.peek() == '-' {
			p.pos++
		}
		p.digits()
	}
	v, ok := numberOf(unsafe.String(&p.text[start], p.pos-start), whole == p.pos)
	if !ok && p.err == nil {
		p.pos--
		p.fail("number out of range")
	}
	return v
}

// numberOf returns the number with the given text. An integer that does not fit in 64 bits becomes a Float, and so
// does -0.
func numberOf(text string, integer bool) (v Value, ok bool) {
	if integer && text != "-0" && len(text) <= len("-9223372036854775808") {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return IntValue(n), true
		}
		if n, err := strconv.ParseUint(text, 10, 64); err == nil {
			return Value{kind: Uint, bits: n}, true
		}
	}
	f, err := strconv.ParseFloat(text, 64)
	return FloatValue(f), err == nil && !math.IsInf(f, 0)
}

// str parses a string, starting at its opening quote.
func (p *parser) str() Value {
	var unescaped []byte
	var measured uint64 // the size of what unescaped would hold
	p.pos++
	for p.err == nil {
		plain, isASCII := plainPrefix(p.text[p.pos:])
		p.pos += len(plain)
		switch c := p.peek(); {
		case !isASCII && !utf8.Valid(plain):
			p.fail("invalid unicode code point")
		case c == '"':
			p.pos++
			if p.onlyMeasures {
				return Value{kind: String, bits: measured + uint64(len(plain))}
			}
			p.checkSize(valueSize + int64(len(unescaped)+len(plain)))
			if unescaped == nil {
				return stringValue(string(plain), 0)
			}
			return StringValue(string(append(unescaped, plain...)))
		case c == '\\' && p.onlyMeasures:
			char := string(p.escape())
			measured += uint64(len(plain) + len(char) + escapesIn(char))
		case c == '\\':
			unescaped = utf8.AppendRune(append(unescaped, plain...), p.escape())
		default:
			p.expect(`control character (\u0000-\u001F) found while parsing a string`, "a string")
		}
	}
	return Value{}
}

// plainPrefix returns the bytes at the start of b that a string can contain without an escape sequence.
func plainPrefix(b []byte) (plain []byte, isASCII bool) {
	var bits byte
	for i, c := range b {
		if escapeOf[c] != 0 {
			return b[:i], bits < utf8.RuneSelf
		}
		bits |= c
	}
	return b, bits < utf8.RuneSelf
}

// escape parses an escape sequence, starting at its backslash.
func (p *parser) escape() rune {
	r, n := Unescape(p.text[p.pos:], '"')
	if n == 0 {
		p.pos++
		p.expect("invalid escape", "a string")
	}
	p.pos += n
	return r
}

// Unescape decodes the escape sequence at the start of b, in a string that is delimited by quote. It returns the
// character and the length of the sequence, which is 0 if the sequence is invalid.
func Unescape(b []byte, quote byte) (r rune, n int) {
	if len(b) < 2 {
		return 0, 0
	}
	if i := bytes.IndexByte([]byte(`\/bfnrt`), b[1]); i >= 0 {
		return rune("\\/\b\f\n\r\t"[i]), 2
	}
	r = hexEscape(b)
	switch {
	case b[1] == quote:
		return rune(quote), 2
	case r < 0:
		return 0, 0
	case !utf16.IsSurrogate(r):
		return r, 6
	}
	r = utf16.DecodeRune(r, hexEscape(b[6:]))
	if r == utf8.RuneError {
		return 0, 0
	}
	return r, 12
}

// hexEscape returns the code of the sequence \uXXXX at the start of b, or -1.
func hexEscape(b []byte) rune {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return -1
	}
	n, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}
