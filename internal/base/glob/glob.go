// Package glob matches strings against Redis's glob-style patterns: * matches any string, ? any byte, [abc], [a-z]
// and [^a] a class of bytes, and \x the byte x.
//
// As in Redis, the empty string matches only the empty pattern, not even *. Callers for which * means everything
// must check All first.
package glob

// All reports whether pattern is exactly "*".
func All(pattern []byte) bool { return string(pattern) == "*" }

// Match reports whether all of s matches the pattern. It takes at most
// len(pattern)*len(s) steps.
func Match(pattern, s []byte) bool { return match(pattern, s, false) }

// MatchFold is like Match, but ignores the case of ASCII letters.
func MatchFold(pattern, s []byte) bool { return match(pattern, s, true) }

// match reports whether s matches the pattern p. On a mismatch it backtracks only to the last star, because an
// earlier star never needs to consume more.
func match(p, s []byte, fold bool) bool {
	if len(s) == 0 {
		return len(p) == 0
	}
	var starP, starS []byte
	for {
		if len(p) > 0 && p[0] == '*' {
			for len(p) > 0 && p[0] == '*' {
				p = p[1:]
			}
			if len(p) == 0 {
				return true
			}
			starP = p
			starS = s
			continue
		}
		if len(s) == 0 && len(p) == 0 {
			return true
		}
		if len(s) > 0 && len(p) > 0 {
			if rest, ok := matchByte(p, s[0], fold); ok {
				p = rest
				s = s[1:]
				continue
			}
		}
		if starP == nil || len(starS) == 0 {
			return false
		}
		starS = starS[1:]
		p = starP
		s = starS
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

// matchClass matches c against a bracket expression such as "[a-z]", and returns the rest of the pattern. p starts
// after the opening bracket. An unclosed expression extends to the end of the pattern.
func matchClass(p []byte, c byte, fold bool) (rest []byte, ok bool) {
	not := len(p) > 0 && p[0] == '^'
	if not {
		p = p[1:]
	}
	c = lower(c, fold)
	for {
		switch {
		case len(p) >= 2 && p[0] == '\\':
			ok = ok || lower(p[1], fold) == c
			p = p[2:]
		case len(p) == 0:
			return p, ok != not
		case p[0] == ']':
			return p[1:], ok != not
		case len(p) >= 3 && p[1] == '-':
			lo := lower(p[0], fold)
			hi := lower(p[2], fold)
			if lo > hi {
				lo, hi = hi, lo
			}
			ok = ok || lo <= c && c <= hi
			p = p[3:]
		default:
			ok = ok || lower(p[0], fold) == c
			p = p[1:]
		}
	}
}

func lower(c byte, fold bool) byte {
	if fold && 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}
