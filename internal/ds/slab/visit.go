package slab

import "iter"

// Visit is an incremental iterator over a snapshot of a heap. It copies the blocks that existed when it began, a
// batch at a time, while the heap changes:
//
//	chunk   [ read  read | not yet    new    saved   not yet | ...
//	                       ▲ at       └──── skipped ────┘
//
// The visit traverses the chunks in memory order. Before an unread block is freed or written to (Heap.Free,
// Heap.PrepareWrite), its preimage is saved. New and saved blocks are marked in a bitmap with one bit per unit, and
// skipped. A write therefore costs one copy of one block, and the heap is never copied as a whole. Large blocks are
// shared instead of copied, and must not be written to during a visit; see Heap.PrepareWrite.
//
// Compaction is suspended while a visit is open.
type Visit struct {
	heap   *Heap
	length func(block []byte) int
	at     blockPos
	ends   [regions]blockPos     // the end of each region when the visit began
	skip   map[blockPos]*unitSet // blocks that are new or saved, by chunk
	saved  Blocks
	spare  *page
}

// blockPos is the position of a block in traversal order: first the previous era, then the current era, then the
// large blocks. Within a region, blocks are ordered by unit or index.
type blockPos uint64

const (
	oldRegion = iota
	currentRegion
	largeRegion
	regions

	regionBits = 32
)

func makePos(region int, at uint32) blockPos { return blockPos(region)<<regionBits | blockPos(at) }

func (p blockPos) region() int { return int(p >> regionBits) }
func (p blockPos) index() int  { return int(uint32(p)) }
func (p blockPos) chunk() int  { return p.index() >> chunkBits }
func (p blockPos) unit() int   { return p.index() & (1<<chunkBits - 1) }

// unitSet is a bitmap with one bit per unit of a chunk.
type unitSet [1 << chunkBits / 64]uint64

// Visit starts an incremental iteration over a snapshot of the heap. Only one visit may be open at a time, and the
// caller must Close it. length must return the length of the block at the start of its argument. O(1).
//
// If fixed is true, the caller guarantees that the heap does not change during the visit. Visit then does not
// modify the heap, so other goroutines may read it concurrently.
func (h *Heap) Visit(fixed bool, length func(block []byte) int) *Visit {
	v := &Visit{heap: h, length: length}
	v.ends = [regions]blockPos{
		makePos(oldRegion, uint32(len(h.old)<<chunkBits)),
		makePos(currentRegion, 0),
		makePos(largeRegion, uint32(len(h.large))),
	}
	if n := len(h.chunks); n > 0 {
		v.ends[currentRegion] += blockPos((n-1)<<chunkBits + h.end)
	}
	if !fixed {
		h.visit = v
	}
	return v
}

// Close ends the snapshot's tracking of changes to the heap. v remains readable as long as the heap does not
// change.
func (v *Visit) Close() {
	if v.heap != nil && v.heap.visit == v {
		v.heap.visit = nil
	}
}

// Next returns the next batch of the snapshot, and reports whether more may follow. The batch has copies of up to n
// blocks, plus the old contents of blocks that were modified since the last call. The parameter used is the
// previous batch, whose memory is recycled, or the zero Blocks. The caller must hold the heap's lock, but needs no
// lock to read the result.
//
// Large blocks are shared with the heap instead of copied, and the heap must not modify them while the caller
// reads. The heap learns that the caller has finished only from the next call to Next. To force that call, Next
// reports true for any batch with a large block, even the last batch.
func (v *Visit) Next(used Blocks, n int) (read Blocks, more bool) {
	v.recycle(used)
	size := v.saved.size
	more = true
	for ; more && n > 0 && v.saved.size-size < maxBlock; n-- {
		more = v.step()
	}
	read = v.saved
	v.saved = Blocks{}
	return read, more || len(read.large) > 0
}

// recycle keeps one buffer of a batch that the caller has finished with, for reuse by the next batch. The last one is
// the largest, so it soon holds a whole batch.
func (v *Visit) recycle(used Blocks) {
	if p := used.last; p != nil {
		p.bytes = p.bytes[:0]
		p.next = nil
		v.spare = p
	}
}

// step advances the iteration by one block and adds that block to the batch. It leaves out a block that is free,
// newer than the snapshot, or already saved. It returns false at the end of the snapshot.
func (v *Visit) step() bool {
	chunk, ok := v.seek()
	if !ok {
		return false
	}
	p := v.at
	if p.region() == largeRegion {
		v.at++
		if chunk != nil && !v.skips(p) {
			v.saved.share(chunk)
		}
		return true
	}
	b := chunk[p.unit()*unit:]
	if b[0] == Free {
		v.at += blockPos(int(b[1]) | int(b[2])<<8)
		return true
	}
	n := v.length(b)
	v.at += blockPos(Size(n) / unit)
	if !v.skips(p) {
		v.copy(b[:n])
	}
	return true
}

// seek moves the iteration to the next block and returns the memory chunk that contains it. A large block has no
// chunk, so seek returns the block itself, or nil if it was freed. ok is false at the end of the snapshot.
func (v *Visit) seek() (chunk []byte, ok bool) {
	for v.heap != nil && v.at < v.ends[largeRegion] {
		r := v.at.region()
		switch {
		case v.at >= v.ends[r]:
			v.at = makePos(r+1, 0)
			continue
		case r == largeRegion:
			return v.heap.large[v.at.index()], true
		case v.at.index() == 0:
			v.at++ // unit 0 is unused
			continue
		}
		chunk := v.heap.chunkAt(v.at)
		if v.at.unit()*unit < len(chunk) {
			return chunk, true
		}
		delete(v.skip, v.at>>chunkBits)
		v.at = makePos(r, uint32((v.at.chunk()+1)<<chunkBits))
	}
	return nil, false
}

// chunkAt returns the chunk that contains position p, or nil if compaction has released that chunk.
func (h *Heap) chunkAt(p blockPos) []byte {
	if p.region() == oldRegion {
		return h.old[p.chunk()]
	}
	return h.chunks[p.chunk()]
}

// posOf returns the position of block r in the order in which v iterates over the heap.
func (v *Visit) posOf(r Ref) blockPos {
	switch {
	case r&largeBit != 0:
		return makePos(largeRegion, uint32(r&^largeBit))
	case r&eraBit == v.heap.era:
		return makePos(currentRegion, uint32(r&^eraBit))
	}
	return makePos(oldRegion, uint32(r&^eraBit))
}

// skips reports whether the iteration must skip the block at p, because the block is newer than the snapshot or its
// old contents are already saved.
func (v *Visit) skips(p blockPos) bool {
	set := v.skip[p>>chunkBits]
	return set != nil && set[p.unit()/64]>>(p.unit()%64)&1 != 0
}

// markSkip makes the iteration skip the block at p, because the block is newer than the snapshot or its old
// contents are already saved.
func (v *Visit) markSkip(p blockPos) {
	passed := p < v.at && p.region() != largeRegion
	if p >= v.ends[p.region()] || passed {
		return // the visit will not reach this position
	}
	set := v.skip[p>>chunkBits]
	if set == nil {
		if v.skip == nil {
			v.skip = map[blockPos]*unitSet{}
		}
		set = new(unitSet)
		v.skip[p>>chunkBits] = set
	}
	set[p.unit()/64] |= 1 << (p.unit() % 64)
}

// had reports whether the block at p existed when the snapshot was taken, and its old contents have not been saved
// yet.
func (v *Visit) had(p blockPos) bool { return p < v.ends[p.region()] && !v.skips(p) }

// save preserves the current contents of block r, which has n bytes, for the snapshot. It does nothing if the
// iteration no longer needs the block.
func (v *Visit) save(r Ref, n int) {
	p := v.posOf(r)
	if p < v.at || !v.had(p) {
		return
	}
	if r&largeBit != 0 {
		v.saved.share(v.heap.large[p.index()])
	} else {
		v.copy(v.heap.Block(r)[:n])
	}
	v.markSkip(p)
}

// copy adds a copy of the block b to the next batch.
func (v *Visit) copy(b []byte) {
	if v.saved.first == nil && v.spare != nil {
		v.saved.first = v.spare
		v.saved.last = v.spare
		v.spare = nil
	}
	v.saved.copy(b)
}

// NeedsCompaction reports whether the owner should call StartCompaction or Evacuate. That is the case if the heap
// is mostly unused or already being compacted, but never during a snapshot iteration.
func (h *Heap) NeedsCompaction() bool { return h.visit == nil && (h.Compacting() || h.Sparse()) }

// PrepareWrite must be called before writing to block r, which has n bytes, so that a snapshot iteration in
// progress can save the old contents. It returns false for a large block that the iteration shares; the caller must
// then allocate a new block instead of writing in place.
func (h *Heap) PrepareWrite(r Ref, n int) bool { return h.visit == nil || h.visit.prepareWrite(r, n) }

func (v *Visit) prepareWrite(r Ref, n int) bool {
	if r&largeBit != 0 {
		return !v.had(v.posOf(r))
	}
	v.save(r, n)
	return true
}

// Clear frees all memory and resets the heap. If a snapshot iteration is in progress, all blocks must have been
// freed first.
func (h *Heap) Clear() {
	if h.visit != nil {
		h.visit.heap = nil // every block was freed, and therefore saved
	}
	*h = Heap{}
}

// Blocks is an unordered batch of blocks returned by Visit.Next.
type Blocks struct {
	first, last *page
	large       [][]byte
	size        int // bytes copied
}

// page holds copies of blocks contiguously, each padded to whole units.
type page struct {
	bytes []byte
	next  *page
}

const minPage = 1 << 10

func (b *Blocks) share(block []byte) { b.large = append(b.large, block) }

func (b *Blocks) copy(block []byte) {
	n := (len(block) + unit - 1) &^ (unit - 1)
	if p := b.last; p == nil || cap(p.bytes)-len(p.bytes) < n {
		capacity := minPage
		if p != nil {
			capacity = min(2*cap(p.bytes), chunkSize)
		}
		b.grow(max(capacity, n))
	}
	p := b.last
	at := len(p.bytes)
	p.bytes = p.bytes[:at+n]
	copy(p.bytes[at:], block)
	b.size += n
}

func (b *Blocks) grow(capacity int) {
	p := &page{bytes: make([]byte, 0, capacity)}
	if b.last == nil {
		b.first = p
	} else {
		b.last.next = p
	}
	b.last = p
}

// All returns an iterator over the blocks. length must return the length of the block at the start of its argument.
func (b Blocks) All(length func(block []byte) int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for p := b.first; p != nil; p = p.next {
			for rest := p.bytes; len(rest) > 0; {
				n := length(rest)
				if !yield(rest[:n]) {
					return
				}
				rest = rest[(n+unit-1)&^(unit-1):]
			}
		}
		for _, block := range b.large {
			if !yield(block[:length(block)]) {
				return
			}
		}
	}
}
