// Package glob matches strings against Redis's glob-style patterns: * matches any string, ? any byte, [abc], [a-z]
// and [^a] a class of bytes, and \x the byte x.
//
// As in Redis, the empty string matches only the empty pattern, not even *. Callers for which * means everything
// must check All first.
package glob

// All reports whether pattern is exactly "*".
func All(pattern []byte) bool { return string(pattern) == "*" }

// Prefix returns a pattern that matches the strings that begin with prefix, whose bytes are all literal.
func Prefix(prefix string) []byte {
	pattern := make([]byte, 0, len(prefix)+1)
	for _, c := range []byte(prefix) {
		if c == '*' || c == '?' || c == '[' || c == '\\' {
			pattern = append(pattern, '\\')
		}
		pattern = append(pattern, c)
	}
	return append(pattern, '*')
}

// Match reports whether all of s matches the pattern. It takes at most
// len(pattern)*len(s) steps.
func Match(pattern, s []byte) bool { return match(pattern, s, false) }

// MatchFold is like Match, but ignores the case of ASCII letters.
func MatchFold(pattern, s []byte) bool { return match(pattern, s, true) }

// match reports whether text matches pattern. On a mismatch it backtracks only to the last star, because an
// earlier star never needs to consume more.
func match(pattern, text []byte, fold bool) bool {
	if len(text) == 0 {
		return len(pattern) == 0
	}
	var starP, starS []byte
	for {
		if len(pattern) > 0 && pattern[0] == '*' {
			for len(pattern) > 0 && pattern[0] == '*' {
				pattern = pattern[1:]
			}
			if len(pattern) == 0 {
				return true
			}
			starP = pattern
			starS = text
			continue
		}
		if len(text) == 0 && len(pattern) == 0 {
			return true
		}
		if len(text) > 0 && len(pattern) > 0 {
			if rest, ok := matchByte(pattern, text[0], fold); ok {
				pattern = rest
				text = text[1:]
				continue
			}
		}
		if starP == nil || len(starS) == 0 {
			return false
		}
		starS = starS[1:]
		pattern = starP
		text = starS
	}
}

// matchByte matches c against the first element of the pattern p, and returns the rest of the pattern.
func matchByte(p []byte, c byte, fold bool) (rest []byte, ok bool) {
	switch p[0] {
	case '?':
		return p[1:], true
	case '[':
		return matchClass(p[1:], c, fold)
	case '\\':
		if len(p) > 1 {
			p = p[1:]
		}
	}
	return p[1:], lower(p[0], fold) == lower(c, fold)
}

// matchClass matches c against a bracket expression such as "[a-z]", and returns the rest of pattern, which starts
// after the opening bracket. An unclosed expression extends to the end of the pattern.
func matchClass(pattern []byte, c byte, fold bool) (rest []byte, ok bool) {
	not := len(pattern) > 0 && pattern[0] == '^'
	if not {
		pattern = pattern[1:]
	}
	c = lower(c, fold)
	for {
		switch {
		case len(pattern) >= 2 && pattern[0] == '\\':
			ok = ok || lower(pattern[1], fold) == c
			pattern = pattern[2:]
		case len(pattern) == 0:
			return pattern, ok != not
		case pattern[0] == ']':
			return pattern[1:], ok != not
		case len(pattern) >= 3 && pattern[1] == '-':
			lo := lower(pattern[0], fold)
			hi := lower(pattern[2], fold)
			if lo > hi {
				lo, hi = hi, lo
			}
			if lo <= c && c <= hi {
				ok = true
			}
			pattern = pattern[3:]
		default:
			ok = ok || lower(pattern[0], fold) == c
			pattern = pattern[1:]
		}
	}
}

func lower(c byte, fold bool) byte {
	if fold && 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}
