package msgpack

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/ds/short"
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
	if c, ok := k.coderFor(t).(*record); ok && c.isFlat {
		return Flat{c.fastFields}
	}
	return Flat{}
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

// readFlat reports whether b is what appendFlat writes for some value of a struct with at most 15 fields.
// Unless p is nil, it decodes b into the zero struct at p, which the caller must discard if the result is false.
func (c *record) readFlat(b []byte, p unsafe.Pointer) bool {
	if len(b) == 0 || b[0]&^0x0f != codeFixedDict {
		return false
	}
	n := int(b[0] & 0x0f)
	b = b[1:]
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

		var size int
		switch {
		case f.kind == reflect.String:
			var text []byte
			text, size = shortText(b)
			if p != nil {
				*(*string)(unsafe.Add(p, f.offset)) = arena.String(text, len(b)-f.overhead)
			}
		case p != nil && f.kind == reflect.Int: // the common kind saves a call
			size = decodeIntFast(b, (*uint)(unsafe.Add(p, f.offset)))
		case p != nil:
			size = decodeFast(f.kind, b, unsafe.Add(p, f.offset))
		default:
			size = decodeFast(f.kind, b, unsafe.Pointer(&discarded))
		}
		if size == 0 {
			size = readRare(f, b, p)
		}
		if size == 0 || (f.omit && mayBeOmitted(f.kind, b[:size])) {
			return false
		}
		b = b[size:]
		n--
	}
	return n == 0 && len(b) == 0
}

// readRare is like decodeFast for the other forms that appendFast writes. It decodes into the field f of the struct at p,
// unless p is nil.
func readRare(f *fastField, b []byte, p unsafe.Pointer) int {
	r := reader{buf: b, tracksForm: true}
	h, err := r.next()
	if err != nil {
		return 0
	}
	switch {
	case f.kind == reflect.String && h.kind == text:
		if s := r.bytes(h); p != nil {
			*(*string)(unsafe.Add(p, f.offset)) = string(s)
		}
	case f.kind == reflect.Int && isInt(h) && isFormOf(f.kind, h, b[:r.at]):
		if p != nil {
			*(*int)(unsafe.Add(p, f.offset)) = int(h.bits)
		}
	case f.kind == reflect.Struct:
		t, ok := r.time(h)
		if !ok {
			return 0
		}
		if p != nil {
			*(*time.Time)(unsafe.Add(p, f.offset)) = t
		}
	default:
		return 0
	}
	if r.irregular {
		return 0
	}
	return r.at
}

// mayBeOmitted reports whether value, of the kind of a fastField, may be empty. That includes a negative zero.
func mayBeOmitted(kind reflect.Kind, value []byte) bool {
	return kind == reflect.Float32 || kind == reflect.Float64 || LooksZero(value)
}

// Accepts reports whether b is short enough for its strings to share one allocation, and starts as the encoding of a
// struct with all its fields does.
func (f Flat) Accepts(b []byte) bool {
	return len(f.fields) > 0 && len(b) <= short.MaxShared && f.headerLen(b) > 0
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
// [RecordValue].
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
