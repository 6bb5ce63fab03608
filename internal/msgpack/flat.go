package msgpack

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
)

// A Flat is a fast path for decoding a struct whose fields are all strings, numbers, bools or times. It needs neither
// reflection nor a pooled state. The zero Flat accepts no input.
type Flat struct{ record *record }

// FlatFor returns the Flat for t, or the zero Flat if t is not such a struct.
func FlatFor(t reflect.Type) Flat { return Flat{planFor(t).flat} }

// Accepts reports whether there is a fast path, and b is short enough for its strings to share one allocation.
func (f Flat) Accepts(b []byte) bool { return f.record != nil && len(b) <= short.MaxShared }

// Decode decodes text, which f must accept, into the zero struct at p. Its strings become substrings of text. Decode
// reports whether text has the form that Append produces. If not, the caller must discard the struct, and use
// [RecordValue].
func (f Flat) Decode(text string, p unsafe.Pointer) bool {
	return f.record.readFlat(unsafe.Slice(unsafe.StringData(text), len(text)), p, true)
}

// appendFlat appends the encoding of the flat struct at p. It may overwrite spare capacity of b.
func (c *record) appendFlat(b []byte, p unsafe.Pointer) []byte {
	from := len(b)
	fields := c.fastFields
	b, _, omitted := appendFields(appendDict(b, len(fields)), fields, p)
	if omitted > 0 {
		b = shortenMap(b, from, len(fields)-omitted)
	}
	return b
}

// readFlat reports whether b is what appendFlat writes for some value of the struct. Unless p is nil, it decodes b into
// the zero struct at p, which the caller must discard if the result is false. If shares is true, its strings alias b.
func (c *record) readFlat(b []byte, p unsafe.Pointer, shares bool) bool {
	var n int
	switch {
	case len(b) > 0 && b[0]&^0x0f == codeFixedDict:
		n = int(b[0] & 0x0f)
		b = b[1:]
	case len(b) > 2 && b[0] == codeDict16 && b[1] == 0 && b[2] >= 16:
		n = int(b[2])
		b = b[3:]
	default:
		return false
	}

	var arena short.Arena
	var discarded time.Time // the largest type that has a fast path
	for i := range c.fastFields {
		f := &c.fastFields[i]
		if !f.starts(b) {
			if !f.omit {
				return false
			}
			continue
		}
		b = b[len(f.key):]
		value := unsafe.Pointer(&discarded)
		if p != nil {
			value = unsafe.Add(p, f.offset)
		}

		var size int
		var text []byte
		switch f.kind {
		case reflect.String:
			if text, size = shortText(b); size == 0 {
				text, size = longText(b)
			}
		case reflect.Int: // the common kind saves a call
			size = decodeIntFast(b, (*uint)(value))
		default:
			size = decodeFast(f.kind, b, value)
		}
		if size == 0 {
			size = decodeRare(f.kind, b, value)
		}

		switch {
		case size == 0:
			return false
		case len(text) == 0: // an empty string must not retain the others
			if f.omit && (f.kind == reflect.String || isZeroFast(f.kind, value)) {
				return false
			}
		case shares:
			*(*string)(value) = unsafe.String(&text[0], len(text))
		case p != nil:
			*(*string)(value) = arena.String(text, len(b)-f.overhead)
		}
		b = b[size:]
		n--
	}
	return n == 0 && len(b) == 0
}

// longText is like shortText for a str16 string.
func longText(b []byte) (text []byte, size int) {
	if len(b) < 3 || b[0] != codeText8+1 || b[1] == 0 {
		return nil, 0
	}
	size = 3 + int(binary.BigEndian.Uint16(b[1:]))
	if size > len(b) {
		return nil, 0
	}
	return b[3:size], size
}

// decodeRare is like decodeFast for the other forms that appendFast writes for an int or a time.
func decodeRare(kind reflect.Kind, b []byte, p unsafe.Pointer) int {
	r := reader{buf: b}
	h, err := r.next()
	if err != nil {
		return 0
	}
	if kind == reflect.Int && isInt(h, b[:r.at]) {
		*(*int)(p) = int(h.bits)
		return r.at
	}
	t, ok := r.time(h)
	if !ok || kind != reflect.Struct || !bytes.Equal(b[:r.at], appendTime(make([]byte, 0, 15), t)) {
		return 0
	}
	*(*time.Time)(p) = t
	return r.at
}
