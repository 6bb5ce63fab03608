package lua

import (
	"fmt"
	"strings"
)

// A token is a token type: a single character's byte value, or one of the constants below.
type token int

const (
	tokAnd token = 257 + iota
	tokBreak
	tokDo
	tokElse
	tokElseif
	tokEnd
	tokFalse
	tokFor
	tokFunction
	tokIf
	tokIn
	tokLocal
	tokNil
	tokNot
	tokOr
	tokRepeat
	tokReturn
	tokThen
	tokTrue
	tokUntil
	tokWhile
	tokConcat
	tokDots
	tokEq
	tokGe
	tokLe
	tokNe
	tokNumber
	tokName
	tokString
	tokEOF
)

var tokenTexts = [...]string{"and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in", "local", "nil",
	"not", "or", "repeat", "return", "then", "true", "until", "while", "..", "...", "==", ">=", "<=", "~=", "<number>", "<name>",
	"<string>", "<eof>"}

var keywords = func() map[string]token {
	words := map[string]token{}
	for i, w := range tokenTexts[:tokWhile-tokAnd+1] {
		words[w] = tokAnd + token(i)
	}
	return words
}()

func (t token) String() string {
	switch {
	case t >= tokAnd:
		return tokenTexts[t-tokAnd]
	case t < ' ' || t == 127:
		return fmt.Sprintf("char(%d)", int(t))
	}
	return string([]byte{byte(t)})
}

// A lexeme is a token with its text and value.
type lexeme struct {
	tok token
	raw string // the source text
	str string // the value of a name or string
	num float64
}

// A lexer splits source code into tokens.
type lexer struct {
	*compiler
	src  string
	at   int
	line int
}

// A syntaxError is the panic value with which the lexer and parser report an error.
type syntaxError struct{ text string }

func (l *lexer) fail(text, near string) {
	if near != "" {
		text += " near '" + l.cString(clip(near)) + "'"
	}
	panic(syntaxError{fmt.Sprintf("%s:%d: %s", l.chunk.name, l.line, text)})
}

// peek returns the byte n positions ahead, or 0 past the end of the source.
func (l *lexer) peek(n int) byte {
	if l.at+n < len(l.src) {
		return l.src[l.at+n]
	}
	return 0
}

func (l *lexer) skipWhile(f func(byte) bool) { l.at += l.span(l.src[l.at:], f) }

// count records that the lexer has read n more tokens, or done equivalent work. It raises an error if the source
// exceeds maxTokens. It also counts the tokens toward the next cancellation check and the memory limit.
func (l *lexer) count(n int) {
	l.tokens += n
	if l.tokens > maxTokens {
		l.fail(fmt.Sprintf("chunk has more than %d tokens", maxTokens), "")
	}
	l.spend(10 * n)
	l.allocate(n * tokenSize)
}

func (l *lexer) next() lexeme {
	l.skip()
	if l.at >= len(l.src) {
		return lexeme{tok: tokEOF, raw: "<eof>"}
	}
	l.count(1)
	start := l.at
	c := l.src[l.at]
	switch {
	case isLetter(c):
		l.skipWhile(isNameByte)
		word := l.src[start:l.at]
		if k, ok := keywords[word[:min(len(word), 16)]]; ok {
			return lexeme{tok: k, raw: word}
		}
		return lexeme{tok: tokName, raw: word, str: word}
	case isDigit(c), c == '.' && isDigit(l.peek(1)):
		return l.number()
	case c == '"' || c == '\'':
		return l.quoted(c)
	case c == '[' && l.level() >= 0:
		s := l.longString("unfinished long string")
		return lexeme{tok: tokString, raw: l.src[start:l.at], str: s}
	}
	t := l.operator(c)
	return lexeme{tok: t, raw: t.String()}
}

// operator scans an operator or punctuation token that starts with c.
func (l *lexer) operator(c byte) token {
	l.at++
	if i := strings.IndexByte("=<>~", c); i >= 0 && l.peek(0) == '=' {
		l.at++
		return [...]token{tokEq, tokLe, tokGe, tokNe}[i]
	}
	if c != '.' || l.peek(0) != '.' {
		return token(c)
	}
	l.at++
	if l.peek(0) == '.' {
		l.at++
		return tokDots
	}
	return tokConcat
}

// skip skips whitespace and comments.
func (l *lexer) skip() {
	for l.at < len(l.src) {
		l.spend(1)
		switch c := l.src[l.at]; {
		case c == '\n' || c == '\r':
			l.newline()
		case isSpace(c):
			l.at++
		case c == '-' && l.peek(1) == '-':
			l.at += 2
			if l.peek(0) == '[' && l.level() >= 0 {
				l.longString("unfinished long comment")
				continue
			}
			l.skipWhile(func(c byte) bool { return !isNewline(c) })
		default:
			return
		}
	}
}

// newline skips one line ending (\n, \r, \r\n or \n\r) and increments the line number.
func (l *lexer) newline() {
	c := l.src[l.at]
	l.at++
	if n := l.peek(0); l.at < len(l.src) && (n == '\n' || n == '\r') && n != c {
		l.at++
	}
	l.line++
}

// level returns the number of equal signs in the opening long bracket at the current position, such as 2 for
// "[==[", or -1 if there is no long bracket.
func (l *lexer) level() int {
	n := 1 + l.span(l.src[l.at+1:], isEquals)
	switch {
	case l.peek(n) == '[':
		return n - 1
	case n > 1:
		l.fail("invalid long string delimiter", l.src[l.at:l.at+n])
	}
	return -1
}

// longString scans a long string or comment, such as [[text]], and returns its content. The parameter unfinished is
// the error message for a missing closing bracket.
func (l *lexer) longString(unfinished string) string {
	level := l.level()
	l.at += level + 2
	if isNewline(l.peek(0)) {
		l.newline()
	}
	from := l.at
	for {
		l.skipWhile(func(c byte) bool { return c != ']' && !isNewline(c) })
		switch {
		case l.at >= len(l.src):
			l.fail(unfinished, "<eof>")
		case l.src[l.at] != ']':
			l.newline()
		case l.span(l.src[l.at+1:], isEquals) == level && l.peek(level+1) == ']':
			s := l.src[from:l.at]
			l.at += level + 2
			return l.normalizeNewlines(s)
		default:
			l.at++
		}
		l.spend(1)
	}
}

// normalizeNewlines returns s with every form of a line ending replaced by "\n".
func (l *lexer) normalizeNewlines(s string) string {
	if l.indexByte(s, '\r') < 0 {
		return s
	}
	l.allocate(len(s))
	b := make([]byte, 0, len(s))
	in := lexer{src: s}
	for in.at < len(s) {
		if isNewline(s[in.at]) {
			in.newline()
			b = append(b, '\n')
		} else {
			b = append(b, s[in.at])
			in.at++
		}
		l.spend(1)
	}
	return stringOf(b)
}

func (l *lexer) number() lexeme {
	start := l.at
	l.skipWhile(func(c byte) bool { return isDigit(c) || c == '.' })
	if c := l.peek(0); c|0x20 == 'e' {
		l.at++
		if c := l.peek(0); c == '+' || c == '-' {
			l.at++
		}
	}
	l.skipWhile(isNameByte)
	raw := l.src[start:l.at]
	f, ok := l.parseNumber(raw)
	if !ok {
		l.fail("malformed number", raw)
	}
	return lexeme{tok: tokNumber, raw: raw, num: f}
}

// quoted scans a string literal delimited by quote.
func (l *lexer) quoted(quote byte) lexeme {
	start := l.at
	plain := func(c byte) bool { return c != quote && c != '\\' && !isNewline(c) }
	l.at++
	l.skipWhile(plain)
	if l.peek(0) == quote {
		l.at++
		return lexeme{tok: tokString, raw: l.src[start:l.at], str: l.src[start+1 : l.at-1]}
	}
	escaped := false
	size := l.at - start + 1 + l.span(l.src[l.at:], func(c byte) bool {
		inside := escaped || c != quote
		escaped = !escaped && c == '\\'
		return inside
	})
	l.allocate(size)
	b := make([]byte, 0, size)
	from := start
	for {
		l.spend(1)
		l.skipWhile(plain)
		b = l.appendString(b, l.src[from:l.at])
		switch {
		case l.at >= len(l.src):
			l.fail("unfinished string", "<eof>")
		case l.src[l.at] == '\\':
			b = l.escape(b)
		case l.src[l.at] == quote:
			l.at++
			b = append(b, quote)
			return lexeme{tok: tokString, raw: stringOf(b), str: stringOf(b[1 : len(b)-1])}
		default:
			l.fail("unfinished string", stringOf(b))
		}
		from = l.at
	}
}

// escape scans the escape sequence at the current backslash and appends its value to b.
func (l *lexer) escape(b []byte) []byte {
	l.at++
	if l.at >= len(l.src) {
		return b
	}
	c := l.src[l.at]
	if i := strings.IndexByte("abfnrtv", c); i >= 0 {
		l.at++
		return append(b, "\a\b\f\n\r\t\v"[i])
	}
	switch {
	case c == '\n' || c == '\r':
		l.newline()
		return append(b, '\n')
	case !isDigit(c):
		l.at++
		return append(b, c)
	}
	n := 0
	for i := 0; i < 3 && isDigit(l.peek(0)); i++ {
		n = n*10 + int(l.src[l.at]-'0')
		l.at++
	}
	if n > 255 {
		l.fail("escape sequence too large", stringOf(b))
	}
	return append(b, byte(n))
}

func isLetter(c byte) bool { return ('a' <= c|0x20 && c|0x20 <= 'z') || c == '_' }
func isDigit(c byte) bool  { return '0' <= c && c <= '9' }

func isNameByte(c byte) bool { return isLetter(c) || isDigit(c) }
func isNewline(c byte) bool  { return c == '\n' || c == '\r' }
func isEquals(c byte) bool   { return c == '=' }
