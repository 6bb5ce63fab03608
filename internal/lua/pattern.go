package lua

import "strings"

// A matcher matches a Lua pattern, with the same algorithm as C Lua.
type matcher struct {
	in       *Interp
	src, pat string
	depth    int
	level    int // captures in use
	captures [maxCaptures]capture
}

const (
	maxCaptures = 32
	maxPattern  = 50000 // limit on nested pattern items that may backtrack
)

// A capture is a captured substring. Its length n may also be captureOpen or capturePosition.
type capture struct{ at, length int }

const (
	captureOpen     = -1
	capturePosition = -2
)

// matcher returns a matcher for pat, which has no NUL byte.
func (in *Interp) matcher(src, pat string) *matcher {
	return &matcher{in: in, src: src, pat: pat}
}

// begin clears the captures and matches m.pat[p:] at offset s of the subject. It returns the end offset of the
// match, or -1.
func (m *matcher) begin(s, p int) int {
	m.level = 0
	return m.match(s, p)
}

// match matches m.pat[p:] at offset s of the subject and returns the end offset of the match, or -1. It enforces
// the recursion limit.
func (m *matcher) match(s, p int) int {
	m.depth++
	if m.depth > maxPattern {
		m.in.fail("pattern too complex")
	}
	m.in.needStack(m.depth * patternStackBytes)
	e := m.try(s, p)
	m.depth--
	return e
}

func (m *matcher) try(srcPos, patPos int) int {
	for {
		m.in.spend(1)
		if patPos == len(m.pat) {
			return srcPos
		}
		switch m.pat[patPos] {
		case '(':
			if strings.HasPrefix(m.pat[patPos+1:], ")") {
				return m.startCapture(srcPos, patPos+2, capturePosition)
			}
			return m.startCapture(srcPos, patPos+1, captureOpen)
		case ')':
			return m.endCapture(srcPos, patPos+1)
		case '$':
			if patPos+1 == len(m.pat) {
				if srcPos == len(m.src) {
					return srcPos
				}
				return -1
			}
		case '%':
			if end, next, ok := m.special(srcPos, patPos); ok {
				if end < 0 {
					return -1
				}
				srcPos = end
				patPos = next
				continue
			}
		}
		end := m.classEnd(patPos)
		fits := srcPos < len(m.src) && m.singleMatch(m.src[srcPos], patPos, end)
		next := byte(0)
		if end < len(m.pat) {
			next = m.pat[end]
		}
		switch next {
		case '?':
			if fits {
				if e := m.match(srcPos+1, end+1); e >= 0 {
					return e
				}
			}
			patPos = end + 1
		case '*':
			return m.maxExpand(srcPos, patPos, end)
		case '+':
			if !fits {
				return -1
			}
			return m.maxExpand(srcPos+1, patPos, end)
		case '-':
			return m.minExpand(srcPos, patPos, end)
		default:
			if !fits {
				return -1
			}
			srcPos++
			patPos = end
		}
	}
}

// special matches a %b, %f or back-reference item at m.pat[patPos] against the subject at offset srcPos. It returns the
// end offset of the match, or -1, and the offset of the next pattern item. ok is false for any other item.
func (m *matcher) special(srcPos, patPos int) (end, next int, ok bool) {
	if patPos+1 == len(m.pat) {
		return 0, 0, false
	}
	switch c := m.pat[patPos+1]; {
	case c == 'b':
		return m.matchBalance(srcPos, patPos+2), patPos + 4, true
	case c == 'f':
		patPos += 2
		if patPos >= len(m.pat) || m.pat[patPos] != '[' {
			m.in.fail("missing '[' after '%%f' in pattern")
		}
		after := m.classEnd(patPos)
		var before byte
		var here byte
		if srcPos > 0 {
			before = m.src[srcPos-1]
		}
		if srcPos < len(m.src) {
			here = m.src[srcPos]
		}
		if m.inSet(before, patPos, after-1) || !m.inSet(here, patPos, after-1) {
			return -1, 0, true
		}
		return srcPos, after, true
	case isDigit(c):
		i := int(c) - '1'
		if i < 0 || i >= m.level || m.captures[i].length == captureOpen {
			m.in.fail("invalid capture index")
		}
		old := m.captured(i)
		if m.captures[i].length == capturePosition || !m.in.equalStrings(m.src[srcPos:min(srcPos+len(old), len(m.src))], old) {
			return -1, 0, true
		}
		return srcPos + len(old), patPos + 2, true
	}
	return 0, 0, false
}

func (m *matcher) captured(i int) string {
	c := m.captures[i]
	return m.src[c.at : c.at+max(c.length, 0)]
}

func (m *matcher) startCapture(s, p, kind int) int {
	if m.level == maxCaptures {
		m.in.fail("too many captures")
	}
	level := m.level
	m.captures[level] = capture{s, kind}
	m.level++
	e := m.match(s, p)
	if e < 0 {
		m.level = level
	}
	return e
}

func (m *matcher) endCapture(s, p int) int {
	for i := m.level - 1; i >= 0; i-- {
		if c := &m.captures[i]; c.length == captureOpen {
			c.length = s - c.at
			e := m.match(s, p)
			if e < 0 {
				m.captures[i].length = captureOpen
			}
			return e
		}
	}
	m.in.fail("invalid pattern capture")
	return -1
}

// scanned counts the work of a loop over the subject string toward the next cancellation check: one unit for every
// 8 iterations. i is the loop index.
func (m *matcher) scanned(i int) {
	if i%8 == 0 {
		m.in.spend(1)
	}
}

func (m *matcher) matchBalance(s, p int) int {
	if p+1 >= len(m.pat) {
		m.in.fail("unbalanced pattern")
	}
	if s >= len(m.src) || m.src[s] != m.pat[p] {
		return -1
	}
	depth := 1
	for {
		s++
		if s >= len(m.src) {
			return -1
		}
		m.scanned(s)
		switch m.src[s] {
		case m.pat[p+1]:
			depth--
			if depth == 0 {
				return s + 1
			}
		case m.pat[p]:
			depth++
		}
	}
}

func (m *matcher) maxExpand(s, p, end int) int {
	n := 0
	for s+n < len(m.src) && m.singleMatch(m.src[s+n], p, end) {
		m.scanned(n)
		n++
	}
	for ; n >= 0; n-- {
		if e := m.match(s+n, end+1); e >= 0 {
			return e
		}
	}
	return -1
}

func (m *matcher) minExpand(s, p, end int) int {
	for {
		if e := m.match(s, end+1); e >= 0 {
			return e
		}
		if s >= len(m.src) || !m.singleMatch(m.src[s], p, end) {
			return -1
		}
		s++
	}
}

// classEnd returns the pattern offset just after the character class that starts at patPos.
func (m *matcher) classEnd(patPos int) int {
	c := m.pat[patPos]
	patPos++
	switch c {
	case '%':
		if patPos == len(m.pat) {
			m.in.fail("malformed pattern (ends with '%%')")
		}
		return patPos + 1
	case '[':
		if patPos < len(m.pat) && m.pat[patPos] == '^' {
			patPos++
		}
		for first := true; first || (patPos < len(m.pat) && m.pat[patPos] != ']'); first = false {
			m.in.spend(1)
			if patPos >= len(m.pat) {
				break
			}
			patPos++
			if m.pat[patPos-1] == '%' && patPos < len(m.pat) {
				patPos++
			}
		}
		if patPos >= len(m.pat) {
			m.in.fail("malformed pattern (missing ']')")
		}
		return patPos + 1
	}
	return patPos
}

func (m *matcher) singleMatch(c byte, p, end int) bool {
	switch m.pat[p] {
	case '.':
		return true
	case '%':
		return inClass(c, m.pat[p+1])
	case '[':
		return m.inSet(c, p, end-1)
	}
	return m.pat[p] == c
}

// inSet reports whether the byte c matches a character set of the pattern, such as [a-z]. p and end are the offsets
// in m.pat of the set's opening and closing brackets.
func (m *matcher) inSet(c byte, p, end int) bool {
	in := true
	if m.pat[p+1] == '^' {
		in = false
		p++
	}
	p++
	for ; p < end; p++ {
		m.in.spend(1)
		switch {
		case m.pat[p] == '%':
			p++
			if inClass(c, m.pat[p]) {
				return in
			}
		case p+2 < end && m.pat[p+1] == '-':
			if m.pat[p] <= c && c <= m.pat[p+2] {
				return in
			}
			p += 2
		case m.pat[p] == c:
			return in
		}
	}
	return !in
}

func inClass(c, class byte) bool {
	var in bool
	lower := 'a' <= c && c <= 'z'
	upper := 'A' <= c && c <= 'Z'
	switch class | 0x20 {
	case 'a':
		in = lower || upper
	case 'c':
		in = c < ' ' || c == 127
	case 'd':
		in = isDigit(c)
	case 'l':
		in = lower
	case 'p':
		in = '!' <= c && c <= '~' && !lower && !upper && !isDigit(c)
	case 's':
		in = isSpace(c)
	case 'u':
		in = upper
	case 'w':
		in = lower || upper || isDigit(c)
	case 'x':
		in = isDigit(c) || ('a' <= c|0x20 && c|0x20 <= 'f')
	case 'z':
		in = c == 0
	default:
		return class == c
	}
	return in == (class >= 'a') // an upper-case class letter negates the class
}

// captureText returns the text of capture i, or its 1-based position if it is a position capture. If the pattern
// has no captures, capture 0 is the whole match from s to e.
func (m *matcher) captureText(i, s, e int) (text string, position int) {
	if i >= m.level {
		if i != 0 {
			m.in.fail("invalid capture index")
		}
		return m.src[s:e], 0
	}
	switch c := m.captures[i]; c.length {
	case captureOpen:
		m.in.fail("unfinished capture")
	case capturePosition:
		return "", c.at + 1
	}
	return m.captured(i), 0
}

// capture returns capture i of the match from s to e as a Lua value: a string, or a number for a position capture.
func (m *matcher) capture(i, s, e int) value {
	text, position := m.captureText(i, s, e)
	if position > 0 {
		return number(float64(position))
	}
	return m.in.copyText(text)
}

// appendCaptures appends the captures of the match m.src[s:e] to dst. If the pattern has no captures, it appends
// the whole match.
func (m *matcher) appendCaptures(dst []value, s, e int) []value {
	for i := range max(m.level, 1) {
		dst = append(dst, m.capture(i, s, e))
		m.in.pin(dst[len(dst)-1])
	}
	m.in.unpin(max(m.level, 1))
	return dst
}
