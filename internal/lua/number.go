package lua

import (
	"math"
	"strconv"
	"strings"
)

// parseNumber parses a number as Lua's tonumber does, with C's strtod: decimal, hexadecimal,
// "inf" or "nan", with optional space around it.
func (m *meter) parseNumber(s string) (float64, bool) {
	if n, ok := parseDigits(s); ok { // fast path: most numbers in arguments and replies are plain integers
		return float64(n), true
	}
	s = s[m.span(s, isSpace):]
	f, n := m.parseFloat(s)
	return f, n > 0 && m.isBlank(s[n:])
}

// parseDigits parses s if it consists of 1 to 18 decimal digits, which always fit in an int64.
func parseDigits(s string) (n int64, ok bool) {
	if s == "" || len(s) > 18 {
		return 0, false
	}
	for i := range len(s) {
		if !isDigit(s[i]) {
			return 0, false
		}
		n = n*10 + int64(s[i]-'0')
	}
	return n, true
}

// isBlank reports whether s contains only whitespace up to its first NUL byte.
func (m *meter) isBlank(s string) bool {
	n := m.span(s, isSpace)
	return n == len(s) || s[n] == 0
}

// cutSign returns s without its leading sign, if it has one.
func cutSign(s string) (rest string, negative bool) {
	if s != "" && (s[0] == '-' || s[0] == '+') {
		return s[1:], s[0] == '-'
	}
	return s, false
}

// parseFloat parses the number at the start of s, as C's strtod does. It returns the number and the bytes consumed,
// which is 0 if there is no number.
func (m *meter) parseFloat(s string) (f float64, n int) {
	rest, negative := cutSign(s)
	switch {
	case rest == "":
		return 0, 0
	case rest[0] > '9':
		f, n = m.parseWord(rest)
	case len(rest) > 2 && rest[0] == '0' && rest[1]|0x20 == 'x':
		f, n = m.parseHex(rest)
	default:
		f, n = m.parseDecimal(rest)
	}
	if n == 0 {
		return 0, 0
	}
	if negative {
		f = -f
	}
	return f, n + len(s) - len(rest)
}

func (m *meter) parseWord(s string) (f float64, n int) {
	has := func(word string) bool { return len(s) >= len(word) && strings.EqualFold(s[:len(word)], word) }
	switch {
	case has("infinity"):
		return math.Inf(1), len("infinity")
	case has("inf"):
		return math.Inf(1), len("inf")
	case has("nan("):
		n = 4 + m.span(s[4:], isNameByte)
		if n < len(s) && s[n] == ')' {
			return math.NaN(), n + 1
		}
		return math.NaN(), len("nan")
	case has("nan"):
		return math.NaN(), len("nan")
	}
	return 0, 0
}

// digits returns the number of digits at the start of s.
func (m *meter) digits(s string, hex bool) (n int) {
	for n < len(s) {
		hexLetter := hex && 'a' <= s[n]|0x20 && s[n]|0x20 <= 'f'
		if !isDigit(s[n]) && !hexLetter {
			break
		}
		n++
		if n%bytesPerStep == 0 {
			m.spend(2)
		}
	}
	return n
}

// mantissa returns the length of the digits and the optional point at the start of s, or zero if
// there is no digit.
func (m *meter) mantissa(s string, hex bool) int {
	n := m.digits(s, hex)
	if n < len(s) && s[n] == '.' {
		if after := m.digits(s[n+1:], hex); n+after > 0 {
			return n + 1 + after
		}
	}
	return n
}

// exponent returns the length of the exponent at the start of s, or 0 if there is none. mark is the exponent
// letter, 'e' or 'p'.
func (m *meter) exponent(s string, mark byte) int {
	if s == "" || s[0]|0x20 != mark {
		return 0
	}
	rest, _ := cutSign(s[1:])
	if d := m.digits(rest, false); d > 0 {
		return len(s) - len(rest) + d
	}
	return 0
}

// maxDigits is more than the number of significant digits that can affect rounding.
const maxDigits = 780

func (m *meter) parseDecimal(s string) (f float64, n int) {
	size := m.mantissa(s, false)
	if size == 0 {
		return 0, 0
	}
	n = size + m.exponent(s[size:], 'e')
	if n <= maxDigits {
		m.spend(n / 2)
		f, _ = strconv.ParseFloat(s[:n], 64)
		return f, n
	}
	digits, scale := m.significant(s[:size])
	f, _ = strconv.ParseFloat("0."+digits+"e"+strconv.FormatInt(scale+m.exponentValue(s[size:n]), 10), 64)
	return f, n
}

func (m *meter) parseHex(s string) (f float64, n int) {
	size := 2 + m.mantissa(s[2:], true)
	if size == 2 {
		return 0, 1 // the 0 before the x
	}
	n = size + m.exponent(s[size:], 'p')
	digits, scale := m.significant(s[2:size])
	f, _ = strconv.ParseFloat("0x0."+digits+"p"+strconv.FormatInt(4*scale+m.exponentValue(s[size:n]), 10), 64)
	return f, n
}

func isZero(c byte) bool { return c == '0' }

// significant extracts the significant digits of the decimal mantissa s, so that s is approximately 0.digits times
// 10^scale. It keeps at most maxDigits digits. If it drops any nonzero digit, it appends a "1", so that the result
// still rounds to the same float64 as s.
func (m *meter) significant(s string) (digits string, scale int64) {
	whole := s
	fraction := ""
	if i := m.indexByte(s, '.'); i >= 0 {
		whole, fraction = s[:i], s[i+1:]
	}
	whole = whole[m.span(whole, isZero):]
	scale = int64(len(whole))
	if whole == "" {
		zeros := m.span(fraction, isZero)
		fraction = fraction[zeros:]
		scale = -int64(zeros)
	}
	i := min(len(whole), maxDigits)
	j := min(len(fraction), maxDigits-i)
	m.spend((i + j) / 2)
	if m.span(whole[i:], isZero) < len(whole)-i || m.span(fraction[j:], isZero) < len(fraction)-j {
		return whole[:i] + fraction[:j] + "1", scale // sticky digit for the nonzero digits that were dropped
	}
	return whole[:i] + fraction[:j], scale
}

// exponentValue returns the value of an exponent such as "e-5", which may be empty. It truncates
// exponents that are too large for any number.
func (m *meter) exponentValue(s string) int64 {
	s, negative := cutSign(s[min(len(s), 1):])
	s = s[m.span(s, isZero):]
	n := int64(0)
	for i := range min(len(s), 12) {
		n = n*10 + int64(s[i]-'0')
	}
	if negative {
		return -n
	}
	return n
}

// parseBase parses s as an integer in the given base, as C's strtoul does, and reports whether s is valid.
func (m *meter) parseBase(s string, base int) (float64, bool) {
	s, negative := cutSign(s[m.span(s, isSpace):])
	if base == 16 && len(s) > 2 && s[0] == '0' && s[1]|0x20 == 'x' {
		s = s[2:]
	}
	var n uint64
	overflow := false
	size := m.span(s, func(c byte) bool {
		digit := uint64(c - '0')
		if !isDigit(c) {
			digit = uint64(c|0x20-'a') + 10
		}
		if digit >= uint64(base) {
			return false
		}
		overflow = overflow || n > (math.MaxUint64-digit)/uint64(base)
		n = n*uint64(base) + digit
		return true
	})
	switch {
	case overflow:
		n = math.MaxUint64
	case negative:
		n = -n
	}
	return float64(n), size > 0 && m.isBlank(s[size:])
}
