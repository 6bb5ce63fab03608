package engine

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

const (
	maxPackedKey   = 255
	maxPackedValue = 4096

	headerSize = int(unsafe.Sizeof(Entry{}))
)

// canPack reports whether key and a value of n bytes are short enough to be stored as a packed string: one slab
// block that holds the header, key and value.
func (e *Engine) canPack(key []byte, n int) bool {
	return len(key) <= maxPackedKey && e.canPackValue(n)
}

// canPackValue reports whether a new value of n bytes is short enough to be packed.
func (e *Engine) canPackValue(n int) bool {
	if n <= maxAlwaysPacked {
		return true
	}
	return n <= maxPackedValue && !e.config.Load().small
}

// If MaxMemory leaves each stripe less than smallStripe bytes, only short values are packed. The slab heap would hold so
// few long ones that every few evictions would cause a compaction.
const (
	smallStripe     = 512 << 10
	maxAlwaysPacked = 1024
)

// packedExpiry is stored between the header and the key of a packed entry that has a TTL. It uses 32-bit fields
// because blocks are only 4-byte aligned.
type packedExpiry struct {
	low, high uint32 // halves of the expiration time
	heapPos   int32  // see object.heapPos
}

const (
	expiryLen    = int(unsafe.Sizeof(packedExpiry{}))
	heapItemSize = 16 // an item of the expiry heap, with spare capacity
)

func (e *Entry) expiry() *packedExpiry {
	return (*packedExpiry)(unsafe.Add(unsafe.Pointer(e), headerSize))
}

// keyOffset returns the offset of the key within the block of a packed entry.
func (e *Entry) keyOffset() int {
	if e.flags&expiryBit != 0 {
		return headerSize + expiryLen
	}
	return headerSize
}

// length returns the number of bytes that a packed entry occupies in its block.
func (e *Entry) length() int { return e.keyOffset() + int(e.keyLen) + int(e.valueLen) }

func (e *Entry) slice(at, n int) []byte {
	if n == 0 {
		return []byte{} // a pointer past the block could point past the chunk
	}
	return unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(e), at)), n)
}

// entryIn returns the Entry that is stored in block, which must hold a packed entry. The result
// points into block.
func entryIn(block []byte) *Entry { return (*Entry)(unsafe.Pointer(unsafe.SliceData(block))) }

// packedSpec describes a packed entry, except for the bytes of its value.
type packedSpec struct {
	key      []byte
	valueLen int // length of the value
	deadline int64
	kind     Kind
	form     form
	access   uint32
}

// specOf returns the packedSpec that describes the packed entry e: its key, value length and metadata.
func specOf(e *Entry) packedSpec {
	return packedSpec{e.Key(), int(e.valueLen), e.Deadline(), e.Kind(), e.form(), e.access}
}

func (p packedSpec) length() int {
	n := headerSize + len(p.key) + p.valueLen
	if p.deadline != 0 {
		n += expiryLen
	}
	return n
}

// write lays out the packed entry that p describes in block: it writes the header, expiration time and key, and
// returns the entry. The caller writes the value.
func (p packedSpec) write(block []byte) *Entry {
	e := entryIn(block)
	*e = Entry{
		flags:    entryFlags(p.kind) | packedBit | entryFlags(p.form)<<formShift,
		keyLen:   uint8(len(p.key)),
		valueLen: uint16(p.valueLen),
		access:   p.access,
	}
	if p.deadline != 0 {
		e.flags |= expiryBit

		// The block is uninitialized, and setExpiry would take leftover bytes for a position in the heap.
		e.expiry().heapPos = 0
		e.setPackedDeadline(p.deadline)
	}

	// The key comes last, because its offset depends on expiryBit.
	copy(e.Key(), p.key)
	return e
}

// setValue copies value into the entry's value, and fills any remaining bytes with zeros.
func (e *Entry) setValue(value []byte) {
	b := e.slice(e.keyOffset()+int(e.keyLen), int(e.valueLen))
	if n := copy(b, value); n < len(b) {
		clear(b[n:])
	}
}

// fits reports whether the block of the packed entry e can hold a new value of n bytes with the given expiration
// time, which is 0 for no TTL.
func (e *Entry) fits(n int, deadline int64) bool {
	// A smaller size class does not fit either. The slab heap derives the size of a block from the entry's length
	// when it frees the block or steps over it.
	return (e.flags&expiryBit != 0) == (deadline != 0) && (n == int(e.valueLen) || e.sameBlockSize(n))
}

// sameBlockSize reports whether e would need a block of the same size if its value had n bytes.
func (e *Entry) sameBlockSize(n int) bool {
	return slab.Size(e.length()) == slab.Size(e.length()-int(e.valueLen)+n)
}

func (e *Entry) setPackedDeadline(at int64) {
	e.expiry().low, e.expiry().high = uint32(at), uint32(at>>32)
}

// detach returns an entry that stays valid after e is deleted. For a packed entry, whose slab memory is freed on
// deletion, that is a copy. Otherwise it is e itself.
func (e *Entry) detach() *Entry {
	if !e.packed() {
		return e
	}
	return e.copyTo(make([]uint32, e.words()))
}

// words returns the length of the packed entry e in 4-byte words.
func (e *Entry) words() int { return (e.length() + 3) / 4 }

// copyTo copies the packed entry e to b, which must have e.words() elements, and returns the copy.
func (e *Entry) copyTo(b []uint32) *Entry {
	copy(unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(b))), 4*len(b)), e.slice(0, e.length()))
	copied := (*Entry)(unsafe.Pointer(unsafe.SliceData(b)))
	if copied.flags&expiryBit != 0 {
		// The item in the expiry heap belongs to the original.
		copied.expiry().heapPos = 0
	}
	return copied
}
