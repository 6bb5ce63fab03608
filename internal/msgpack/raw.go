package msgpack

// This file takes encoded values apart and puts them together, without decoding them.

// CutHeader splits b after the header of the map or array at its start, which has n entries or elements. ok is false if
// b starts with another value.
func CutHeader(b []byte) (n int, isMap bool, rest []byte, ok bool) {
	r := reader{buf: b}
	h, err := r.next()
	if err != nil {
		return 0, false, nil, false
	}
	return int(h.bits), h.kind == dict, b[r.at:], h.kind == dict || h.kind == list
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

// TextOf returns the bytes of an encoded string. If value has another type, it returns value.
func TextOf(value []byte) []byte {
	if text, size := shortText(value); size > 0 {
		return text
	}
	r := reader{buf: value}
	if h, err := r.next(); err == nil && (h.kind == text || h.kind == octets) {
		return r.bytes(h)
	}
	return value
}

// AppendHeader appends the header of a map or an array with n entries or elements.
func AppendHeader(dst []byte, n int, isMap bool) []byte {
	w := writer{output: output{buf: dst}}
	if isMap {
		w.dict(n)
	} else {
		w.list(n)
	}
	return w.buf
}

// AppendString appends the encoding of s.
func AppendString(dst []byte, s string) []byte { return appendText(dst, s) }
