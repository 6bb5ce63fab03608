package arg

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"strings"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
)

// ParseInt parses a decimal int64 in the only form that Redis accepts: no plus sign, leading zeros, spaces or "-0".
func ParseInt(b []byte) (int64, bool) {
	if n, ok := short.ParseInt(b); ok { // fast path
		return n, true
	}
	if len(b) == 0 || len(b) > 20 {
		return 0, false
	}
	digits := b
	neg := b[0] == '-'
	if neg {
		digits = b[1:]
	}
	if len(digits) == 0 {
		return 0, false
	}
	if digits[0] == '0' && (neg || len(digits) > 1) {
		return 0, false
	}
	var n uint64
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		d := uint64(c - '0')
		if n > (math.MaxUint64-d)/10 {
			return 0, false
		}
		n = n*10 + d
	}
	switch {
	case neg && n <= 1<<63:
		return -int64(n), true
	case !neg && n <= math.MaxInt64:
		return int64(n), true
	}
	return 0, false
}

// ParseFloat parses a float64 as Redis does with C's strtod. It accepts decimal and hexadecimal numbers and
// infinities, and rejects trailing bytes, NaN and values out of range.
func ParseFloat(b []byte) (float64, bool) {
	if n, ok := short.ParseInt(b); ok { // fast path
		return float64(n), true
	}
	s := unsafe.String(unsafe.SliceData(b), len(b))
	if s == "" || strings.ContainsRune(s, '_') {
		return 0, false
	}
	f, err := parseHex(s)
	if err != nil || math.IsNaN(f) {
		return 0, false
	}
	if f == 0 && strings.ContainsAny(s[:mantissaEnd(s)], "123456789") {
		return 0, false // underflow, which strtod reports as out of range
	}
	return f, true
}

// mantissaEnd returns the index of the exponent in the decimal number s, or len(s) if s has none or is hexadecimal.
func mantissaEnd(s string) int {
	if i := strings.IndexAny(s, "eE"); i >= 0 && !strings.ContainsAny(s, "xX") {
		return i
	}
	return len(s)
}

// ParseLoose is like ParseFloat for arguments where Redis accepts everything that C's strtod does: leading spaces,
// the empty string (0), values out of range (infinity or 0), and any bytes after a zero byte. It rejects NaN.
func ParseLoose(b []byte) (float64, bool) {
	if i := bytes.IndexByte(b, 0); i >= 0 {
		b = b[:i]
	}
	if len(b) == 0 {
		return 0, true
	}
	f, err := parseHex(string(bytes.TrimLeft(b, " \t\n\v\f\r")))
	if errors.Is(err, strconv.ErrRange) {
		err = nil
	}
	return f, err == nil && !math.IsNaN(f) && bytes.IndexByte(b, '_') < 0
}

// parseHex is like strconv.ParseFloat, but also accepts hexadecimal numbers without an exponent.
func parseHex(s string) (float64, error) {
	if hex := strings.TrimLeft(s, "+-"); len(hex) > 2 && (hex[:2] == "0x" || hex[:2] == "0X") && !strings.ContainsAny(hex, "pP") {
		s += "p0"
	}
	return strconv.ParseFloat(s, 64)
}
