package file

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text returns a reader of the input as UTF-8 text. The reader removes a byte-order mark and converts UTF-16. Other
// encodings cannot be detected, so invalid UTF-8 makes Read fail with an *EncodingError.
func (i *Input) Text() io.Reader { return transform.NewReader(i.StripBOM(), &utf8Checker{line: 1}) }

// StripBOM returns a reader that removes a byte-order mark from the input and converts UTF-16 to UTF-8.
func (i *Input) StripBOM() io.Reader {
	decoder := unicode.BOMOverride(transform.Nop)
	if head, _ := i.Peek(2); len(head) == 2 && (head[0] == 0) != (head[1] == 0) { // UTF-16 without a byte-order mark
		order := unicode.LittleEndian
		if head[0] == 0 {
			order = unicode.BigEndian
		}
		decoder = unicode.UTF16(order, unicode.IgnoreBOM).NewDecoder()
	}
	return transform.NewReader(i, decoder)
}

// EncodingError reports text that is not valid UTF-8.
type EncodingError struct {
	Line int
	Word []byte // the word that contains the invalid bytes
}

// Error reports the line and the word that is not valid UTF-8. It shows how that word reads in some common
// encodings, so that the user can recognize the file's encoding.
func (e *EncodingError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "line %d: %q is not UTF-8", e.Line, e.Word)
	before := ", but would be"
	for _, other := range []struct {
		name string
		encoding.Encoding
	}{{"Latin-1 (windows-1252)", charmap.Windows1252}, {"windows-1251", charmap.Windows1251}, {"GBK", simplifiedchinese.GBK}} {
		word, err := other.NewDecoder().Bytes(e.Word)
		if err == nil && !bytes.ContainsRune(word, encoding.ASCIISub) && !bytes.ContainsRune(word, '\uFFFD') {
			fmt.Fprintf(&b, "%s %q in %s", before, word, other.name)
			before = ","
		}
	}
	b.WriteString("; save the file as UTF-8")
	return b.String()
}

// utf8Checker is a transform.Transformer that validates UTF-8 and counts lines.
type utf8Checker struct{ line int }

// Reset implements transform.Transformer.
func (c *utf8Checker) Reset() { c.line = 1 }

// Transform copies valid UTF-8 from src to dst, and returns an *EncodingError at the first invalid byte.
func (c *utf8Checker) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = encoding.UTF8Validator.Transform(dst, src, atEOF)
	c.line += bytes.Count(src[:nSrc], []byte("\n"))
	if err == encoding.ErrInvalidUTF8 {
		err = &EncodingError{c.line, wordAt(src, nSrc)}
	}
	return nDst, nSrc, err
}

// wordAt returns the word around text[at], up to 20 bytes in each direction. A word ends at a space, a quote or
// another byte below 0x40, which is not part of a letter in any encoding.
func wordAt(text []byte, at int) []byte {
	const maxContext, letters = 20, 0x40
	from, to := at, at
	for from > max(at-maxContext, 0) && text[from-1] >= letters {
		from--
	}
	for to < min(at+maxContext, len(text)) && text[to] >= letters {
		to++
	}
	return bytes.Clone(text[from:to])
}
