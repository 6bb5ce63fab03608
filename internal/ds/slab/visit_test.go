package slab

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func lengthOf(b []byte) int { return int(binary.LittleEndian.Uint32(b)) }

// rewrite fills the block ref with a new random byte, or reallocates it if it cannot be written in place.
func (o *owner) rewrite(ref Ref) {
	x := o.blocks[ref]
	if !o.PrepareWrite(ref, x.n) {
		o.free(ref)
		o.alloc(x.n)
		return
	}
	x.fill = byte(o.r.IntN(128))
	b := o.Block(ref)[4:x.n]
	for i := range b {
		b[i] = x.fill
	}
	o.blocks[ref] = x
}

// visitor is a Visit with the blocks that it has yet to return.
type visitor struct {
	*Visit
	want map[block]int
	used Blocks
}

func (o *owner) begin() *visitor {
	v := &visitor{Visit: o.Visit(false, lengthOf), want: map[block]int{}}
	for _, x := range o.blocks {
		v.want[x]++
	}
	return v
}

// next reads a batch of blocks and removes them from v.want. It reports whether more remain.
func (v *visitor) next(t *testing.T, n int) (more bool) {
	waiting := v.saved.size
	v.used, more = v.Next(v.used, n)
	if v.used.size-waiting > 2*maxBlock {
		require.Fail(t, "Next copied too many bytes in one call")
	}
	for b := range v.used.All(lengthOf) {
		x := block{len(b), 0}
		if len(b) > 4 {
			x.fill = b[4]
		}
		if len(bytes.Trim(b[4:], string(rune(x.fill)))) != 0 {
			require.Fail(t, "the content of a visited block changed")
		}
		if len(b) == 4 {
			x.fill = v.fillOfEmpty()
		}
		if v.want[x] == 0 {
			require.Fail(t, "the visit returned a block that did not exist when it began", "%d bytes", x.n)
		}
		if v.want[x]--; v.want[x] == 0 {
			delete(v.want, x)
		}
	}
	return more
}

// fillOfEmpty returns the fill byte recorded for some expected block that consists only of its length.
func (v *visitor) fillOfEmpty() byte {
	for x := range v.want {
		if x.n == 4 {
			return x.fill
		}
	}
	return 0
}

// TestVisitSeesInitialBlocks modifies a heap during visits, some of which are closed early.
func TestVisitSeesInitialBlocks(t *testing.T) {
	whole := 0
	for seed := range uint64(12) {
		o := &owner{t: t, r: rand.New(rand.NewPCG(seed, 3)), blocks: map[Ref]block{}}
		var v *visitor
		for step := range 4000 {
			switch grow := step/700%2 == 0; {
			case len(o.blocks) == 0 || o.r.IntN(10) < 3 || grow && o.r.IntN(10) < 5:
				o.alloc(o.size())
			case o.r.IntN(3) == 0:
				o.rewrite(o.any())
			default:
				o.free(o.any())
			}
			if len(o.blocks) == 0 && o.r.IntN(2) == 0 {
				o.Clear()
			}
			switch {
			case v == nil && o.r.IntN(100) == 0:
				v = o.begin()
			case v != nil && o.r.IntN(8) == 0 && !v.next(t, 1+o.r.IntN(40)):
				require.Empty(t, v.want)
				v.Close()
				v = nil
				whole++
			case v != nil && o.r.IntN(500) == 0:
				v.Close()
				v = nil
			case v == nil && !o.Compacting() && len(o.chunks) > 0 && o.r.IntN(200) == 0:
				o.StartCompaction()
			case v == nil && o.Compacting() && o.r.IntN(4) == 0:
				o.evacuate()
			}
			if v != nil && o.NeedsCompaction() {
				require.Fail(t, "a heap must not request compaction during a visit")
			}
		}
		o.check()
	}
	require.Greater(t, whole, 40)
}

// TestWriteDuringVisitCopiesOneBlock overwrites every block twice while a visit is paused, and checks that each is
// saved once.
func TestWriteDuringVisitCopiesOneBlock(t *testing.T) {
	o := &owner{t: t, r: rand.New(rand.NewPCG(1, 4)), blocks: map[Ref]block{}}
	for range 10_000 {
		o.alloc(40)
	}
	v := o.begin()
	for range 2 {
		for ref := range o.blocks {
			before := v.saved.size
			o.rewrite(ref)
			require.LessOrEqual(t, v.saved.size-before, 40)
		}
	}
	require.Equal(t, 10_000*40, v.saved.size, "each block must be copied once")
	for v.next(t, 32) {
	}
	require.Empty(t, v.want)
}

// TestVisitSharesLargeBlocks checks that a visit aliases a large block instead of copying it.
func TestVisitSharesLargeBlocks(t *testing.T) {
	o := &owner{t: t, r: rand.New(rand.NewPCG(1, 5)), blocks: map[Ref]block{}}
	o.alloc(1 << 20)
	ref := o.any()
	v := o.Visit(false, lengthOf)
	require.False(t, o.PrepareWrite(ref, 1<<20), "a large block must not be written in place during a visit")
	memory := &o.Block(ref)[0]
	o.free(ref)
	read, _ := v.Next(Blocks{}, 10)
	for b := range read.All(lengthOf) {
		require.Same(t, memory, &b[0])
	}
	require.Zero(t, read.size)
	v.Close()
	o.alloc(1 << 20)
	require.True(t, o.PrepareWrite(o.any(), 1<<20))
}
