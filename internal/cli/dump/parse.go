package dump

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

// A Parser reads JSON records, which may be separated by any white space or be the elements of an array.
type Parser struct {
	// MaxObject is the length of the longest object. The default is no limit.
	MaxObject int

	in      io.Reader
	decoder *jsontext.Decoder
	line    int // the number of the line at the decoder's InputOffset
}

// NewParser returns a parser that reads text.
func NewParser(text io.Reader) *Parser {
	p := &Parser{in: bufio.NewReaderSize(text, 64<<10), line: 1}
	p.decoder = jsontext.NewDecoder((*limitedInput)(p), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	return p
}

// A limitedInput is the input of a parser's decoder, which buffers a whole object.
type limitedInput Parser

var errTooLong = errors.New("dump: internal signal: the object is too long")

func (in *limitedInput) Read(b []byte) (int, error) {
	if in.MaxObject > 0 {
		b = b[:min(len(b), in.MaxObject-len(in.decoder.UnreadBuffer()))]
	}
	if len(b) == 0 {
		return 0, errTooLong
	}
	return in.in.Read(b)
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
// on which that begins. It returns io.EOF after the last object.
func (p *Parser) NextObject() (object []byte, at int, err error) {
	d := p.decoder
	for {
		kind := d.PeekKind()
		unread := d.UnreadBuffer()
		at = p.line + countLines(unread[:len(unread)-len(p.start())])
		isBracket := kind == ']' || (kind == '[' && d.StackDepth() == 0)
		if !isBracket {
			break
		}
		if _, err := d.ReadToken(); err != nil {
			return nil, 0, p.explain(err)
		}
		p.line = at
	}

	// The decoder would read all of another value, however long it is.
	if start := p.start(); len(start) > 0 && start[0] != '{' && start[0] != ']' {
		return nil, at, p.describeLine()
	}
	object, err = d.ReadValue()
	switch {
	case errors.Is(err, errTooLong):
		return nil, at, fmt.Errorf("line %d: the object is longer than %d MiB", at, p.MaxObject>>20)
	case err != nil && bytes.HasPrefix(p.start(), []byte("{\x00")):
		return nil, at, p.describeLine()
	case err != nil:
		return nil, at, p.explain(err)
	}
	p.line = at + countLines(object)
	return object, at, checkUTF8(object, at)
}

func countLines(b []byte) int { return bytes.Count(b, []byte("\n")) }

// start returns as much of the next value as the decoder has buffered.
func (p *Parser) start() []byte { return bytes.TrimLeft(p.decoder.UnreadBuffer(), " \t\r\n,") }

// explain adds the number of the line to a syntax error of the decoder, and removes the names that it quotes.
func (p *Parser) explain(err error) error {
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok {
		return err
	}
	unread := p.decoder.UnreadBuffer()
	if syntax.Err != io.ErrUnexpectedEOF {
		unread = unread[:syntax.ByteOffset-p.decoder.InputOffset()]
	}
	return fmt.Errorf("line %d: %w", p.line+countLines(unread), syntax.Err)
}

// describeLine returns the error for the rest of a line that should be an object. It reads only its start.
func (p *Parser) describeLine() error {
	start, err := io.ReadAll(io.LimitReader(io.MultiReader(bytes.NewReader(p.start()), p.in), 4<<10))
	if err != nil {
		return err
	}
	start, _, _ = bytes.Cut(start, []byte("\n"))
	hasFields := bytes.ContainsAny(start, ",;\t") && !bytes.Contains(start, []byte("{"))
	switch {
	case bytes.IndexByte(start, 0) >= 0:
		return NotObjectError("binary data, or UTF-16 without a byte order mark")
	case hasFields && p.decoder.StackDepth() == 0:
		return NotObjectError("what looks like CSV")
	}
	if err := jsontext.NewDecoder(bytes.NewReader(start)).SkipValue(); err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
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
