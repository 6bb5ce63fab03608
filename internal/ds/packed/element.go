package packed

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
)

// Element is an entry of a Redis listpack: a byte string, or an integer that represents its decimal text.
//
//	element  | encoding | value | backlen: the size of both, read backward |
type Element struct {
	Bytes []byte // aliases the listpack
	Int   int64
	IsInt bool
}

// Append appends the element's text to dst.
func (e Element) Append(dst []byte) []byte {
	if e.IsInt {
		return strconv.AppendInt(dst, e.Int, 10)
	}
	return append(dst, e.Bytes...)
}

// Equal reports whether the element's text is b.
func (e Element) Equal(b []byte) bool {
	if !e.IsInt {
		return string(e.Bytes) == string(b)
	}
	n, ok := Integer(b)
	return ok && n == e.Int
}

// AppendElement appends b to dst as a listpack element, in the shortest encoding.
func AppendElement(dst, b []byte) []byte {
	if n, ok := Integer(b); ok {
		return AppendInt(dst, n)
	}
	at := len(dst)
	switch n := len(b); {
	case n < 64:
		dst = append(dst, 0x80|byte(n))
	case n < 4096:
		dst = append(dst, 0xe0|byte(n>>8), byte(n))
	default:
		dst = binary.LittleEndian.AppendUint32(append(dst, 0xf0), uint32(n))
	}
	dst = append(dst, b...)
	return appendBacklen(dst, len(dst)-at)
}

// AppendInt appends n to dst as a listpack element.
func AppendInt(dst []byte, n int64) []byte {
	size := integerSize(n)
	switch size {
	case 1:
		dst = append(dst, byte(n))
	case 2:
		dst = append(dst, 0xc0|byte(n>>8)&0x1f, byte(n))
	case 9:
		dst = binary.LittleEndian.AppendUint64(append(dst, 0xf4), uint64(n))
	default: // 2, 3 or 4 bytes
		dst = append(dst, 0xf1+byte(size-3))
		for i := range size - 1 {
			dst = append(dst, byte(n>>(8*i)))
		}
	}
	return appendBacklen(dst, size)
}

// backlenSize returns the size of the backlen field that follows a listpack element of n bytes.
func backlenSize(n int) int {
	switch {
	case n <= 127:
		return 1
	case n < 16383:
		return 2
	case n < 2097151:
		return 3
	case n < 268435455:
		return 4
	}
	return 5
}

// appendBacklen appends the backlen field of a listpack element of n bytes: n as a varint that is read backward.
func appendBacklen(dst []byte, n int) []byte {
	size := backlenSize(n)
	for i := size - 1; i >= 0; i-- {
		c := byte(n>>(7*i)) & 0x7f
		if i < size-1 {
			c |= 0x80
		}
		dst = append(dst, c)
	}
	return dst
}

// Next validates and decodes the first listpack element in b, and returns it with its encoded size. If the element
// is malformed, reason is a phrase such as "is truncated".
func Next(b []byte) (e Element, size int, reason string) {
	const truncated = "is truncated"
	if len(b) == 0 {
		return e, 0, truncated
	}
	head, n := elementHead(b)
	switch {
	case head == 0:
		return e, 0, "has unknown encoding 0x" + strconv.FormatUint(uint64(b[0]), 16) + " or is truncated"
	case uint(n) > uint(len(b)-head):
		return e, 0, truncated
	}
	e = elementOf(b, head, n)
	size = head + n
	for _, back := range [...]int{backlenSize(size), backlenSize(size - 1)} { // Valkey uses one byte less at the size boundaries
		if read, n := readBacklen(b[size:min(len(b), size+back)]); n == size && read == back {
			return e, size + back, ""
		}
	}
	return Element{}, 0, "has an invalid backlen field"
}

// First decodes the first listpack element in b and returns it with its encoded size. Unlike Next, it requires
// valid input.
func First(b []byte) (e Element, size int) {
	if c := b[0]; c < 0x80 {
		return Element{Int: int64(c), IsInt: true}, 2
	}
	if isShortText(b[0]) {
		end := 1 + int(b[0]&0x3f)
		return Element{Bytes: b[1:end:end]}, end + 1
	}
	if head, n := elementHead(b); head+n < shortElement {
		return elementOf(b, head, n), head + n + 1
	}
	e, size, _ = Next(b)
	return e, size
}

// FirstInt is like First for an element that is an integer.
func FirstInt(b []byte) (n int64, size int) {
	if b[0] < 0x80 {
		return int64(b[0]), 2
	}
	e, size := First(b)
	return e.Int, size
}

// isShortText reports whether c is the first byte of a string of less than 64 bytes. Such an element consists of c, the
// string, and one byte of backlen.
func isShortText(c byte) bool { return c&0xc0 == 0x80 }

// Texts sets dst[0], dst[step], dst[2*step] and so on to the texts of the first listpack elements in b, which must be
// valid. Strings alias b. Integers are appended to scratch, which Texts returns.
func Texts(dst [][]byte, step int, b, scratch []byte) []byte {
	at := 0
	for i := 0; i < len(dst); i += step {
		if c := b[at]; isShortText(c) {
			end := at + 1 + int(c&0x3f)
			dst[i] = b[at+1 : end : end]
			at = end + 1
			continue
		}
		e, size := First(b[at:])
		at += size
		if e.IsInt {
			from := len(scratch)
			scratch = strconv.AppendInt(scratch, e.Int, 10)
			e.Bytes = slices.Clip(scratch[from:])
		}
		dst[i] = e.Bytes
	}
	return scratch
}

// Skip returns the encoded size of the first n listpack elements in b, which must be valid.
func Skip(b []byte, n int) (size int) {
	for range n {
		switch c := b[size]; {
		case c < 0x80:
			size += 2
		case isShortText(c):
			size += 2 + int(c&0x3f)
		default:
			size += Size(b[size:])
		}
	}
	return size
}

// Size returns the encoded size of the first listpack element in b, which must be valid.
func Size(b []byte) int {
	if b[0] < 0x80 {
		return 2
	}
	if head, n := elementHead(b); head+n < shortElement {
		return head + n + 1
	}
	_, size, _ := Next(b)
	return size
}

// shortElement is the size below which an element has a one-byte backlen in both Redis and Valkey.
const shortElement = 127

// elementOf decodes the element at the start of b, given the sizes of its encoding header (head) and its value (n).
func elementOf(b []byte, head, n int) Element {
	v := b[head : head+n : head+n]
	switch c := b[0]; {
	case c < 0x80:
		return Element{Int: int64(c), IsInt: true}
	case c < 0xc0, c >= 0xe0 && c < 0xf1:
		return Element{Bytes: v}
	case c < 0xe0:
		return Element{Int: int64(int16((uint16(c&0x1f)<<8|uint16(b[1]))<<3)) >> 3, IsInt: true}
	}
	return Element{Int: Signed(v), IsInt: true}
}

// Signed decodes b as a little-endian two's complement integer of len(b) bytes.
func Signed(b []byte) int64 {
	var n uint64
	for i, c := range b {
		n |= uint64(c) << (8 * i)
	}
	shift := 64 - 8*len(b)
	return int64(n<<shift) >> shift
}

// elementHead returns the sizes of the encoding header and the value of the first element in b. It returns 0, 0 if
// the header is unknown or truncated.
func elementHead(b []byte) (head, n int) {
	switch c := b[0]; {
	case c < 0x80:
		return 1, 0
	case c < 0xc0:
		return 1, int(c & 0x3f)
	case c < 0xe0 && len(b) >= 2:
		return 2, 0
	case c >= 0xe0 && c < 0xf0 && len(b) >= 2:
		return 2, int(c&0xf)<<8 | int(b[1])
	case c == 0xf0 && len(b) >= 5:
		return 5, int(binary.LittleEndian.Uint32(b[1:]))
	case c >= 0xf1 && c <= 0xf3:
		return 1, int(c-0xf1) + 2
	case c == 0xf4:
		return 1, 8
	}
	return 0, 0
}

// readBacklen decodes the backlen field at the end of b. It returns the field's size and its value, or 0, 0 if the
// field is invalid.
func readBacklen(b []byte) (size, n int) {
	for i := range min(len(b), 5) {
		c := b[len(b)-1-i]
		n |= int(c&0x7f) << (7 * i)
		if c&0x80 == 0 {
			return i + 1, n
		}
	}
	return 0, 0
}

// Last returns the encoded size of the last listpack element in b, which must be valid.
func Last(b []byte) int {
	size, n := readBacklen(b)
	return size + n
}

// A listpack has a header with its total size and number of elements, and a terminator:
//
//	| total bytes 4 B | count 2 B | element ... | 255 |
const (
	listpackHead = 6
	listpackEnd  = 0xff
)

// AppendHead appends a listpack header to dst. bytes is the total size of the listpack, and n is its number of
// elements.
func AppendHead(dst []byte, bytes, n int) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(bytes))
	return binary.LittleEndian.AppendUint16(dst, uint16(min(n, math.MaxUint16)))
}

// Elements checks the header and terminator of the listpack b and returns the bytes between them. n is the number
// of elements, or -1 if the header does not record it. If the check fails, reason describes the problem.
func Elements(b []byte) (elements []byte, n int, reason string) {
	if len(b) < ListpackHeader || uint64(binary.LittleEndian.Uint32(b)) != uint64(len(b)) || b[len(b)-1] != listpackEnd {
		return nil, 0, "listpack has an invalid size header or terminator"
	}
	n = int(binary.LittleEndian.Uint16(b[4:]))
	if n == math.MaxUint16 {
		n = -1
	}
	return b[listpackHead : len(b)-1], n, ""
}
