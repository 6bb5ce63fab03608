package console

import (
	"bytes"
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"
)

// isControl reports whether a terminal may act on r instead of showing it: the C0 and C1 controls other than
// newline and tab, DEL, the bidirectional controls, and the line and paragraph separators.
func isControl(r rune) bool {
	if r < 0xa0 {
		return unicode.IsControl(r) && r != '\n' && r != '\t'
	}
	return r == '\u2028' || r == '\u2029' || unicode.Is(unicode.Bidi_Control, r)
}

// escape replaces control characters with escapes like \u001b, and invalid UTF-8 with ones like \xff. Valid JSON
// stays valid and keeps its meaning, unless it has a carriage return between tokens.
func escape(b []byte) []byte {
	// Most output is printable ASCII, which needs no decoding.
	rest := b
	for len(rest) > 0 && ' ' <= rest[0] && rest[0] <= '~' {
		rest = rest[1:]
	}
	if utf8.Valid(rest) && !bytes.ContainsFunc(rest, isControl) {
		return b
	}
	out := make([]byte, 0, len(b)+16)
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		switch {
		case r == utf8.RuneError && size == 1:
			out = fmt.Appendf(out, `\x%02x`, b[0])
		case isControl(r):
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = append(out, b[:size]...)
		}
		b = b[size:]
	}
	return out
}

// Escaping returns a writer that escapes control characters and writes the result to w.
// Each call of Write must pass whole UTF-8 sequences.
func Escaping(w io.Writer) io.Writer { return escaper{w} }

type escaper struct{ w io.Writer }

// Write implements io.Writer.
func (e escaper) Write(b []byte) (int, error) {
	if _, err := e.w.Write(escape(b)); err != nil {
		return 0, err
	}
	return len(b), nil
}
