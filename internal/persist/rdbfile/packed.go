package rdbfile

import (
	"encoding/binary"
	"fmt"
	"strconv"

	listpack "github.com/residedb/reside/internal/ds/packed"
)

// A walk iterates over a small collection that is packed into the single string b, calling emit for each element.
// An element is valid until the third following call to emit. The result describes the corruption found, or is ""
// if b is intact.
type walk func(b []byte, emit func(v []byte)) (why string)

// intFormatter formats integers in decimal without allocating. Its last three results remain valid.
type intFormatter struct {
	bufs [3][20]byte
	next int
}

func (t *intFormatter) format(n int64) []byte {
	t.next = (t.next + 1) % len(t.bufs)
	return strconv.AppendInt(t.bufs[t.next][:0], n, 10)
}

// walkIntset calls emit for each element of the intset b, and returns a description of any corruption, or "". An
// intset is a sorted array of integers:
//
//	| element size 4 B | count 4 B | ... |
func walkIntset(b []byte, emit func([]byte)) string {
	if len(b) < 8 {
		return "intset header is truncated"
	}
	size := uint64(binary.LittleEndian.Uint32(b))
	n := uint64(binary.LittleEndian.Uint32(b[4:]))
	validSize := size == 2 || size == 4 || size == 8
	if !validSize || size*n != uint64(len(b)-8) || n == 0 {
		return "intset does not match its declared size"
	}
	var t intFormatter
	b = b[8:]
	last := int64(0)
	for first := true; len(b) > 0; first = false {
		v := listpack.Signed(b[:size])
		if !first && v <= last {
			return "intset is not sorted"
		}
		emit(t.format(v))
		last = v
		b = b[size:]
	}
	return ""
}

// walkZipmap calls emit alternately for the fields and values of the zipmap b, and returns a description of any
// corruption, or "". A zipmap is the small-hash encoding of Redis 2.4:
//
//	| count 1 B | length | field | length | unused 1 B | value | unused ... | 255 |
func walkZipmap(b []byte, emit func([]byte)) string {
	const cut = "zipmap is truncated"
	if len(b) < 2 || b[len(b)-1] != 255 {
		return cut
	}
	head := b[0]
	n := 0
	b = b[1:]
	for b[0] != 255 {
		var field, value []byte
		var ok bool
		if field, b, ok = zipmapString(b, false); !ok {
			return cut
		}
		if value, b, ok = zipmapString(b, true); !ok {
			return cut
		}
		emit(field)
		emit(value)
		n++
	}
	wrongCount := head < 254 && n != int(head)
	if len(b) != 1 || wrongCount {
		return "zipmap does not match its declared size"
	}
	return ""
}

// zipmapString decodes the zipmap field at the start of b, or the value if isValue is true, and returns it with the
// bytes that follow it. ok is false if it is malformed or truncated. A zipmap ends with a terminator, so ok is also
// false if no byte follows.
func zipmapString(b []byte, isValue bool) (s, rest []byte, ok bool) {
	n := uint64(b[0])
	head := 1
	switch {
	case n == 255:
		return nil, nil, false
	case n == 254 && len(b) < 5:
		return nil, nil, false
	case n == 254:
		n = uint64(binary.LittleEndian.Uint32(b[1:]))
		head = 5
	}
	unused := uint64(0)
	if isValue {
		if head >= len(b) {
			return nil, nil, false
		}
		unused = uint64(b[head])
		head++
	}
	if uint64(len(b)) <= uint64(head)+n+unused {
		return nil, nil, false
	}
	b = b[head:]
	return b[:n], b[n+unused:], true
}

// walkZiplist calls emit for each element of the ziplist b, and returns a description of any corruption, or "". A
// ziplist is the packed encoding of Redis up to 6.2:
//
//	| total size 4 B | offset of last element 4 B | count 2 B | element ... | 255 |
//
//	element  | size of previous element: 1 B, or 254 and 4 B | encoding | value |
func walkZiplist(b []byte, emit func([]byte)) string {
	const head = 10
	if len(b) < head+1 || binary.LittleEndian.Uint32(b) != uint32(len(b)) || b[len(b)-1] != 255 {
		return "ziplist does not match its declared size"
	}
	var t intFormatter
	tail := int(binary.LittleEndian.Uint32(b[4:]))
	count := int(binary.LittleEndian.Uint16(b[8:]))
	at := head
	last := head
	before := 0
	n := 0
	for at < len(b)-1 {
		prev, size := zipPrev(b[at : len(b)-1])
		if size == 0 || prev != before {
			return fmt.Sprintf("element %d of a ziplist has an invalid previous-entry length", n)
		}
		v, body, why := zipValue(b[at+size:len(b)-1], &t)
		if why != "" {
			return fmt.Sprintf("element %d of a ziplist %s", n, why)
		}
		emit(v)
		last = at
		before = size + body
		at += before
		n++
	}
	wrongCount := count != 0xffff && count != n
	if tail != last || wrongCount {
		return "ziplist does not match its declared element count"
	}
	return ""
}

// zipPrev decodes the previous-entry length at the start of the ziplist entry b. size is the number of bytes it
// occupies, or 0 if it is invalid or truncated.
func zipPrev(b []byte) (prev, size int) {
	switch {
	case b[0] < 254:
		return int(b[0]), 1
	case b[0] == 254 && len(b) >= 5:
		return int(binary.LittleEndian.Uint32(b[1:])), 5
	}
	return 0, 0
}

// zipValue decodes the ziplist encoding byte and value at the start of b, and returns the value and the number of
// bytes consumed. why is non-empty if b is corrupt.
func zipValue(b []byte, t *intFormatter) (v []byte, size int, why string) {
	const cut = "is truncated"
	if len(b) == 0 {
		return nil, 0, cut
	}
	head := 1
	n := int(b[0])
	switch c := b[0]; {
	case c < 0x40:
	case c < 0x80 && len(b) >= 2:
		head = 2
		n = int(c&0x3f)<<8 | int(b[1])
	case c < 0xc0 && c >= 0x80 && len(b) >= 5:
		head = 5
		n = int(binary.BigEndian.Uint32(b[1:]))
	case c < 0xc0:
		return nil, 0, cut
	default:
		return zipInt(b, t)
	}
	if n < 0 || n > len(b)-head { // negative if it overflows a 32-bit int
		return nil, 0, cut
	}
	return b[head : head+n], head + n, ""
}

func zipInt(b []byte, t *intFormatter) (v []byte, size int, why string) {
	var n int
	switch c := b[0]; {
	case c == 0xc0:
		n = 2
	case c == 0xd0:
		n = 4
	case c == 0xe0:
		n = 8
	case c == 0xf0:
		n = 3
	case c == 0xfe:
		n = 1
	case c >= 0xf1 && c <= 0xfd:
		return t.format(int64(c&0xf) - 1), 1, ""
	default:
		return nil, 0, fmt.Sprintf("has unknown encoding %#x", c)
	}
	if len(b) <= n {
		return nil, 0, "is truncated"
	}
	return t.format(listpack.Signed(b[1 : 1+n])), 1 + n, ""
}

// walkListpack calls emit for each element of the listpack b, the packed encoding of Redis 7.0 and later; see
// listpack.Element. It returns a description of any corruption, or "".
func walkListpack(b []byte, emit func([]byte)) string {
	b, count, why := listpack.Elements(b)
	if why != "" {
		return why
	}
	var t intFormatter
	n := 0
	for len(b) > 0 {
		v, size, why := listpack.Next(b)
		if why != "" {
			return fmt.Sprintf("element %d of a listpack %s", n, why)
		}
		if v.IsInt {
			v.Bytes = t.format(v.Int)
		}
		emit(v.Bytes)
		b = b[size:]
		n++
	}
	if count >= 0 && count != n {
		return "listpack does not match its declared element count"
	}
	return ""
}
