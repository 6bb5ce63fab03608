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
// It finds the boundaries of the records itself. The errors of a json.Decoder, their offsets and the input that the
// decoder has consumed by then differ between versions of Go.
type Parser struct {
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
	if err != nil && !errors.As(err, new(notObjectError)) {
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

// A notObjectError names the type of a value that should be an object.
type notObjectError string

func (e notObjectError) Error() string { return "expected a JSON object, got " + string(e) }

// NextObject returns the next JSON object, which is valid until the next call. It also returns the number of the line
// on which that begins, or 0 after an error between objects. It returns io.EOF after the last object.
func (p *Parser) NextObject() (object []byte, at int, err error) {
	first, err := p.skipToValue()
	if err != nil {
		return nil, 0, err
	}
	at = p.line
	if first != '{' {
		var value json.RawMessage
		if err := json.NewDecoder(p.in).Decode(&value); err != nil {
			return nil, at, withLineNumber(at, err)
		}
		return nil, at, notObjectError(kindOf(value))
	}

	object, readErr := p.readObject()
	if readErr != nil || !json.Valid(object) {
		return nil, at, p.explain(object, at, readErr)
	}
	if err := checkUTF8(object, at); err != nil {
		return nil, at, err
	}
	return object, at, nil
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

// readObject reads up to the brace that closes the next object, without validating it. It stops early at a line break
// in a string, which is never valid. After an error it returns the bytes read so far. The result is valid until the
// next call.
func (p *Parser) readObject() ([]byte, error) {
	p.object = p.object[:0]
	depth := 0
	var inString, escaped bool
	for {
		c, err := p.in.ReadByte()
		if err != nil {
			return p.object, err
		}
		p.object = append(p.object, c)
		switch {
		case c == '\n':
			p.line++
			if inString {
				return p.object, nil
			}
		case escaped:
			escaped = false
		case c == '"':
			inString = !inString
		case inString:
			escaped = c == '\\'
		case c == '{':
			depth++
		case c == '}':
			depth--
			if depth == 0 {
				return p.object, nil
			}
		}
	}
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
