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

// Text is a text in UTF-8. Of a file in another encoding than those that StripBOM knows
// nothing says which one it is: reading fails then with an *EncodingError.
func (i *Input) Text() io.Reader { return transform.NewReader(i.StripBOM(), &utf8Checker{line: 1}) }

// StripBOM is a text without a byte-order mark, in UTF-8 if it was in UTF-16.
func (i *Input) StripBOM() io.Reader {
	decoder := unicode.BOMOverride(transform.Nop)
	if head, _ := i.Peek(2); len(head) == 2 && (head[0] == 0) != (head[1] == 0) { // UTF-16 without a mark
		order := unicode.LittleEndian
		if head[0] == 0 {
			order = unicode.BigEndian
		}
		decoder = unicode.UTF16(order, unicode.IgnoreBOM).NewDecoder()
	}
	return transform.NewReader(i, decoder)
}

// EncodingError is of a text that is not UTF-8.
type EncodingError struct {
	Line int
	Word []byte // that has the bytes which are not
}

// Error says what the word would be in encodings that are often met, for a reader who
// knows which of them is right.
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

// utf8Checker passes on UTF-8 and counts its lines.
type utf8Checker struct{ line int }

// Reset begins anew.
func (c *utf8Checker) Reset() { c.line = 1 }

// Transform passes on what is UTF-8.
func (c *utf8Checker) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = encoding.UTF8Validator.Transform(dst, src, atEOF)
	c.line += bytes.Count(src[:nSrc], []byte("\n"))
	if err == encoding.ErrInvalidUTF8 {
		err = &EncodingError{c.line, wordAt(src, nSrc)}
	}
	return nDst, nSrc, err
}

// wordAt is what stands around a byte, up to a space, a quote or the like: these are no part
// of a letter in any encoding.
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
