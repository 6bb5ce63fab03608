package engine

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

const (
	maxPackedKey   = 255
	maxPackedValue = 1024

	headerSize = int(unsafe.Sizeof(Entry{}))
)

// canPack reports whether a key and a string of n bytes can be packed.
func canPack(key []byte, n int) bool { return len(key) <= maxPackedKey && n <= maxPackedValue }

// packedExpiry is what a packed string has between header and key if it has a deadline. Blocks
// begin at a multiple of 4 bytes.
type packedExpiry struct {
	low, high uint32 // of the deadline
	heapPos   int32  // as in a box
}

const (
	expiryLen    = int(unsafe.Sizeof(packedExpiry{}))
	heapItemSize = 16 // an item of the heap of due entries, with some room
)

func (e *Entry) expiry() *packedExpiry {
	return (*packedExpiry)(unsafe.Add(unsafe.Pointer(e), headerSize))
}

// keyOffset is where the key of a packed string begins.
func (e *Entry) keyOffset() int {
	if e.flags&expiryBit != 0 {
		return headerSize + expiryLen
	}
	return headerSize
}

// length is how many bytes of its block a packed string takes.
func (e *Entry) length() int { return e.keyOffset() + int(e.keyLen) + int(e.valueLen) }

func (e *Entry) slice(at, n int) []byte {
	if n == 0 {
		return []byte{} // a pointer behind the block may be one behind the chunk
	}
	return unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(e), at)), n)
}

// entryIn is the packed string in a block.
func entryIn(block []byte) *Entry { return (*Entry)(unsafe.Pointer(unsafe.SliceData(block))) }

// packedSpec is what a packed string is made of.
type packedSpec struct {
	key      []byte
	n        int // bytes of the value
	deadline int64
	form     form
	access   uint32
}

// specOf is what the packed string is made of.
func specOf(e *Entry) packedSpec {
	return packedSpec{e.Key(), int(e.valueLen), e.Deadline(), e.form(), e.access}
}

func (p packedSpec) length() int {
	n := headerSize + len(p.key) + p.n
	if p.deadline != 0 {
		n += expiryLen
	}
	return n
}

// write makes the block, but for the value.
func (p packedSpec) write(block []byte) *Entry {
	e := entryIn(block)
	*e = Entry{entryFlags(String) | packedBit | entryFlags(p.form)<<formShift, uint8(len(p.key)), uint16(p.n), p.access}
	if p.deadline != 0 {
		e.flags |= expiryBit
		e.expiry().heapPos = 0
		e.setPackedDeadline(p.deadline)
	}
	copy(e.Key(), p.key)
	return e
}

// setValue writes the value, with zeros behind it.
func (e *Entry) setValue(value []byte) {
	b := e.Bytes()
	clear(b[copy(b, value):])
}

// rewritable reports whether the block can be as the plan says.
func (e *Entry) rewritable(p packedSpec) bool {
	return e.packed() && (e.flags&expiryBit != 0) == (p.deadline != 0) && slab.Size(e.length()) == slab.Size(p.length())
}

func (e *Entry) setPackedDeadline(at int64) {
	e.expiry().low, e.expiry().high = uint32(at), uint32(at>>32)
}

// detach copies a packed string out of its heap, for who needs it when it is gone. A
// box can stay as it is.
func (e *Entry) detach() *Entry {
	if !e.packed() {
		return e
	}
	b := make([]uint32, (e.length()+3)/4)
	copy(unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(b))), 4*len(b)), e.slice(0, e.length()))
	d := (*Entry)(unsafe.Pointer(unsafe.SliceData(b)))
	if d.flags&expiryBit != 0 {
		d.expiry().heapPos = 0
	}
	return d
}
