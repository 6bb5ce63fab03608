// Package slab implements a compacting slab allocator for byte strings. Its memory contains no pointers, so the
// garbage collector sees only a few large objects, however many strings there are.
//
// A Heap carves blocks out of chunks and identifies each block by a 32-bit Ref:
//
//	Ref     | 0 | era | unit          30 |     a block in a chunk
//	        | 1 | index               31 |     a large block
//
//	chunks  [ block block free block ... ] [ ... ] [ ...      ← end
//
// A unit is 4 bytes and a chunk is 64 KiB. The last chunk of a small heap starts smaller and grows by a fraction of
// the heap's size; references remain valid when it is reallocated. Block sizes are rounded up to size classes, and
// each class has a free list that is linked through the freed blocks. A block larger than a quarter of a chunk is a
// large block, which is allocated separately.
//
// # Compaction
//
// A freed block serves only similar sizes, so free memory accumulates when blocks are freed or their sizes change.
// The owner then compacts the heap: when it is Sparse or, to hold less memory at the cost of more copying, as soon as
// it is Fragmented.
//
// Compaction is incremental. StartCompaction begins a new era (generation), in which blocks are allocated from new
// chunks. Each call of Evacuate moves the live blocks of one old chunk and releases the chunk, so memory returns to
// the Go runtime without a long pause. Only the owner knows where references are stored, so it drives the
// compaction and updates them.
//
// # Snapshots
//
// A [Visit] reads a point-in-time snapshot of all blocks while the heap changes.
//
// A Heap is not safe for concurrent use. The zero value is an empty heap.
package slab

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/base/prefetch"
)

// Ref identifies a block. The zero Ref refers to no block.
type Ref uint32

const (
	unit      = 4
	chunkBits = 14 // log2 of the number of units in a chunk
	chunkSize = unit << chunkBits
	minChunk  = 256
	maxBlock  = chunkSize/4 + 64
	smallHeap = 4 << 10 // a heap of up to this many bytes is never Sparse

	firstLongClass = 49 // the first size class above 1 KiB

	largeBit Ref = 1 << 31
	eraBit   Ref = 1 << 30
)

// MaxUnit is the number of units that a Ref can address. Beyond it, every new block is a large one. Tests lower it.
var MaxUnit = 1 << 30

// Free is the first byte of a free block. An allocated block must never begin with it.
const Free = 0xff

// Heap is a slab allocator.
type Heap struct {
	first    []byte // chunks[0], which saves small heaps an indirection
	chunks   [][]byte
	end      int              // first never-used unit of the last chunk
	free     []Ref            // head of the free list of each size class, or 0
	large    [][]byte         // large blocks; nil where one was freed
	spare    []uint32         // free indexes in large
	era      Ref              // era of chunks: eraBit or 0
	old      [][]byte         // chunks of the previous era; nil once evacuated
	recycled *[chunkSize]byte // see Recycle
	visit    *Visit           // the open visit, or nil
	padded   bool             // a block of this era has had padding
	viewed   bool             // see View
	usage                     // memory accounting
}

type usage struct {
	reserved int64 // bytes in chunks of both eras and in large blocks
	used     int64 // bytes in allocated blocks
}

// class returns the size class for n bytes and the block size of that class. The classes are the multiples of 4
// from 8 to 64, then 8 steps between consecutive powers of two up to 1 KiB, and then the odd multiples of 64. With
// even multiples, the first cache lines of all blocks would compete for a few sets of the processor's cache.
func class(n int) (c, size int) {
	if n <= 64 {
		c = max((n+unit-1)/unit, 2)
		return c, c * unit
	}
	if n > 1024 {
		c = (n + 63) >> 7
		return firstLongClass - 8 + c, c<<7 + 64
	}
	shift := bits.Len(uint(n-1)) - 4
	size = (n + 1<<shift - 1) &^ (1<<shift - 1)
	return 16 + 8*(shift-3) + size>>shift - 8, size
}

// Size returns the number of bytes that a block of n bytes occupies, after rounding up to its size class.
func Size(n int) int {
	if n > maxBlock {
		return n
	}
	_, size := class(n)
	return size
}

// Alloc allocates an uninitialized block of length bytes. The slice is valid until the heap is modified; use Block to
// look it up again.
func (h *Heap) Alloc(length int) (Ref, []byte) {
	if length > maxBlock {
		return h.allocLarge(length)
	}
	c, size := class(length)
	h.used += int64(size)
	if c < len(h.free) && h.free[c] != 0 {
		r := h.free[c]
		b := h.Block(r)
		h.free[c] = Ref(binary.LittleEndian.Uint32(b[unit:]))
		if h.visit != nil {
			h.visit.markSkip(h.visit.posOf(r))
		}
		return r, b[:length]
	}
	if c >= firstLongClass {
		if r := h.allocPadded(c, size); r != 0 {
			return r, h.Block(r)[:length]
		}
	}
	if !h.reserve(size / unit) {
		h.used -= int64(size)
		return h.allocLarge(length)
	}
	at := h.end
	h.end += size / unit
	r := h.era | Ref((len(h.chunks)-1)<<chunkBits+at)
	b := h.chunks[len(h.chunks)-1][at*unit:]
	b[0] = 0 // the old contents of a recycled chunk could be mistaken for padding
	return r, b[:length]
}

// Prefetch prefetches the free block that Alloc(n) would return, if there is one.
func (h *Heap) Prefetch(n int) {
	if c, _ := class(n); c < len(h.free) && h.free[c] != 0 {
		prefetch.Range(h.Start(h.free[c]), n)
	}
}

// reserve ensures that the heap's last chunk has the given number of unused allocation units, by growing that chunk
// or adding one. It returns false if the heap cannot grow because a Ref could not address more chunks.
func (h *Heap) reserve(units int) bool {
	n := len(h.chunks)
	if n == 0 {
		h.end = 1 // unit 0 is unused, because its Ref would be 0
		h.resize(0, max((h.end+units)*unit, h.pending()))
		return true
	}
	last := len(h.chunks[n-1])
	if h.end+units <= last/unit {
		return true
	}
	if (h.end+units)*unit <= chunkSize && last < chunkSize {
		h.resize(n-1, max((h.end+units)*unit, last+h.step()))
		return true
	}
	if n<<chunkBits >= MaxUnit {
		return false
	}
	h.freeTail()
	h.resize(n, max(units*unit, h.step()))
	h.end = 0
	return true
}

// step returns the number of bytes by which the heap grows next: a quarter of its size if it is small, and an
// eighth otherwise. During a compaction it returns the space still needed for the blocks being moved.
func (h *Heap) step() int {
	if h.Compacting() {
		return max(h.pending(), minChunk)
	}
	return int(min(max(h.reserved/8, min(h.reserved/4, smallHeap)), chunkSize))
}

// pending estimates how many more bytes must be allocated for the blocks that the running compaction has yet to
// move, up to one chunk. It returns 0 if no compaction is running.
func (h *Heap) pending() int {
	if !h.Compacting() {
		return 0
	}
	filled := int64(max(len(h.chunks)-1, 0))*chunkSize + int64(h.end)*unit
	return int(min(max(h.used-filled, 0)+h.used/16, chunkSize))
}

// resize grows chunk i to at least size bytes, rounded up to Go's allocation size class. If i is len(h.chunks), it
// adds a chunk.
func (h *Heap) resize(i, size int) {
	if i == len(h.chunks) {
		h.chunks = append(h.chunks, nil) // beyond the part of the slice that a view can see
		h.viewed = false
	}
	size = min(max(size, minChunk), chunkSize)
	var b []byte
	if size == chunkSize && h.recycled != nil {
		b = h.recycled[:]
		h.recycled = nil
	} else {
		b = append(b, make([]byte, size)...)
	}
	n := min(cap(b), chunkSize) &^ (unit - 1)
	b = b[:n:n]
	copy(b, h.chunks[i])
	h.reserved += int64(n - len(h.chunks[i]))
	h.setChunk(i, b)
	h.first = h.chunks[0]
}

// freeTail turns the unused end of the last chunk into free blocks, so that the chunk can be traversed block by
// block.
func (h *Heap) freeTail() {
	if len(h.chunks) == 0 {
		return // all blocks are large blocks
	}
	last := h.chunks[len(h.chunks)-1]
	for left := len(last) - h.end*unit; left > 0; left = len(last) - h.end*unit {
		size := min(left, 64)
		if size < 2*unit {
			markFree(last[h.end*unit:], size)
			h.end += size / unit
			continue
		}
		r := h.era | Ref((len(h.chunks)-1)<<chunkBits+h.end)
		h.end += size / unit
		h.release(r, last[(h.end*unit-size):h.end*unit])
	}
}

// markFree marks b as a free block of size bytes. It writes a header that consists of the constant Free and the
// size in allocation units.
func markFree(b []byte, size int) {
	b[0] = Free
	b[1] = byte(size / unit)
	b[2] = byte(size / unit >> 8)
	b[3] = 0
}

// release pushes block r, whose memory is b, onto the free list of its size class.
func (h *Heap) release(r Ref, b []byte) {
	if invariants.Enabled {
		for i := range b {
			b[i] = 0xdd
		}
	}
	markFree(b, len(b))
	c, _ := class(len(b))
	for c >= len(h.free) {
		h.free = append(h.free, 0)
	}
	binary.LittleEndian.PutUint32(b[unit:], uint32(h.free[c]))
	h.free[c] = r
}

// allocLarge allocates a block of n bytes outside the chunks. Like any other block, it occupies Size(n) bytes.
func (h *Heap) allocLarge(n int) (Ref, []byte) {
	b := make([]byte, Size(n))
	h.used += int64(len(b))
	h.reserved += int64(len(b))
	if k := len(h.spare); k > 0 {
		i := h.spare[k-1]
		h.spare = h.spare[:k-1]
		h.large[i] = b
		if h.visit != nil {
			h.visit.markSkip(makePos(largeRegion, i))
		}
		return largeBit | Ref(i), b[:n]
	}
	h.large = append(h.large, b)
	return largeBit | Ref(len(h.large)-1), b[:n]
}

// Block returns the memory that starts at block r. The slice may extend past the block; the owner must know the
// block's length.
func (h *Heap) Block(r Ref) []byte {
	switch at := r ^ h.era; {
	case at < 1<<chunkBits:
		return h.first[at*unit:]
	case at < eraBit:
		return h.chunks[at>>chunkBits][at&(1<<chunkBits-1)*unit:]
	}
	return h.blockSlow(r)
}

// Start returns a pointer to the first byte of block r. It is cheaper than Block.
func (h *Heap) Start(r Ref) *byte {
	switch at := r ^ h.era; {
	case at >= eraBit:
		return &h.blockSlow(r)[0]
	case len(h.chunks) == 1: // unlike a test of at, this branch is predictable
		return &h.first[at*unit]
	default:
		return &h.chunks[at>>chunkBits][at&(1<<chunkBits-1)*unit]
	}
}

// blockSlow returns the memory of block r on the slow path of Block: r is a large block, or lies in an old chunk
// that compaction has not emptied yet.
func (h *Heap) blockSlow(r Ref) []byte {
	if r&largeBit != 0 {
		return h.large[r&^largeBit]
	}
	r &^= eraBit
	return h.old[r>>chunkBits][r&(1<<chunkBits-1)*unit:]
}

// Free frees block r, which has n bytes.
func (h *Heap) Free(r Ref, n int) {
	if h.visit != nil {
		h.visit.save(r, n)
	}
	if r&largeBit != 0 {
		i := uint32(r &^ largeBit)
		size := int64(len(h.large[i]))
		h.large[i] = nil
		h.spare = append(h.spare, i)
		h.used -= size
		h.reserved -= size
		return
	}
	size := Size(n)
	h.used -= int64(size)
	b := h.Block(r)[:size]
	if r&eraBit != h.era {
		markFree(b, size)
		return
	}
	if h.padded && size > 1024 {
		b = h.withPadding(r, size)
	}
	h.release(r, b)
}

// Reserved returns the number of bytes that the heap has allocated from the Go runtime.
func (h *Heap) Reserved() int64 { return h.reserved }

// Used returns the number of bytes in allocated blocks.
func (h *Heap) Used() int64 { return h.used }

// Compacting reports whether a compaction is in progress.
func (h *Heap) Compacting() bool { return h.old != nil }

// Sparse reports whether less than a quarter of the heap is in use, so that a compaction should start. It returns
// false for a small heap and during a compaction.
func (h *Heap) Sparse() bool {
	return !h.Compacting() && h.reserved > smallHeap && h.used < h.reserved/4
}

// Fragmented reports whether the owner should compact the heap. It is an alternative to NeedsCompaction that
// tolerates less unused memory: it returns true once the free blocks exceed 1/ratio of the used ones, or if a
// compaction is already in progress. It always returns false during a snapshot iteration.
//
// A compaction copies all used blocks, so it copies at most ratio bytes for each free byte that it reclaims.
func (h *Heap) Fragmented(ratio int64) bool {
	if h.Compacting() {
		return !h.Visited()
	}
	free := h.reserved - h.used
	if free*ratio <= h.used || h.Visited() || len(h.chunks) == 0 {
		return false
	}
	unused := len(h.chunks[len(h.chunks)-1]) - h.end*unit
	free -= int64(unused)
	return free*ratio > h.used && free > smallHeap/2
}

// Visited reports whether a snapshot iteration (a Visit) is in progress on the heap.
func (h *Heap) Visited() bool { return h.visit != nil }

// StartCompaction begins an incremental compaction: the existing chunks become old, and later allocations use new
// chunks. The owner must then call Evacuate repeatedly to move the live blocks out of the old chunks.
func (h *Heap) StartCompaction() {
	h.freeTail()
	h.old = slices.Clone(h.chunks) // a view may share the slice
	h.chunks = nil
	h.first = nil
	h.free = nil
	h.end = 0
	h.viewed = false
	h.padded = false
	h.era ^= eraBit
}

// Recycle adds an old chunk that Evacuate has returned to the memory for the running compaction, which then produces
// almost no garbage. The owner must not use any slice of a moved block again.
func (h *Heap) Recycle(chunk []byte) {
	if h.Compacting() && len(chunk) == chunkSize {
		h.recycled = (*[chunkSize]byte)(chunk)
	}
}

// Evacuate performs one step of compaction: it moves the live blocks of one old chunk into the new chunks and
// returns the old chunk. The callback length must return the length of the block at the start of its argument. The
// callback moved runs after each block has been copied, so that the owner can update its references.
func (h *Heap) Evacuate(length func(block []byte) int, moved func(from, to Ref, block []byte)) (emptied []byte) {
	last := len(h.old) - 1
	for last >= 0 && h.old[last] == nil {
		last--
	}
	if last < 0 {
		h.old = nil
		h.recycled = nil
		return nil
	}
	chunk := h.old[last]
	at := 0
	if last == 0 {
		at = unit
	}
	for at < len(chunk) {
		b := chunk[at:]
		if b[0] == Free {
			at += (int(b[1]) | int(b[2])<<8) * unit
			continue
		}
		n := length(b)
		from := h.era ^ eraBit | Ref(last<<chunkBits+at/unit)
		to, block := h.Alloc(n)
		copy(block, b[:n])
		h.used -= int64(Size(n))
		moved(from, to, block)
		at += Size(n)
	}
	h.old[last] = nil
	h.reserved -= int64(len(chunk))
	if last == 0 {
		h.old = nil
		h.recycled = nil
	}
	return chunk
}

// Clone returns a deep copy of the heap, in which the same references are valid.
func (h *Heap) Clone() Heap {
	c := *h
	c.visit = nil
	c.recycled = nil
	c.viewed = false
	c.chunks = cloneAll(h.chunks)
	c.old = cloneAll(h.old)
	c.large = cloneAll(h.large)
	if len(c.chunks) > 0 {
		c.first = c.chunks[0]
	}
	c.free = slices.Clone(h.free)
	c.spare = slices.Clone(h.spare)
	return c
}

func cloneAll(list [][]byte) [][]byte {
	twin := slices.Clone(list)
	for i := range twin {
		twin[i] = slices.Clone(twin[i])
	}
	return twin
}
