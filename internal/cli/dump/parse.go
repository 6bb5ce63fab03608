package dump

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// parser reads the objects of a text: one on a line, as they are written, or with other
// space between, or in an array.
type parser struct {
	text    *lineCounter
	json    *json.Decoder
	inArray bool
}

func newParser(text io.Reader) *parser {
	n := &lineCounter{Reader: text, line: 1}
	return &parser{text: n, json: json.NewDecoder(n)}
}

// next is the next object, with the number of the line in which it begins; io.EOF is
// behind the last one.
func (p *parser) next() (l record, at int, err error) {
	for p.atBracket() {
		if _, err := p.json.Token(); err != nil {
			return l, 0, p.withLineNumber(err)
		}
		p.inArray = !p.inArray
	}
	var object json.RawMessage
	if err := p.json.Decode(&object); err != nil {
		return l, 0, p.withLineNumber(err)
	}
	at = p.text.at(p.json.InputOffset() - int64(len(object)))
	if object[0] != '{' {
		return l, at, fmt.Errorf("an object is expected, and not %s", kindOf(object))
	}
	if err = checkUnambiguous(object); err == nil {
		err = unmarshal(object, &l)
	}
	return l, at, err
}

// atBracket reports whether an array of objects begins or has to end.
func (p *parser) atBracket() bool {
	if more := p.json.More(); p.inArray {
		return !more
	}
	rest, next := p.json.Buffered(), []byte{' '}
	for n := 1; n > 0 && next[0] <= ' '; {
		n, _ = rest.Read(next)
	}
	return next[0] == '['
}

// withLineNumber says in which line a text is no JSON, or not even a text.
func (p *parser) withLineNumber(err error) error {
	var syntax *json.SyntaxError
	switch {
	case err == io.ErrUnexpectedEOF || err == io.EOF && p.inArray:
		return fmt.Errorf("line %d: %w", p.text.at(p.text.read), io.ErrUnexpectedEOF)
	case !errors.As(err, &syntax):
		return err
	}
	offset := p.json.InputOffset() // that of the error leaves out what was read as tokens
	if again := json.NewDecoder(p.json.Buffered()).Decode(new(json.RawMessage)); errors.As(again, &syntax) {
		offset += syntax.Offset - 1
	}
	return fmt.Errorf("line %d: %w", p.text.at(offset), err)
}

// lineCounter is a text whose lines are counted.
type lineCounter struct {
	io.Reader
	read int64   // bytes
	ends []int64 // of the lines that were read and not yet asked for
	line int     // before them
}

// Read reads on.
func (n *lineCounter) Read(b []byte) (int, error) {
	got, err := n.Reader.Read(b)
	for i := 0; ; i++ {
		end := bytes.IndexByte(b[i:got], '\n')
		if end < 0 {
			break
		}
		i += end
		n.ends = append(n.ends, n.read+int64(i))
	}
	n.read += int64(got)
	return got, err
}

// at is the number of the line that has a byte, which is not before the one that was asked
// for last.
func (n *lineCounter) at(offset int64) int {
	passed := 0
	for passed < len(n.ends) && n.ends[passed] < offset {
		passed++
	}
	n.ends, n.line = n.ends[passed:], n.line+passed
	return n.line
}
