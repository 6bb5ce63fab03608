package packed

import "math"

// ListpackHeader is the size of an empty Redis listpack: a six-byte header and a one-byte terminator.
const ListpackHeader = 7

// ListpackSize returns the number of bytes that b occupies as an element of a Redis listpack, including integer
// encoding and the backlen field. Redis chooses encodings by this size.
func ListpackSize(b []byte) int {
	if uint(len(b)-1) < 63 && b[0] > '9' {
		return len(b) + 2 // fast path: a short string that is not an integer
	}
	return listpackSize(b)
}

func listpackSize(b []byte) int {
	n := encodedSize(b)
	return n + backlenSize(n)
}

func encodedSize(b []byte) int {
	if v, ok := Integer(b); ok {
		return integerSize(v)
	}
	switch n := len(b); {
	case n < 64:
		return 1 + n
	case n < 4096:
		return 2 + n
	default:
		return 5 + n
	}
}

func integerSize(v int64) int {
	switch {
	case 0 <= v && v <= 127:
		return 1
	case -4096 <= v && v <= 4095:
		return 2
	case -1<<15 <= v && v < 1<<15:
		return 3
	case -1<<23 <= v && v < 1<<23:
		return 4
	case -1<<31 <= v && v < 1<<31:
		return 5
	}
	return 9
}

// Integer parses b as the canonical decimal form of an int64, without a plus sign or leading zeros.
func Integer(b []byte) (v int64, ok bool) {
	if len(b) == 0 {
		return 0, false
	}
	digits := b
	if b[0] == '-' {
		digits = b[1:]
	}
	if n := len(digits); n == 0 || n > maxDigits || digits[0] == '0' {
		return 0, string(b) == "0"
	}
	u := uint64(0)
	for _, c := range digits {
		c -= '0'
		if c > 9 {
			return 0, false
		}
		u = u*10 + uint64(c)
	}
	if len(digits) < len(b) {
		return -int64(u), u <= -math.MinInt64
	}
	return int64(u), u <= math.MaxInt64
}

// maxDigits is the maximum number of decimal digits in an int64. Every number of that length fits in a uint64.
const maxDigits = 19
