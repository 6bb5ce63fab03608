package dict

import (
	"encoding/binary"
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

// A length is one byte, or a mark and 4 bytes; the first byte of a block is never slab.Free.
const longMark = 0xfe

// headerLen is how many bytes a length takes.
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

// block is where an entry begins, which says itself how long it is.
type block struct{ first *byte }

func blockOf(b []byte) block { return block{unsafe.SliceData(b)} }

func (d *Dict) block(r slab.Ref) block { return blockOf(d.heap.Block(r)) }

// ptr is the memory from a place on.
func (b block) ptr(at int) *byte { return (*byte)(unsafe.Add(unsafe.Pointer(b.first), at)) }

// slice is n bytes at a place. No bytes may stand behind the memory, where nothing may point to.
func (b block) slice(at, n int) []byte {
	if n == 0 {
		at = 0
	}
	return unsafe.Slice(b.ptr(at), n)
}

// len is the length that stands at a place.
func (b block) len(at int) (n, next int) {
	if n = int(*b.ptr(at)); n < longMark {
		return n, at + 1
	}
	return int(binary.LittleEndian.Uint32(b.slice(at+1, 4))), at + 5
}

// length is how many bytes an entry takes.
func (l *Layout) length(k, v int) int {
	n := headerLen(k) + l.Meta + k
	if l.Values {
		n += headerLen(v) + v
	}
	return n
}

// lengthOf is how many bytes the entry of a block takes.
func (l *Layout) lengthOf(b []byte) int {
	key, value, _ := l.parse(blockOf(b))
	return l.length(len(key), len(value))
}

// parse takes an entry apart.
func (l *Layout) parse(b block) (key, value, meta []byte) {
	k, at := b.len(0)
	v := 0
	if l.Values {
		v, at = b.len(at)
	}
	m := l.Meta
	return b.slice(at+m, k), b.slice(at+m+k, v), b.slice(at, m)
}

// keyAt is where the key stands in an entry if it is the given one, 0 if it is another.
func (l *Layout) keyAt(b block, key []byte) int {
	k, at := b.len(0)
	if k != len(key) {
		return 0
	}
	if l.Values {
		_, at = b.len(at)
	}
	if at += l.Meta; string(b.slice(at, k)) != string(key) {
		return 0
	}
	return at
}

// valueLen is the length of the value behind a key of k bytes.
func (l *Layout) valueLen(b block, k int) (v int) {
	if l.Values {
		v, _ = b.len(headerLen(k))
	}
	return v
}

// alloc makes a block with a key and a value; its meta is anything.
func (d *Dict) alloc(key, value []byte) (ref slab.Ref, meta []byte) {
	ref, b := d.heap.Alloc(d.length(len(key), len(value)))
	rest := putLen(b, len(key))
	if d.Values {
		rest = putLen(rest, len(value))
	}
	meta, rest = rest[:d.Meta:d.Meta], rest[d.Meta:]
	if n := copy(rest, key); d.Values {
		copy(rest[n:], value)
	}
	return ref, meta
}
