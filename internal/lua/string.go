package lua

// A str is a Lua string. It never shares its bytes with a longer string, which it would keep alive. The few strings
// from the arena share small blocks.
type str struct {
	text       string
	cachedHash uint32
	hashed     bool
	shared     bool   // used by several interpreters, so immutable and not counted as script memory
	seen       uint16 // epoch of the last memory measurement that counted it
}

// newStr returns an immutable Lua string, with its hash precomputed, that several interpreters can share.
func newStr(s string) *str {
	return &str{text: s, cachedHash: hashBytes(uint32(len(s)), s), hashed: true, shared: true}
}

// hashBytes updates the hash h with s, from the last byte to the first. It is the string hash of Redis's Lua, so
// that tables have the same iteration order.
func hashBytes(h uint32, s string) uint32 {
	for i := len(s) - 1; i >= 0; i-- {
		h ^= h<<5 + h>>2 + uint32(s[i])
	}
	return h
}

// hash computes and stores the hash of s.
func (m *meter) hash(s *str) {
	h := uint32(len(s.text))
	rest := s.text
	for len(rest) >= bytesPerStep {
		from := max(len(rest)-sliceSize, 0)
		m.spend((len(rest) - from) / bytesPerStep)
		h = hashBytes(h, rest[from:])
		rest = rest[:from]
	}
	s.cachedHash = hashBytes(h, rest)
	s.hashed = true
}

// text returns s as a Lua string, without copying it, and charges len(s) bytes to the script's memory. The caller
// must not pass a substring of a longer string: the result would keep the whole string alive, while only the
// substring is charged.
func (in *Interp) text(s string) value {
	in.heap.charge(textSize + len(s))
	in.spend(len(s) / bytesPerStep)
	return text(&str{text: s})
}

// Short strings have their header and their bytes in one allocation.
type (
	str8 struct {
		str
		b [8]byte
	}
	str24 struct {
		str
		b [24]byte
	}
	str40 struct {
		str
		b [40]byte
	}
)

// allocText returns a new Lua string of n bytes, and its memory for the caller to fill.
func (in *Interp) allocText(n int) (v value, b []byte) {
	in.heap.charge(textSize + n)
	s, b := in.arena.newString(n)
	switch {
	case s != nil:
		return text(s), b
	case n <= 8:
		t := &str8{}
		s = &t.str
		b = t.b[:n]
	case n <= 24:
		t := &str24{}
		s = &t.str
		b = t.b[:n]
	case n <= 40:
		t := &str40{}
		s = &t.str
		b = t.b[:n]
	default:
		s = &str{}
		b = make([]byte, n)
	}
	s.text = stringOf(b)
	return text(s), b
}

// copyText returns a copy of s as a Lua string.
func (in *Interp) copyText(s string) value {
	if len(s) <= 8 && !in.arena.active {
		in.heap.charge(textSize + len(s))
		t := &str8{}
		t.text = stringOf(t.b[:copy(t.b[:], s)])
		return text(&t.str)
	}
	v, b := in.allocText(len(s))
	if len(s) < 8*bytesPerStep {
		copy(b, s)
	} else {
		in.appendString(b[:0], s)
	}
	return v
}

// bytes returns a copy of b as a Lua string.
func (in *Interp) bytes(b []byte) value { return in.copyText(stringOf(b)) }

// isSpace is C's isspace.
func isSpace(c byte) bool { return c == ' ' || ('\t' <= c && c <= '\r') }
