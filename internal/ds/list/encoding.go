package list

import (
	"encoding/binary"

	"github.com/residedb/reside/internal/ds/packed"
)

// sizes holds the byte limits selected by the list-max-listpack-size values -1 to -5.
var sizes = [...]int{4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10}

// within reports whether n elements with a total listpack size of size bytes fit in one quicklist node.
func (lim Limits) within(n, size int) bool {
	size += packed.ListpackHeader
	if lim.Size >= 0 {
		return n <= max(lim.Size, 1) && size <= 8<<10
	}
	return size <= sizes[min(-lim.Size, len(sizes))-1]
}

// BeforeAdd updates the encoding before n elements are added; bytes is their total length. As in Redis, a list that
// could exceed its limit becomes a quicklist.
func (l *List) BeforeAdd(n, bytes int, lim Limits) {
	if !l.quicklist && !lim.within(l.count+n, l.packed+bytes) {
		l.quicklist = true
	}
}

// AfterAdd updates the encoding after elements were added: a list that exceeds its limit becomes a quicklist.
func (l *List) AfterAdd(lim Limits) {
	if !l.quicklist && !lim.within(l.count, l.packed) {
		l.quicklist = true
	}
}

// AfterRemove updates the encoding after elements were removed: a quicklist that fits in half of one node becomes a
// listpack again.
func (l *List) AfterRemove(lim Limits) {
	if !l.quicklist {
		return
	}
	if lim.Size >= 0 {
		l.quicklist = l.count > lim.Size/2
		return
	}
	l.quicklist = packed.ListpackHeader+l.packed > sizes[min(-lim.Size, len(sizes))-1]/2
}

// Restore resets the list to an earlier encoding during a rollback.
func (l *List) Restore(encoding string) { l.quicklist = encoding == "quicklist" }

// Encoding returns the name that OBJECT ENCODING reports.
func (l *List) Encoding() string {
	if l.quicklist {
		return "quicklist"
	}
	return "listpack"
}

// The packed form of a list is a header, with the size of the elements in listpack encoding and the reported encoding,
// and then the list's only block.
const (
	formHeader   = 2
	quicklistBit = 1 << 15
)

// PackedLen returns the length of the list's packed form, or packed.TooLong unless it has exactly one block.
func (l *List) PackedLen() int {
	if l.blocks.Len() != 1 {
		return packed.TooLong
	}
	return formHeader + l.blocks.At(0).PackedLen()
}

// Pack is like [packed.Seq.Pack].
func (l *List) Pack(b []byte) {
	header := uint16(l.packed)
	if l.quicklist {
		header |= quicklistBit
	}
	binary.LittleEndian.PutUint16(b, header)
	l.blocks.At(0).Pack(b[formHeader:])
}

// Unpack is like [packed.Seq.Unpack].
func (l *List) Unpack(b []byte, buf *packed.Buffer) {
	var header uint16
	if len(b) > 0 {
		header = binary.LittleEndian.Uint16(b)
		b = b[formHeader:]
	}
	if n := l.blocks.Len(); n != 1 {
		l.blocks.Delete(0, n)
		l.blocks.PushBack(block{})
	}

	only := l.blocks.At(0)
	only.Unpack(b, buf)
	l.count = only.Len()
	l.bytes = only.Bytes()
	l.packed = int(header &^ quicklistBit)
	l.quicklist = header&quicklistBit != 0
}

// Detach is like [packed.Seq.Detach].
func (l *List) Detach() {
	for i := range l.blocks.Len() {
		b := l.blocks.At(i)
		l.change(b, b.Detach)
	}
}
