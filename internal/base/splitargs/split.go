// Package splitargs takes a line apart into words, as redis-cli, inline commands and Redis's own
// files have them.
package splitargs

import "slices"

// Words takes a line apart: spaces between words, "double quotes" with \n \r \t \b \a \\ \"
// and \xHH, 'single quotes' with \'. It reports false for quotes that do not close, or that
// something follows. (Redis: sdssplitargs)
func Words(line string) (list []string, ok bool) {
	split, _, ok := Append(nil, nil, []byte(line))
	for _, w := range split {
		list = append(list, string(w))
	}
	return list, ok
}

// Append is Words that appends the words to a list, and their bytes to room.
func Append(list [][]byte, buf, line []byte) (_ [][]byte, _ []byte, ok bool) {
	buf = slices.Grow(buf, len(line)) // no word is longer than what it was written as
	for {
		for len(line) > 0 && isSpace(line[0]) {
			line = line[1:]
		}
		if len(line) == 0 {
			return list, buf, true
		}
		at := len(buf)
		if buf, line, ok = readWord(buf, line); !ok {
			return list, buf, false
		}
		list = append(list, buf[at:len(buf):len(buf)])
	}
}

// readWord reads one word with its quoted parts.
func readWord(dst, line []byte) (_, rest []byte, ok bool) {
	for len(line) > 0 && !isSpace(line[0]) {
		c := line[0]
		line = line[1:]
		if c != '"' && c != '\'' {
			dst = append(dst, c)
			continue
		}
		if dst, line, ok = readQuoted(dst, line, c); !ok {
			return dst, nil, false
		}
	}
	return dst, line, true
}

// readQuoted reads up to the closing quote, behind which the word has to end.
func readQuoted(dst, line []byte, quote byte) (_, rest []byte, ok bool) {
	for len(line) > 0 {
		c, escapes := line[0], line[0] == '\\' && len(line) > 1
		line = line[1:]
		switch {
		case c == quote:
			return dst, line, len(line) == 0 || isSpace(line[0])
		case escapes && quote == '"':
			c, line = readEscape(line)
		case escapes && line[0] == '\'':
			c, line = '\'', line[1:]
		}
		dst = append(dst, c)
	}
	return dst, nil, false
}

// readEscape reads what stands behind a backslash.
func readEscape(line []byte) (c byte, rest []byte) {
	if line[0] == 'x' && len(line) > 2 && isHex(line[1]) && isHex(line[2]) {
		return hex(line[1])<<4 | hex(line[2]), line[3:]
	}
	c = line[0]
	switch c {
	case 'n':
		c = '\n'
	case 'r':
		c = '\r'
	case 't':
		c = '\t'
	case 'b':
		c = '\b'
	case 'a':
		c = '\a'
	}
	return c, line[1:]
}

func isSpace(c byte) bool { return c == ' ' || '\t' <= c && c <= '\r' }

func isHex(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'f' || 'A' <= c && c <= 'F'
}

func hex(c byte) byte {
	switch {
	case c <= '9':
		return c - '0'
	case c <= 'F':
		return c - 'A' + 10
	}
	return c - 'a' + 10
}
