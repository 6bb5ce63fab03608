package dict

import (
	"encoding/binary"
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

// A length is encoded as one byte, or as longMark followed by 4 bytes. The first byte of a block is therefore never
// slab.Free.
const longMark = 0xfe

// headerLen returns the number of bytes needed to encode the length n.
func headerLen(n int) int {
	if n < longMark {
		return 1
	}
	return 5
}

func putLen(b []byte, n int) []byte {
	if n < longMark {
		b[0] = byte(n)
		return b[1:]
	}
	b[0] = longMark
	binary.LittleEndian.PutUint32(b[1:], uint32(n))
	return b[5:]
}

// block points to the start of an entry. The entry's header determines its length.
type block struct{ first *byte }

func blockOf(b []byte) block { return block{unsafe.SliceData(b)} }

func (d *Dict) block(r slab.Ref) block { return block{d.heap.Start(r)} }

// ptr returns a pointer to the byte at offset at.
func (b block) ptr(at int) *byte { return (*byte)(unsafe.Add(unsafe.Pointer(b.first), at)) }

// slice returns the n bytes at offset at. An empty slice points to the start of the block, because a pointer past
// the end of an allocation is invalid.
func (b block) slice(at, n int) []byte {
	if n == 0 {
		at = 0
	}
	return unsafe.Slice(b.ptr(at), n)
}

// len decodes the length field at the given offset in b. It returns the length and the offset of the next field.
func (b block) len(at int) (n, next int) {
	n = int(*b.ptr(at))
	if n < longMark {
		return n, at + 1
	}
	return int(binary.LittleEndian.Uint32(b.slice(at+1, 4))), at + 5
}

// length returns the size in bytes of an entry with a key of k bytes and a value of v bytes.
func (l *Layout) length(k, v int) int {
	n := headerLen(k) + l.Meta + k
	if l.Values {
		n += headerLen(v) + v
	}
	return n
}

// lengthOf returns the size in bytes of the entry at the start of b.
func (l *Layout) lengthOf(b []byte) int {
	key, value, _ := l.parse(blockOf(b))
	return l.length(len(key), len(value))
}

// parse returns the key, value and meta bytes of the entry b.
func (l *Layout) parse(b block) (key, value, meta []byte) {
	k, at := b.len(0)
	v := 0
	if l.Values {
		v, at = b.len(at)
	}
	m := l.Meta
	return b.slice(at+m, k), b.slice(at+m+k, v), b.slice(at, m)
}

// alloc allocates an entry for key and value without adding it to the index. The meta bytes are uninitialized.
func (d *Dict) alloc(key, value []byte) (ref slab.Ref, meta []byte) {
	ref, b := d.heap.Alloc(d.length(len(key), len(value)))
	rest := putLen(b, len(key))
	if d.Values {
		rest = putLen(rest, len(value))
	}
	meta, rest = rest[:d.Meta:d.Meta], rest[d.Meta:]
	n := copy(rest, key)
	if d.Values {
		copy(rest[n:], value)
	}
	return ref, meta
}
