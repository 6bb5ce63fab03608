package slab

import (
	"math/rand/v2"
	"slices"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// TestViewMatchesHeap compares a View, refreshed whenever Viewed reports false, with a heap that grows and
// compacts.
func TestViewMatchesHeap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var h Heap
	var v View
	var chunks [][]byte
	live := map[Ref]int{}
	put := func(to Ref, b []byte, n int) { b[0], live[to] = 1, n }
	for round := range 30_000 {
		if n := 8 + r.IntN(300); round%10_000 < 6000 {
			ref, b := h.Alloc(n)
			put(ref, b, n)
		} else {
			for ref, n := range live {
				h.Free(ref, n)
				delete(live, ref)
				break
			}
		}
		if h.Sparse() {
			h.StartCompaction()
		}
		if h.Compacting() {
			h.Evacuate(func(b []byte) int { return live[refOf(&h, live, b)] }, func(from, to Ref, _ []byte) {
				live[to] = live[from]
				delete(live, from)
			})
		}
		for i, c := range chunks {
			require.Same(t, unsafe.SliceData(c), unsafe.SliceData(v.chunks[i]), "the chunks of a view must not change")
		}
		if !h.Viewed() {
			v = h.View()
			chunks = slices.Clone(v.chunks)
		}
		for ref := range live {
			if b := v.Block(ref); b != nil {
				require.Same(t, unsafe.SliceData(h.Block(ref)), unsafe.SliceData(b))
			} else {
				require.NotEqual(t, h.era, ref&(largeBit|eraBit),
					"a view must contain every small block of the current era")
			}
			break
		}
	}
	require.Nil(t, v.Block(1<<31|5))
	require.Nil(t, v.Block(h.era|1<<29))
}

// refOf returns the reference of b, a live block of the previous era.
func refOf(h *Heap, live map[Ref]int, b []byte) Ref {
	for ref := range live {
		if ref&largeBit == 0 && ref&eraBit != h.era && unsafe.SliceData(h.Block(ref)) == unsafe.SliceData(b) {
			return ref
		}
	}
	panic("nobody's block")
}
