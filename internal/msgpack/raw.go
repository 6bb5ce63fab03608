package msgpack

// This file takes encoded values apart and puts them together, without decoding them.

// CutHeader splits b after the header of the map or array at its start, which has n entries or elements. The results
// are zero if b starts with another value.
func CutHeader(b []byte) (_ Kind, n int, rest []byte) {
	if len(b) == 0 || (kindOf(b[0]) != Map && kindOf(b[0]) != Array) {
		return 0, 0, nil
	}
	it, rest, _ := CutItem(b)
	return it.Kind, int(it.Bits), rest
}

// CutValue splits b after its first value. value is nil if that is malformed.
func CutValue(b []byte) (value, rest []byte) {
	if _, size := shortText(b); size > 0 {
		return b[:size], b[size:]
	}
	r := reader{buf: b}
	if r.skip() != nil {
		return nil, nil
	}
	return b[:r.at], b[r.at:]
}

// IsOneValue reports whether b is exactly one value. A marshal method can write several in the place of one.
func IsOneValue(b []byte) bool {
	value, rest := CutValue(b)
	return value != nil && len(rest) == 0
}

// TextOf returns the bytes of an encoded string. If value has another type, it returns value.
func TextOf(value []byte) []byte {
	if text, size := shortText(value); size > 0 {
		return text
	}
	r := reader{buf: value}
	if h, err := r.next(); err == nil && (h.kind == String || h.kind == Bytes) {
		return r.bytes(h)
	}
	return value
}

// AppendHeader appends the header of a map or an array with n entries or elements.
func AppendHeader(dst []byte, n int, isMap bool) []byte {
	if isMap {
		return appendDict(dst, n)
	}
	return appendList(dst, n)
}

// AppendString appends the encoding of s.
func AppendString(dst []byte, s string) []byte { return appendText(dst, s) }
