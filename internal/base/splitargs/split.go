// Package splitargs splits a line into arguments, with the quoting rules of redis-cli, inline commands and
// redis.conf.
package splitargs

import "slices"

// Words splits line into arguments at white space, like Redis's sdssplitargs. Double quotes support the escapes \n
// \r \t \b \a \\ \" and \xHH; single quotes support \'. It reports false if a quote is not closed, or if a closing
// quote is not followed by a space or the end of the line.
func Words(line string) (list []string, ok bool) {
	split, _, ok := Append(nil, nil, []byte(line))
	for _, w := range split {
		list = append(list, string(w))
	}
	return list, ok
}

// Append is like Words, but appends the arguments to list and stores their bytes in buf. It returns both extended
// slices.
func Append(list [][]byte, buf, line []byte) (_ [][]byte, _ []byte, ok bool) {
	buf = slices.Grow(buf, len(line)) // unquoting never makes an argument longer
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

// readWord appends the first argument of line to dst, unquoted, and returns the rest of the line.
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

// readQuoted appends the text up to the closing quote to dst. The argument must end after that quote.
func readQuoted(dst, line []byte, quote byte) (_, rest []byte, ok bool) {
	for len(line) > 0 {
		c := line[0]
		escapes := line[0] == '\\' && len(line) > 1
		line = line[1:]
		switch {
		case c == quote:
			return dst, line, len(line) == 0 || isSpace(line[0])
		case escapes && quote == '"':
			c, line = readEscape(line)
		case escapes && line[0] == '\'':
			c = '\''
			line = line[1:]
		}
		dst = append(dst, c)
	}
	return dst, nil, false
}

// readEscape decodes the escape sequence at the start of line, which follows a backslash.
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

func isSpace(c byte) bool { return c == ' ' || ('\t' <= c && c <= '\r') }

func isHex(c byte) bool {
	return ('0' <= c && c <= '9') || ('a' <= c && c <= 'f') || ('A' <= c && c <= 'F')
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
