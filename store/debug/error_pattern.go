package debug

import (
	"hash/maphash"
	"strings"
	"unicode"
)

// This file finds the numbers and IDs in an error message. It does not interpret any other text.

// maxParts is the number of parts that a mask can select. Later numbers and IDs count as text.
const maxParts = 64

// A part is the position of a number or an ID in a message.
type part struct{ start, end int }

// A mask selects parts of a message, the first with its lowest bit.
type mask uint64

const allParts = ^mask(0)

func (m mask) has(i int) bool { return m&(1<<i) != 0 }

// appendParts appends the first maxParts numbers and IDs of message to parts, which must be empty.
func appendParts(parts []part, message string) []part {
	wordEnd := 0
	for i := 0; i < len(message) && len(parts) < maxParts; {
		n := 0
		if i >= wordEnd {
			word := leadingWord(message[i:])
			wordEnd = i + len(word)
			n = idLen(message[i:], word)
		}
		if n == 0 {
			n = numberLen(message[i:])
		}
		if n > 0 {
			parts = append(parts, part{i, i + n})
		}
		i += max(n, 1)
	}
	return parts
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
func isLower(c byte) bool { return 'a' <= c && c <= 'z' }
func isUpper(c byte) bool { return 'A' <= c && c <= 'Z' }
func isHex(s string) bool { return strings.TrimLeft(s, "0123456789abcdefABCDEF") == "" }

// leadingWord returns the ASCII letters and digits at the start of s.
func leadingWord(s string) string {
	n := 0
	for n < len(s) && (isDigit(s[n]) || isLower(s[n]) || isUpper(s[n])) {
		n++
	}
	return s[:n]
}

// numberLen returns the length of the number at the start of s, such as 503, 1.5 or 10.0.0.2, or 0.
func numberLen(s string) (n int) {
	for i := 0; i < len(s); i++ {
		if isDigit(s[i]) {
			n = i + 1
		} else if s[i] != '.' || n != i || n == 0 {
			break
		}
	}
	return n
}

// idLen returns the length of the ID at the start of s, or 0. word is the leading word of s.
func idLen(s, word string) int {
	const uuidLen, minHexLen = 36, 8
	if len(word) == 8 && len(s) >= uuidLen {
		hasHyphens := s[8] == '-' && s[13] == '-' && s[18] == '-' && s[23] == '-'
		if hasHyphens && isHex(strings.Replace(s[:uuidLen], "-", "", 4)) {
			return uuidLen
		}
	}

	// A word without a letter is the start of a number, and a word without a digit is never an ID.
	if numberLen(word) == len(word) || !strings.ContainsAny(word, "0123456789") {
		return 0
	}
	digits, hasPrefix := strings.CutPrefix(word, "0x")
	canBeHex := hasPrefix || len(word) >= minHexLen
	if (canBeHex && isHex(digits)) || isRandom(word) {
		return len(word)
	}
	return 0
}

// isRandom reports whether word switches between digits, upper case and lower case as often as a ULID or an ID in base
// 62 does. A name such as S3NoSuchBucket does not.
func isRandom(word string) bool {
	const minSwitches = 5

	// An ID in base 32 may have few digits, but no name without separators is that long in one case.
	const minBase32Len = 20
	hasOneCase := !strings.ContainsFunc(word, unicode.IsLower) || !strings.ContainsFunc(word, unicode.IsUpper)
	if hasOneCase && len(word) >= minBase32Len {
		return true
	}

	switches := 0
	for i := 1; i < len(word); i++ {
		startsCapital := isLower(word[i-1]) && isUpper(word[i])
		if startsCapital || isDigit(word[i-1]) != isDigit(word[i]) {
			switches++
		}
	}
	return switches >= minSwitches && 4*switches >= len(word)
}

// A pattern identifies the messages that are equal apart from the parts that its mask selects.
type pattern struct {
	mask mask
	hash uint64 // valid only in this process
}

// patternSeed keeps the author of an error from giving it the pattern of another.
var patternSeed = maphash.MakeSeed()

// patternOf returns the pattern of a message that has the given parts.
func patternOf(message string, parts []part, m mask) pattern {
	var h maphash.Hash
	h.SetSeed(patternSeed)
	from := 0
	for i, p := range parts {
		if m.has(i) {
			// A message could contain any placeholder, so the length of the text marks the position instead.
			maphash.WriteComparable(&h, p.start-from)
			h.WriteString(message[from:p.start])
			from = p.end
		}
	}
	maphash.WriteComparable(&h, len(message)-from)
	h.WriteString(message[from:])
	return pattern{m, h.Sum64()}
}
