package short

import "strconv"

// A Decimal holds the decimal text of any int64.
type Decimal [20]byte

// Format returns the decimal text of n in b. For most numbers it saves the copy that strconv makes.
func (b *Decimal) Format(n int64) []byte {
	if n <= 0 || n >= 1e14 {
		return strconv.AppendInt(b[:0], n, 10)
	}
	i := len(b)
	for u := uint64(n); u > 0; u /= 100 {
		pair := uint32(u % 100)
		i -= 2
		b[i] = '0' + byte(pair/10)
		b[i+1] = '0' + byte(pair%10)
	}
	if b[i] == '0' { // n has an odd number of digits
		i++
	}
	return b[i:]
}

// ParseInt parses a decimal integer of at most 18 digits. It accepts only the canonical form that strconv
// produces.
func ParseInt(b []byte) (n int64, ok bool) {
	digits := b
	if len(b) > 0 && b[0] == '-' {
		digits = b[1:]
	}
	if len(digits) == 0 || len(digits) > 18 {
		return 0, false
	}
	if digits[0] == '0' && len(b) > 1 { // a leading zero, or "-0"
		return 0, false
	}

	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	if len(digits) < len(b) {
		n = -n
	}
	return n, true
}
