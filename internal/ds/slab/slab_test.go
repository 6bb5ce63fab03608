package slab

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// owner is a Heap with a model of its blocks. Each block starts with its length and is filled with one repeated
// byte.
type owner struct {
	Heap
	t      *testing.T
	r      *rand.Rand
	blocks map[Ref]block
}

type block struct {
	n    int
	fill byte
}

func (o *owner) alloc(n int) {
	ref, b := o.Alloc(n)
	if _, twice := o.blocks[ref]; twice || ref == 0 || len(b) != n {
		require.Fail(o.t, "Alloc returned a duplicate, zero or wrongly sized block", "%x, %d bytes", ref, len(b))
	}
	x := block{n, byte(o.r.IntN(128))}
	for i := range b {
		b[i] = x.fill
	}
	binary.LittleEndian.PutUint32(b, uint32(n))
	o.blocks[ref] = x
}

func (o *owner) free(ref Ref) {
	o.Free(ref, o.blocks[ref].n)
	delete(o.blocks, ref)
}

func (o *owner) any() Ref {
	for ref := range o.blocks {
		return ref
	}
	return 0
}

func (o *owner) evacuate() (emptied []byte) {
	return o.Evacuate(func(b []byte) int { return int(binary.LittleEndian.Uint32(b)) }, func(from, to Ref, b []byte) {
		x, ok := o.blocks[from]
		if !ok {
			require.Fail(o.t, "Evacuate moved a block that is not allocated")
		}
		delete(o.blocks, from)
		o.blocks[to] = x
	})
}

func (o *owner) check() {
	var used int64
	for ref, x := range o.blocks {
		b := o.Block(ref)[:x.n]
		if int(binary.LittleEndian.Uint32(b)) != x.n || len(bytes.Trim(b[4:], string(rune(x.fill)))) != 0 {
			require.Fail(o.t, "the content of a block changed")
		}
		used += int64(Size(x.n))
	}
	require.Equal(o.t, used, o.Used())
	require.GreaterOrEqual(o.t, o.Reserved(), used)
}

// size returns a random block size, usually small. Its low byte is never the Free marker.
func (o *owner) size() int {
	n := 4 + o.r.IntN(120)
	switch o.r.IntN(100) {
	case 0:
		n = 4 + o.r.IntN(3*maxBlock)
	case 1, 2, 3:
		n = 4 + o.r.IntN(3000)
	}
	if byte(n) == Free {
		n++
	}
	return n
}

func TestBlocksKeepContents(t *testing.T) {
	for seed := range uint64(20) {
		o := &owner{t: t, r: rand.New(rand.NewPCG(seed, 0)), blocks: map[Ref]block{}}
		for step := range 3000 {
			switch grow := step/500%2 == 0; {
			case len(o.blocks) == 0 || o.r.IntN(10) < 3 || grow && o.r.IntN(10) < 5:
				o.alloc(o.size())
			default:
				o.free(o.any())
			}
			if o.r.IntN(200) == 0 && !o.Compacting() && len(o.chunks) > 0 {
				o.StartCompaction()
			}
			if o.Compacting() && o.r.IntN(5) == 0 {
				o.evacuate()
			}
		}
		o.check()
	}
}

func TestCompactionReleasesMemory(t *testing.T) {
	o := &owner{t: t, r: rand.New(rand.NewPCG(1, 0)), blocks: map[Ref]block{}}
	for range 30_000 {
		o.alloc(40)
	}
	full, left := o.Reserved(), len(o.blocks)/20
	for ref := range o.blocks {
		if len(o.blocks) <= left {
			break
		}
		o.free(ref)
	}
	require.True(t, o.Sparse())
	o.StartCompaction()
	for o.Compacting() {
		o.evacuate()
	}
	o.check()
	require.Less(t, o.Reserved(), full/8)
	require.False(t, o.Sparse())
}

func TestFreedBlocksAreReused(t *testing.T) {
	var h Heap
	ref, _ := h.Alloc(33)
	h.Alloc(33)
	h.Free(ref, 33)
	again, _ := h.Alloc(36)
	require.Equal(t, ref, again, "a freed block must be reused within its size class")
	h.Free(again, 36)
	second, _ := h.Alloc(36)
	third, _ := h.Alloc(36)
	h.Free(second, 36)
	h.Free(third, 36)
	for range 2 {
		got, _ := h.Alloc(36)
		require.Contains(t, []Ref{second, third}, got)
	}
	taken := h.Reserved()
	big, _ := h.Alloc(maxBlock + 1)
	require.Equal(t, taken+maxBlock+1, h.Reserved())
	h.Free(big, maxBlock+1)
	require.Equal(t, taken, h.Reserved())
}

func TestSizes(t *testing.T) {
	last := 0
	for n := 1; n <= maxBlock; n++ {
		c, size := class(n)
		same, twin := class(size)
		switch {
		case size < n || size > max(8, n+3, n+n/8) || size%unit != 0:
			require.Fail(t, "the block size is too small, unaligned or wastes more than an eighth", "size %d for a request of %d bytes", size, n)
		case same != c || twin != size || c < last:
			require.Fail(t, "the block size is inconsistent with its size class", "size %d for a request of %d bytes", size, n)
		}
		last = c
	}
}

func TestCompactionWithoutChunks(t *testing.T) {
	var h Heap
	r, _ := h.Alloc(maxBlock + 1)
	h.StartCompaction()
	require.Len(t, h.Block(r), Size(maxBlock+1))
	require.False(t, h.Compacting())
}

// TestClassesAreConsecutive checks that each block size has its own free list, and that no list is unused.
func TestClassesAreConsecutive(t *testing.T) {
	for c, size := class(1); size < maxBlock; {
		next, larger := class(size + 1)
		require.Equal(t, c+1, next, "class after %d bytes", size)
		require.Equal(t, larger > 1024, next >= firstLongClass)
		require.True(t, larger <= 1024 || larger%128 == 64, "expected an odd multiple of 64, got %d", larger)
		c, size = next, larger
	}
	require.Equal(t, maxBlock, Size(maxBlock))
}

// newCompactingOwner returns a heap of many chunks whose compaction has just started.
func newCompactingOwner(t *testing.T) *owner {
	o := &owner{t: t, r: rand.New(rand.NewPCG(1, 0)), blocks: map[Ref]block{}}
	for len(o.chunks) < 20 {
		o.alloc(4 + 2*o.r.IntN(2500))
	}
	o.StartCompaction()
	return o
}

func TestRecycleReusesChunks(t *testing.T) {
	o := newCompactingOwner(t)
	for range 3 { // later compactions traverse recycled chunks, which are not zeroed
		emptied, reused, reserved := map[*byte]bool{}, 0, 0
		for o.Compacting() {
			chunk := o.evacuate()
			emptied[&chunk[0]] = true
			o.Recycle(chunk)
			o.free(o.any())
			o.alloc(4 + 2*o.r.IntN(2500))
		}
		o.check()
		for _, chunk := range o.chunks {
			if reserved += len(chunk); emptied[&chunk[0]] {
				reused++
			}
		}
		require.Greater(t, reused, len(o.chunks)/2, "expected most chunks to be reused")
		require.EqualValues(t, reserved, o.Reserved())
		require.True(t, o.recycled == nil, "expected no spare chunk after the compaction")
		o.StartCompaction()
	}
}

func TestRecycleIgnoresShortChunks(t *testing.T) {
	o := newCompactingOwner(t)
	o.Recycle(nil)
	o.Recycle(make([]byte, chunkSize-unit))
	require.True(t, o.recycled == nil, "expected no spare chunk")
}

func TestCloneDoesNotShareRecycledChunk(t *testing.T) {
	o := newCompactingOwner(t)
	o.Recycle(make([]byte, chunkSize))
	twin := o.Clone()
	_, a := o.Alloc(8)
	_, b := twin.Alloc(8)
	require.NotSame(t, &a[0], &b[0])
}
