package dump

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sort"
	"unicode/utf8"
)

// A Parser reads JSON records, which may be separated by any white space or be the elements of an array.
//
// It finds the boundaries of the records itself, because a json.Decoder neither counts lines nor limits a value's size.
type Parser struct {
	// MaxObject is the length of the longest object. The default is no limit.
	MaxObject int

	in     *bufio.Reader
	line   int // the number of the line that contains the next byte
	state  parserState
	object []byte // the buffer of readObject
}

// A parserState tells where a Parser is in relation to an array of records.
type parserState int

const (
	outsideArray parserState = iota
	afterBracket
	afterElement
	afterComma
)

// NewParser returns a parser that reads text.
func NewParser(text io.Reader) *Parser {
	return &Parser{in: bufio.NewReaderSize(text, 64<<10), line: 1}
}

// next returns the next record and the number of the line on which it begins. It returns io.EOF after the last
// record.
func (p *Parser) next() (l record, at int, err error) {
	object, at, err := p.NextObject()
	if err != nil && !errors.As(err, new(NotObjectError)) {
		return l, 0, err // it has the number of its line
	}
	if err == nil {
		err = checkUnambiguous(object)
	}
	if err == nil {
		err = unmarshal(object, &l)
	}
	return l, at, err
}

// A NotObjectError describes the text that is in the place of an object.
type NotObjectError string

// Error implements the error interface.
func (e NotObjectError) Error() string { return "expected a JSON object, got " + string(e) }

// NextObject returns the next JSON object, which is valid until the next call. It also returns the number of the line
// on which that begins, or 0 after an error between objects. It returns io.EOF after the last object.
func (p *Parser) NextObject() (object []byte, at int, err error) {
	first, err := p.skipToValue()
	if err != nil {
		return nil, 0, err
	}
	at = p.line
	if first == ',' || first == ']' {
		return nil, 0, fmt.Errorf("line %d: invalid character %q", at, first)
	}
	if start, _ := p.in.Peek(2); first != '{' || string(start) == "{\x00" {
		return nil, at, p.describeLine()
	}

	object, readErr := p.readObject()
	if readErr == errTooLong {
		return nil, at, fmt.Errorf("line %d: the object is longer than %d MiB", at, p.MaxObject>>20)
	}
	if readErr != nil || !json.Valid(object) {
		return nil, at, p.explain(object, at, readErr)
	}
	if err := checkUTF8(object, at); err != nil {
		return nil, at, err
	}
	return object, at, nil
}

// describeLine returns the error for the rest of a line that should be an object. It reads only its start.
func (p *Parser) describeLine() error {
	start, err := p.in.Peek(4 << 10)
	if err != nil && err != io.EOF {
		return err
	}
	start, _, _ = bytes.Cut(start, []byte("\n"))
	hasFields := bytes.ContainsAny(start, ",;\t") && !bytes.Contains(start, []byte("{"))
	switch {
	case bytes.IndexByte(start, 0) >= 0:
		return NotObjectError("binary data, or UTF-16 without a byte order mark")
	case hasFields && p.state == outsideArray:
		return NotObjectError("what looks like CSV")
	}
	var value json.RawMessage
	if err := json.NewDecoder(bytes.NewReader(start)).Decode(&value); err != nil && err != io.ErrUnexpectedEOF {
		return NotObjectError("other text")
	}
	return NotObjectError(kindOf(start))
}

// checkUTF8 returns an error if object, which begins on the given line, is not valid UTF-8. Package json would silently
// replace the invalid bytes.
func checkUTF8(object []byte, line int) error {
	for content := range bytes.Lines(object) {
		if !utf8.Valid(content) {
			return fmt.Errorf("line %d: invalid UTF-8; save the file as UTF-8", line)
		}
		line++
	}
	return nil
}

// skipToValue skips white space and the punctuation of arrays of records. It returns the first byte of the next value,
// and leaves it unread.
func (p *Parser) skipToValue() (byte, error) {
	for {
		c, err := p.in.ReadByte()
		switch {
		case err == io.EOF && p.state != outsideArray:
			return 0, withLineNumber(p.line, io.ErrUnexpectedEOF)
		case err != nil:
			return 0, err
		case c == '\n':
			p.line++
		case c == ' ', c == '\t', c == '\r':
		case c == '[' && p.state == outsideArray:
			p.state = afterBracket
		case c == ']' && (p.state == afterBracket || p.state == afterElement):
			p.state = outsideArray
		case c == ',' && p.state == afterElement:
			p.state = afterComma
		case p.state == afterElement:
			return 0, fmt.Errorf("line %d: invalid character %q after array element", p.line, c)
		case p.state == outsideArray:
			return c, p.in.UnreadByte()
		default:
			p.state = afterElement
			return c, p.in.UnreadByte()
		}
	}
}

var errTooLong = errors.New("dump: internal signal: the object is too long")

// chunkLen is the size of the pieces of a long object. One growing slice would take more than twice the memory.
const chunkLen = 1 << 20

// readObject reads up to the brace that closes the next object, without validating it. After an error it returns the
// bytes read so far, unless that is errTooLong. The result is valid until the next call.
func (p *Parser) readObject() (object []byte, err error) {
	p.object = p.object[:0]
	var chunks [][]byte
	var s objectScanner
	for length := 0; !s.ended; {
		if _, err = p.in.Peek(1); err != nil {
			break
		}
		buffered, _ := p.in.Peek(p.in.Buffered())
		piece := buffered[:s.scan(buffered)]
		length += len(piece)
		if p.MaxObject > 0 && length > p.MaxObject {
			return nil, errTooLong
		}
		if len(p.object)+len(piece) > chunkLen {
			chunks = append(chunks, p.object)
			p.object = make([]byte, 0, chunkLen)
		}
		p.object = append(p.object, piece...)
		p.line += bytes.Count(piece, []byte("\n"))
		_, _ = p.in.Discard(len(piece))
	}
	if chunks == nil {
		return p.object, err
	}
	return bytes.Join(append(chunks, p.object), nil), err
}

// An objectScanner finds the end of an object.
type objectScanner struct {
	depth             int
	inString, escaped bool
	afterValue        bool // only white space has followed the last value
	ended             bool
}

// scan returns the number of bytes at the start of b that belong to the object. So that a missing quote or brace does
// not make it read the rest of the input, it also ends at a line break in a string, and at an object that directly
// follows a value. Neither is valid.
func (s *objectScanner) scan(b []byte) int {
	for i, c := range b {
		switch {
		case s.inString && c == '\n':
			s.ended = true
		case s.escaped:
			s.escaped = false
		case s.inString:
			s.inString = c != '"'
			s.escaped = c == '\\'
		case c == '{':
			s.depth++
			s.ended = s.afterValue
		case c == '}':
			s.depth--
			s.ended = s.depth == 0
			s.afterValue = true
		case c > ' ':
			s.inString = c == '"'
			s.afterValue = c != ':' && c != ',' && c != '['
		}
		if s.ended {
			return i + 1
		}
	}
	return len(b)
}

// explain returns the first problem of an invalid or incomplete object that begins on the given line. The parameter
// readErr is the error of readObject.
func (p *Parser) explain(object []byte, line int, readErr error) error {
	// The first invalid byte ends the shortest prefix that cannot be completed.
	invalid := sort.Search(len(object), func(i int) bool { return checkPrefix(object[:i+1]) != nil })
	switch {
	case invalid < len(object):
		line += bytes.Count(object[:invalid], []byte("\n"))
		return withLineNumber(line, checkPrefix(object))
	case readErr != nil && readErr != io.EOF:
		return readErr
	}
	return withLineNumber(p.line, io.ErrUnexpectedEOF)
}

// checkPrefix returns an error unless b is a JSON value or the start of one.
func checkPrefix(b []byte) error {
	err := json.NewDecoder(bytes.NewReader(b)).Decode(new(json.RawMessage))
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// withLineNumber adds the line number to a JSON syntax error or an unexpected end of input. It returns other errors
// unchanged.
func withLineNumber(line int, err error) error {
	if err == io.ErrUnexpectedEOF || errors.As(err, new(*json.SyntaxError)) {
		return fmt.Errorf("line %d: %w", line, err)
	}
	return err
}
