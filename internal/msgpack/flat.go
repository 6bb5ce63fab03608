package msgpack

import (
	"reflect"
	"unsafe"
)

// A Flat is a fast path for decoding a struct whose fields are all strings, numbers, bools or times. It needs neither
// reflection nor a pooled state. The zero Flat accepts no input.
type Flat struct {
	fields []fastField
}

// FlatFor returns the Flat for t, or the zero Flat if t is not such a struct.
func FlatFor(t reflect.Type) Flat {
	k := statePool.Get().(*state)
	defer statePool.Put(k)
	c, ok := k.coderFor(t).(*record)
	if !ok || c.asArray || c.duplicate != "" || len(c.fields) == 0 {
		return Flat{}
	}
	for _, f := range c.fastFields {
		if f.kind == reflect.Invalid {
			return Flat{}
		}
	}
	return Flat{c.fastFields}
}

// Accepts reports whether b is short enough for its strings to share one allocation, and starts as the encoding of a
// struct with all its fields does.
func (f Flat) Accepts(b []byte) bool {
	return len(f.fields) > 0 && len(b) <= MaxSharedText && f.headerLen(b) > 0
}

// headerLen returns the length of the map header at the start of b, or 0 unless it has one entry for each field.
func (f Flat) headerLen(b []byte) int {
	switch n := len(f.fields); {
	case n < 16 && len(b) > 0 && b[0] == codeFixedDict|byte(n):
		return 1
	case n < 256 && len(b) > 2 && b[0] == codeDict16 && b[1] == 0 && b[2] == byte(n):
		return 3
	}
	return 0
}

// Decode decodes text, which f must accept, into the zero struct at p. Its strings become substrings of text. Decode
// reports whether text has the form that Append produces. If not, the caller must discard the struct, and use
// [SharedValue].
func (f Flat) Decode(text string, p unsafe.Pointer) bool {
	b := unsafe.Slice(unsafe.StringData(text), len(text))
	at := f.headerLen(b)
	for i := range f.fields {
		field := &f.fields[i]
		end := at + len(field.key)
		if end >= len(text) || text[at:end] != field.key {
			return false
		}
		at = end

		var size int
		if field.kind == reflect.String {
			var s []byte
			s, size = shortText(b[at:])
			if len(s) > 0 { // an empty string must not retain the others
				*(*string)(unsafe.Add(p, field.offset)) = text[at+size-len(s) : at+size]
			}
		} else {
			size = decodeFast(field.kind, b[at:], unsafe.Add(p, field.offset))
		}
		if size == 0 {
			return false
		}
		at += size
	}
	return at == len(text)
}
