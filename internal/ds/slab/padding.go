package slab

import "encoding/binary"

// A heap has few blocks in each class over 1 KiB, so the demand for one class varies widely. Instead of growing the
// heap, an allocation therefore takes a free block of a slightly larger class. The excess becomes padding: a free block
// that is on no free list. It is joined to the preceding block again when that block is freed.
//
// Blocks are neither split nor joined during a visit, which depends on their boundaries.

const (
	longClassStep = 128 // the difference between consecutive size classes over 1 KiB
	maxPadding    = 5 * longClassStep
	paddingMark   = 1 // the fourth byte of padding; it is 0 in other free blocks
)

// allocPadded returns a free block of a class above c, whose blocks have size bytes, or 0 if there is none.
func (h *Heap) allocPadded(c, size int) Ref {
	for padding := longClassStep; padding <= maxPadding && h.visit == nil; padding += longClassStep {
		c++
		if c < len(h.free) && h.free[c] != 0 {
			r := h.free[c]
			b := h.Block(r)
			h.free[c] = Ref(binary.LittleEndian.Uint32(b[unit:]))
			h.padded = true
			markFree(b[size:], padding)
			b[size+3] = paddingMark
			return r
		}
	}
	return 0
}

// withPadding returns the memory of block r, which has size bytes, and of any padding after it.
func (h *Heap) withPadding(r Ref, size int) []byte {
	b := h.Block(r)
	last := int(r^h.era)+size/unit == (len(h.chunks)-1)<<chunkBits+h.end // uninitialized memory follows
	if next := b[size:]; !last && h.visit == nil && len(next) > 0 && next[0] == Free && next[3] == paddingMark {
		size += (int(next[1]) | int(next[2])<<8) * unit
	}
	return b[:size]
}
