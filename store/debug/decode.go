package debug

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"io"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// maxDepth is the number of nested arrays and maps that are shown.
const maxDepth = 16

// decoded is a value in readable form.
type decoded struct {
	Text   text
	Format string // "JSON", "msgpack", "time" or "binary"; "" for plain text
}

// decode guesses the format of a value and makes it readable. If raw is set, it returns only text or a hex dump.
func decode(c clipped, raw bool) decoded {
	b := c.whole()
	format := ""
	omitted := c.size - len(b)
	p := printer{limit: 4*len(c.head) + 256}
	isText := utf8.Valid(b) && bytes.IndexByte(b, 0) < 0
	switch {
	case !raw && isText && isJSON(b, omitted > 0):
		omitted += p.json(b, 0)
		b = p.out
		format = "JSON"
	case isText:
	case !raw && isMsgpack(c.head, c.omitted() > 0):
		omitted = c.omitted() + p.msgpack(c.head)
		b = p.out
		format = "msgpack"
	case !raw && c.omitted() == 0 && binaryTime(c.head) != "":
		b = []byte(binaryTime(c.head))
		format = "time"
	default:
		b = []byte(strings.TrimSuffix(hex.Dump(c.head), "\n"))
		format = "binary"
		omitted = c.omitted()
	}
	return decoded{text{spans(b, true), int64(omitted)}, format}
}

// binaryTime returns the text of the time that b holds in the format of time.Time.MarshalBinary, as handles store it.
// It returns "" if b is not a plausible time.
func binaryTime(b []byte) string {
	var t time.Time
	if t.UnmarshalBinary(b) != nil || t.Year() < 1 || t.Year() > 9999 {
		return ""
	}
	return t.Format(time.RFC3339Nano)
}

// A printer writes indented text. Its callers stop when it is full, because indentation multiplies the size.
type printer struct {
	out   []byte
	limit int
}

func (p *printer) full() bool { return len(p.out) >= p.limit }

func (p *printer) write(s string) { p.out = append(p.out, s...) }

func (p *printer) newline(depth int) {
	p.write("\n")
	for range depth {
		p.write("  ")
	}
}

// isJSON reports whether b is a JSON object or array, or the start of one if partial is set.
func isJSON(b []byte, partial bool) bool {
	b = bytes.TrimLeft(b, " \t\r\n")
	if len(b) == 0 || (b[0] != '{' && b[0] != '[') {
		return false
	}
	if !partial {
		return json.Valid(b)
	}
	return json.NewDecoder(bytes.NewReader(b)).Decode(new(json.RawMessage)) == io.ErrUnexpectedEOF
}

// json indents b, for which isJSON has reported true, and returns the number of bytes that did not fit. Unlike
// json.Indent, it limits the depth and the size of the result. depth is the number of containers around b.
func (p *printer) json(b []byte, depth int) (left int) {
	opened := false
	for len(b) > 0 && !p.full() {
		token := b[:jsonTokenLen(b)]
		b = b[len(token):]
		c := token[0]
		if c == ' ' || c == '\t' || c == '\r' || c == '\n' {
			continue
		}
		closes := c == '}' || c == ']'
		if closes {
			depth--
		}
		if depth <= maxDepth {
			switch {
			case closes && depth == maxDepth && !opened:
				p.write("…")
			case closes != opened: // the first or the last line of a container that is not empty
				p.newline(depth)
			}
			p.out = append(p.out, token...)
			switch c {
			case ',':
				p.newline(depth)
			case ':':
				p.write(" ")
			case '"':
				p.base64(token, depth)
			}
		}
		opened = c == '{' || c == '['
		if opened {
			depth++
		}
	}
	return len(b)
}

// jsonTokenLen returns the length of the string that b starts with, or 1 if b starts with anything else.
func jsonTokenLen(b []byte) int {
	if b[0] != '"' {
		return 1
	}
	for i := 1; i < len(b); i++ {
		switch b[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(b)
}

// formatFloat returns the shortest text for a number of the given size in bits, without an exponent if it is moderate.
func formatFloat(f float64, bits int) string {
	if abs := math.Abs(f); abs >= 1e-6 && abs < 1e21 {
		return strconv.FormatFloat(f, 'f', -1, bits)
	}
	return strconv.FormatFloat(f, 'g', -1, bits)
}
