package slab

import "slices"

// View is an immutable copy of a heap's chunk table, for optimistic readers that take no lock. When Heap.Viewed
// returns false, the view is outdated and must be replaced.
type View struct {
	chunks [][]byte
	era    Ref
}

// View returns a View, through which readers can access the heap's blocks without locking. It must be replaced once
// Viewed reports false.
func (h *Heap) View() View {
	h.viewed = true
	return View{h.chunks, h.era}
}

// Viewed reports whether the last result of h.View is still current, that is, whether the heap still uses the same
// chunks.
func (h *Heap) Viewed() bool { return h.viewed }

// Block is like Heap.Block but accepts an invalid reference: it returns nil if r is not in one of the view's
// chunks. The memory may be modified concurrently, so the caller must validate what it reads.
func (v *View) Block(r Ref) []byte {
	at := uint(r ^ v.era)
	i := at >> chunkBits
	from := at & (1<<chunkBits - 1) * unit
	if i >= uint(len(v.chunks)) || from >= uint(len(v.chunks[i])) {
		return nil
	}
	return v.chunks[i][from:]
}

// setChunk replaces chunk i with b. If lock-free readers share the chunk table through a View, it copies the table
// first.
func (h *Heap) setChunk(i int, b []byte) {
	if h.viewed {
		h.chunks = slices.Clone(h.chunks)
		h.viewed = false
	}
	h.chunks[i] = b
}
