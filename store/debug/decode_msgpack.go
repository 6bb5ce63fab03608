package debug

import (
	"encoding/hex"
	"errors"
	"io"
	"math"
	"strconv"
	"time"
)

// This file prints MessagePack. It does not decode into Go values as package msgpack does, so it allocates nothing for
// the lengths that a value claims, runs no registered extension decoder, and can show the start of a clipped value.

// An item is a scalar, or the header of an array or a map.
type item struct {
	kind itemKind
	bits uint64 // the bits of a number, or the length of an array or a map
	data []byte // of a string, binary data or an extension; the first byte of an extension is its type
}

type itemKind uint8

const (
	nilItem itemKind = iota
	boolItem
	uintItem
	intItem
	float32Item
	float64Item
	stringItem
	binaryItem
	extensionItem
	arrayItem
	mapItem
)

var errReserved = errors.New("debug: reserved MessagePack code")

// children returns the number of items that follow a header, not counting their own children.
func (it item) children() uint64 {
	switch it.kind {
	case arrayItem:
		return it.bits
	case mapItem:
		return 2 * it.bits
	}
	return 0
}

// itemCode returns the kind of an item with the first byte code. Its bits are in the next size bytes, or else in code.
func itemCode(code byte) (kind itemKind, size int, n uint64) {
	switch {
	case code <= 0x7f:
		return uintItem, 0, uint64(code)
	case code <= 0x8f:
		return mapItem, 0, uint64(code & 0x0f)
	case code <= 0x9f:
		return arrayItem, 0, uint64(code & 0x0f)
	case code <= 0xbf:
		return stringItem, 0, uint64(code & 0x1f)
	case code <= 0xc1:
		return nilItem, 0, 0
	case code <= 0xc3:
		return boolItem, 0, uint64(code & 1)
	case code <= 0xc6:
		return binaryItem, 1 << (code - 0xc4), 0
	case code <= 0xc9:
		return extensionItem, 1 << (code - 0xc7), 0
	case code == 0xca:
		return float32Item, 4, 0
	case code == 0xcb:
		return float64Item, 8, 0
	case code <= 0xcf:
		return uintItem, 1 << (code - 0xcc), 0
	case code <= 0xd3:
		return intItem, 1 << (code - 0xd0), 0
	case code <= 0xd8:
		return extensionItem, 0, 1 << (code - 0xd4)
	case code <= 0xdb:
		return stringItem, 1 << (code - 0xd9), 0
	case code <= 0xdd:
		return arrayItem, 2 << (code - 0xdc), 0
	case code <= 0xdf:
		return mapItem, 2 << (code - 0xde), 0
	}
	return intItem, 0, uint64(int8(code))
}

func bigEndian(b []byte) (n uint64) {
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	return n
}

// readItem reads the first item of b. With io.ErrUnexpectedEOF, it.data holds the part of the data that is present.
func readItem(b []byte) (it item, rest []byte, err error) {
	if len(b) == 0 {
		return it, nil, io.ErrUnexpectedEOF
	}
	if b[0] == 0xc1 {
		return it, nil, errReserved
	}
	var size int
	it.kind, size, it.bits = itemCode(b[0])
	if len(b) <= size {
		return item{}, nil, io.ErrUnexpectedEOF
	}
	if size > 0 {
		it.bits = bigEndian(b[1 : 1+size])
	}
	b = b[1+size:]
	switch it.kind {
	case intItem:
		shift := 64 - 8*size
		if size > 0 {
			it.bits = uint64(int64(it.bits<<shift) >> shift)
		}
	case extensionItem:
		it.bits++
		fallthrough
	case stringItem, binaryItem:
		it.data = b
		if it.bits > uint64(len(b)) {
			return it, nil, io.ErrUnexpectedEOF
		}
		it.data, b = b[:it.bits], b[it.bits:]
	}
	return it, b, nil
}

// skipItems returns the rest of b after n items and their children.
func skipItems(b []byte, n uint64) (rest []byte, err error) {
	for ; n > 0 && err == nil; n-- {
		var it item
		it, b, err = readItem(b)
		n += it.children()
	}
	return b, err
}

// isMsgpack reports whether b is exactly one value or, if partial is set, the start of an array or a map.
func isMsgpack(b []byte, partial bool) bool {
	rest, err := skipItems(b, 1)
	if partial {
		first, _, _ := readItem(b)
		return first.children() > 0 && err == io.ErrUnexpectedEOF
	}
	return err == nil && len(rest) == 0
}

// msgpack prints b, for which isMsgpack has reported true, in the style of JSON. It returns the number of bytes that
// did not fit.
func (p *printer) msgpack(b []byte) (left int) {
	rest, _ := p.item(b, 0)
	return len(rest)
}

// item prints the first item of b and its children. ok is false if the input has ended or the printer is full.
func (p *printer) item(b []byte, depth int) (rest []byte, ok bool) {
	if p.full() {
		return b, false
	}
	it, rest, err := readItem(b)
	if it.kind == binaryItem {
		if data, ok := readable(it.data, err != nil); ok {
			p.write("bytes(")
			if left := p.text(data, err != nil, depth); left > 0 {
				return b[len(b)-len(rest)-left:], false
			}
			p.write(")")
			return rest, err == nil
		}
	}
	b = rest
	if it.kind != arrayItem && it.kind != mapItem {
		if err == nil || it.kind == stringItem || it.kind == binaryItem {
			p.write(it.scalar())
		}
		return b, err == nil
	}
	brackets := "[]"
	if it.kind == mapItem {
		brackets = "{}"
	}
	p.write(brackets[:1])
	if depth == maxDepth && it.bits > 0 {
		b, err = skipItems(b, it.children())
		p.write("…" + brackets[1:])
		return b, err == nil
	}
	for i := range it.children() {
		switch {
		case it.kind == mapItem && i%2 == 1:
			p.write(": ")
		case i > 0:
			p.write(",")
			fallthrough
		default:
			p.newline(depth + 1)
		}
		if b, ok = p.item(b, depth+1); !ok {
			return b, false
		}
	}
	if it.bits > 0 {
		p.newline(depth)
	}
	p.write(brackets[1:])
	return b, true
}

// scalar returns the text of an item that is not an array or a map.
func (it item) scalar() string {
	switch it.kind {
	case boolItem:
		return strconv.FormatBool(it.bits == 1)
	case uintItem:
		return strconv.FormatUint(it.bits, 10)
	case intItem:
		return strconv.FormatInt(int64(it.bits), 10)
	case float32Item:
		return formatFloat(float64(math.Float32frombits(uint32(it.bits))), 32)
	case float64Item:
		return formatFloat(math.Float64frombits(it.bits), 64)
	case stringItem:
		return strconv.Quote(string(it.data))
	case binaryItem:
		return "bytes(" + hex.EncodeToString(it.data) + ")"
	case extensionItem:
		return extension(int8(it.data[0]), it.data[1:])
	}
	return "null"
}

// extension returns the text of an extension value. Type -1 is a timestamp.
func extension(typ int8, b []byte) string {
	var seconds, nanos uint64
	switch {
	case typ == -1 && len(b) == 4:
		seconds = bigEndian(b)
	case typ == -1 && len(b) == 8:
		seconds = bigEndian(b) & (1<<34 - 1)
		nanos = bigEndian(b) >> 34
	case typ == -1 && len(b) == 12:
		seconds = bigEndian(b[4:])
		nanos = bigEndian(b[:4])
	default:
		return "extension(" + strconv.Itoa(int(typ)) + ", " + hex.EncodeToString(b) + ")"
	}
	return time.Unix(int64(seconds), int64(nanos)).UTC().Format(time.RFC3339Nano)
}
