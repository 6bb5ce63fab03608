package msgpack

// A Kind is the type of a MessagePack value.
type Kind uint8

// The kinds. An Item has the kind Int only if it is negative.
const (
	unknown Kind = iota
	Nil
	Bool
	Int
	Uint
	Float32
	Float64
	String
	Bytes
	Array
	Map
	Extension
)

// String returns the name of the kind with its article, as in "an integer".
func (k Kind) String() string {
	return [...]string{"an invalid format code", "nil", "a bool", "an integer", "an integer", "a float", "a float", "a string", "bytes", "an array", "a map", "an extension"}[k]
}

// head is the decoded header of a MessagePack value.
type head struct {
	kind Kind
	bits uint64 // the bits of a number, or the length
	id   int8   // extension type
}

// forms describes the format codes 0xc0 to 0xdf. width is the size of the number or length that follows the code.
var forms = [32]struct {
	kind  Kind
	width int
}{
	{Nil, 0}, {unknown, 0}, {Bool, 0}, {Bool, 0},
	{Bytes, 1}, {Bytes, 2}, {Bytes, 4},
	{Extension, 1}, {Extension, 2}, {Extension, 4},
	{Float32, 4}, {Float64, 8},
	{Uint, 1}, {Uint, 2}, {Uint, 4}, {Uint, 8},
	{Int, 1}, {Int, 2}, {Int, 4}, {Int, 8},
	{Extension, 0}, {Extension, 0}, {Extension, 0}, {Extension, 0}, {Extension, 0}, // fixext 1, 2, 4, 8 and 16
	{String, 1}, {String, 2}, {String, 4},
	{Array, 2}, {Array, 4},
	{Map, 2}, {Map, 4},
}

// Format codes. The codes for 8, 16, 32 and 64 bits are consecutive.
const (
	codeFixedDict  = 0x80
	codeFixedList  = 0x90
	codeFixedText  = 0xa0
	codeNil        = 0xc0
	codeFalse      = 0xc2
	codeTrue       = 0xc3
	codeOctets8    = 0xc4
	codeExt8       = 0xc7
	codeExt16      = 0xc8
	codeFloat      = 0xca
	codeUint8      = 0xcc
	codeInt8       = 0xd0
	codeFixedExt1  = 0xd4
	codeFixedExt2  = 0xd5
	codeFixedExt4  = 0xd6
	codeFixedExt8  = 0xd7
	codeFixedExt16 = 0xd8
	codeText8      = 0xd9
	codeList16     = 0xdc
	codeDict16     = 0xde
	codeMinus      = 0xe0
)

// kindOf returns the kind of value that the format code c introduces.
func kindOf(c byte) Kind {
	switch {
	case c < codeFixedDict:
		return Uint
	case c < codeFixedList:
		return Map
	case c < codeFixedText:
		return Array
	case c < codeNil:
		return String
	case c >= codeMinus:
		return Int
	}
	return forms[c-codeNil].kind
}

// next reads the header of the next value, which for a number includes the number itself. It returns an error if a
// declared length exceeds the remaining input.
func (r *reader) next() (h head, err error) {
	if r.at == len(r.buf) {
		return h, r.errTruncated()
	}
	c := r.buf[r.at]
	r.at++
	h.kind = kindOf(c)
	switch {
	case c < codeFixedDict:
		h.bits = uint64(c)
	case c < codeFixedText:
		h.bits = uint64(c & 0x0f)
	case c < codeNil:
		h.bits = uint64(c & 0x1f)
	case c >= codeMinus:
		h.bits = uint64(int8(c))
	default:
		if h, err = r.form(c); err != nil {
			return h, err
		}
	}
	if h.kind < String {
		return h, nil
	}
	return h, r.checkLength(h)
}

// shortDict is a fast path of next and enter for a map with at most 15 entries. If ok is false, it has read nothing.
func (r *reader) shortDict() (n int, ok bool) {
	if r.at == len(r.buf) || r.buf[r.at]&^0x0f != codeFixedDict || r.depth >= maxDepth {
		return 0, false
	}
	n = int(r.buf[r.at] & 0x0f)
	if 2*n >= len(r.buf)-r.at || r.elements+int64(2*n) > int64(len(r.buf)) {
		return 0, false
	}
	r.at++
	r.elements += int64(2 * n)
	r.depth++
	return n, true
}

// form reads the number or length that follows the format code c, which must be in 0xc0 to 0xdf.
func (r *reader) form(c byte) (head head, err error) {
	f := forms[c-codeNil]
	head.kind = f.kind
	if f.width > len(r.buf)-r.at {
		return head, r.errTruncated()
	}
	for _, b := range r.buf[r.at : r.at+f.width] {
		head.bits = head.bits<<8 | uint64(b)
	}
	r.at += f.width
	switch f.kind {
	case unknown:
		return head, &Error{msg: "data is not valid MessagePack"}
	case Bool:
		head.bits = uint64(c - codeFalse)
	case Int:
		unused := 64 - 8*f.width
		head.bits = uint64(int64(head.bits<<unused) >> unused)
	case Extension:
		if f.width == 0 {
			head.bits = 1 << (c - codeFixedExt1)
		}
		if r.at == len(r.buf) {
			return head, r.errTruncated()
		}
		head.id = int8(r.buf[r.at])
		r.at++
	}
	return head, nil
}

// checkLength returns an error if the length declared in the header h exceeds the remaining input. It also keeps a
// running total of the elements declared by all arrays and maps so far, and returns an error if that exceeds the
// size of the whole input, because every element takes at least one byte.
func (r *reader) checkLength(h head) error {
	switch h.kind {
	case Map:
		h.bits *= 2
		r.elements += int64(h.bits)
	case Array:
		r.elements += int64(h.bits)
	}
	if h.bits > uint64(len(r.buf)-r.at) || r.elements > int64(len(r.buf)) {
		return r.errTruncated()
	}
	return nil
}

func (r *reader) errTruncated() error { return &Error{msg: "MessagePack data is truncated"} }
