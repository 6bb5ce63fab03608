package slab

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPaddingReturnsToItsBlock(t *testing.T) {
	var h Heap
	long, _ := h.Alloc(2000)
	h.Free(long, 2000)
	short, _ := h.Alloc(1700)
	require.Equal(t, long, short, "expected the longer block to be reused")
	require.EqualValues(t, Size(1700), h.Used())
	h.Free(short, 1700)
	again, _ := h.Alloc(2000)
	require.Equal(t, long, again, "expected the block to regain its size")
}

// The contents of the blocks resemble padding, and remain in the chunks that compactions recycle.
func TestPaddedBlocksDoNotOverlap(t *testing.T) {
	var h Heap
	random := rand.New(rand.NewPCG(1, 2))
	refs, contents := make([]Ref, 200), make([][]byte, 200)
	length := func(b []byte) int { return int(binary.LittleEndian.Uint16(b[2:])) }
	for step := range 50_000 {
		i, n := random.IntN(len(refs)), 900+random.IntN(1500)
		if step%3 == 0 {
			i = 0 // often the last block of the heap
		}
		r, b := h.Alloc(n)
		if step%2 == 0 {
			h.Free(r, n)
			r, b = h.Alloc(n)
		}
		if old := contents[i]; old != nil {
			require.True(t, bytes.HasPrefix(h.Block(refs[i]), old), "block %d was overwritten at step %d", i, step)
			h.Free(refs[i], len(old))
		}
		copy(b, bytes.Repeat([]byte{Free, longClassStep / unit, 0, paddingMark}, n/4+1))
		b[0], b[1] = 0, byte(i)
		binary.LittleEndian.PutUint16(b[2:], uint16(n))
		refs[i], contents[i] = r, bytes.Clone(b)
		if h.Compacting() {
			h.Recycle(h.Evacuate(length, func(from, to Ref, b []byte) {
				require.Equal(t, refs[b[1]], from)
				refs[b[1]] = to
			}))
		} else if step%100 == 0 {
			h.StartCompaction()
		}
	}
}

func TestPaddingIsNotJoinedDuringVisitOrBeyondEnd(t *testing.T) {
	var h Heap
	r, _ := h.Alloc(2000)
	h.Free(r, 2000)
	r, _ = h.Alloc(1700)
	size := Size(1700)
	require.Len(t, h.withPadding(r, size), Size(2000))
	h.visit = new(Visit)
	require.Len(t, h.withPadding(r, size), size)
	h.visit, h.end = nil, int(r)+size/unit
	require.Len(t, h.withPadding(r, size), size)
}
