package dump

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// parser reads JSON records, which may be separated by any white space or be the elements of an array.
type parser struct {
	text    *lineCounter
	json    *json.Decoder
	inArray bool
}

func newParser(text io.Reader) *parser {
	n := &lineCounter{Reader: text, line: 1}
	return &parser{text: n, json: json.NewDecoder(n)}
}

// next returns the next record and the number of the line on which it begins. It returns io.EOF after the last
// record.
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
		return l, at, fmt.Errorf("expected a JSON object, got %s", kindOf(object))
	}
	if err = checkUnambiguous(object); err == nil {
		err = unmarshal(object, &l)
	}
	return l, at, err
}

// atBracket reports whether the parser must read a bracket next, rather than a record. Outside a JSON array of
// records, that is the case if the next token is "[". Inside one, it is the case if the array has no more elements.
func (p *parser) atBracket() bool {
	more := p.json.More()
	if p.inArray {
		return !more
	}
	rest := p.json.Buffered()
	next := []byte{' '}
	for n := 1; n > 0 && next[0] <= ' '; {
		n, _ = rest.Read(next)
	}
	return next[0] == '['
}

// withLineNumber adds the line number to a JSON syntax error or an unexpected end of input. It returns other errors
// unchanged.
func (p *parser) withLineNumber(err error) error {
	var syntax *json.SyntaxError
	truncated := err == io.ErrUnexpectedEOF || (err == io.EOF && p.inArray)
	if errors.As(err, &syntax) {
		truncated = syntax.Error() == "unexpected end of JSON input" // since Go 1.27
	}
	if truncated {
		return fmt.Errorf("line %d: %w", p.text.at(p.text.read), io.ErrUnexpectedEOF)
	}
	if syntax == nil {
		return err
	}

	// The error's offset depends on the version of Go, and so does whether the decoder has consumed the separator
	// before the record. So the record is parsed again by itself.
	rest, _ := io.ReadAll(p.json.Buffered()) // reading memory cannot fail
	rest = bytes.TrimLeft(rest, " \t\r\n")
	if p.inArray {
		rest = bytes.TrimPrefix(rest, []byte(","))
	}
	offset := p.text.read - int64(len(rest))
	again := json.NewDecoder(bytes.NewReader(rest)).Decode(new(json.RawMessage))
	if errors.As(again, &syntax) {
		offset += syntax.Offset - 1
	}
	return fmt.Errorf("line %d: %w", p.text.at(offset), err)
}

// lineCounter is a reader that maps byte offsets to line numbers.
type lineCounter struct {
	io.Reader
	read int64   // bytes read so far
	ends []int64 // offsets of the newlines that at has not yet passed
	line int     // the number of the line that ends[0] ends
}

// Read implements io.Reader and records the offsets of newlines.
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

// at returns the number of the line that contains offset. Offsets must not decrease from one call to the next.
func (n *lineCounter) at(offset int64) int {
	passed := 0
	for passed < len(n.ends) && n.ends[passed] < offset {
		passed++
	}
	n.ends = n.ends[passed:]
	n.line += passed
	return n.line
}
