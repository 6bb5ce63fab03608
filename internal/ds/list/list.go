// Package list implements the Redis list type as an unrolled list, similar to Redis's quicklist: a deque of blocks,
// each a pointer-free packed sequence. Operations at both ends are O(1).
//
//	blocks  | start -3 |  | start 477 |  | start 960 | ...
//	          elements      elements       elements
//
// Each block stores the position of its first element relative to an arbitrary origin, so an index is found by
// binary search. A range is returned as one run per block. To copy the elements, the caller copies a run's bytes in
// one operation and splits them by their lengths.
//
// A push copies the element, and a push or pop updates the totals on which OBJECT ENCODING and the memory limit depend.
// Both are therefore slower than in a ring buffer of strings, which stores only pointers and never releases memory.
//
// A List is not safe for concurrent use. The zero value is an empty list.
package list

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/packed"
)

// maxBlock is the maximum size of a block in bytes, unless it holds a longer element. The size keeps the overhead
// per element low, while an edit in the middle moves at most longBlock bytes. The last block of a list starts
// smaller and grows.
const (
	maxBlock = 8 << 10
	minBlock = 64
	// longBlock is the size to which edits in the middle may grow a block. Elements are never pushed into a larger
	// block, even if it has free space.
	longBlock = 2 * maxBlock
)

// Limits holds the threshold above which a list's encoding changes from "listpack" to "quicklist".
type Limits struct {
	Size int // list-max-listpack-size: elements if positive, -1 to -5 for 4 to 64 KiB
}

// DefaultLimits returns Redis's default limits.
func DefaultLimits() Limits { return Limits{Size: -2} }

// List is a sequence of byte strings.
type List struct {
	blocks    packed.Deque[block]
	count     int
	bytes     int64  // memory of all blocks
	packed    int    // total size of the elements in listpack encoding
	quicklist bool   // the reported encoding is "quicklist"
	visit     *Visit // the open visit to notify of changes, or nil
}

// block holds consecutive elements. Its position is relative to an arbitrary origin, so a push at the front only
// decrements the start of the first block.
type block struct {
	packed.Seq
	start int // position of the first element
}

// New returns an empty list.
func New() *List { return new(List) }

// Reuse makes a list that has become empty equivalent to a new one. It retains the capacity of the deque.
func (l *List) Reuse() { *l = List{blocks: l.blocks} }

// Len returns the number of elements.
func (l *List) Len() int { return l.count }

// Bytes returns the estimated heap memory of the list. O(1).
func (l *List) Bytes() int64 {
	return int64(unsafe.Sizeof(*l)) + l.bytes + int64(l.blocks.Cap())*int64(unsafe.Sizeof(block{}))
}

// change calls f, which modifies b, and updates the list's memory accounting.
func (l *List) change(b *block, f func()) {
	l.bytes -= b.Bytes()
	f()
	l.bytes += b.Bytes()
}

// PushAll pushes a copy of each element, in order, at the back or the front, and updates the encoding. Amortized
// O(1) per element.
func (l *List) PushAll(back bool, elements [][]byte, lim Limits) {
	bytes := 0
	for _, v := range elements {
		bytes += len(v)
	}
	l.BeforeAdd(len(elements), bytes, lim)
	for _, v := range elements {
		l.Push(back, v)
	}
}

// Push adds a copy of v at the back or the front. Amortized O(1).
func (l *List) Push(back bool, v []byte) {
	if l.visit != nil {
		l.prepareWriteEnd(back)
	}
	b := l.end(back)
	if b == nil || !b.CanPush(back, len(v)) || b.Bytes() > longBlock {
		b = l.reserve(b, back, len(v))
	}
	b.Push(back, v)
	if !back {
		b.start--
	}
	l.count++
	l.packed += packed.ListpackSize(v)
}

// prepareWrite must be called before the block with the given index is modified. If a snapshot iteration is in
// progress, it saves the block's old contents for that iteration.
func (l *List) prepareWrite(block int) {
	if l.visit != nil {
		l.visit.save(block)
	}
}

// prepareWriteEnd saves the block at one end of the list for a snapshot iteration in progress, before the block is
// modified. It saves the last block if back is true, and the first block otherwise.
func (l *List) prepareWriteEnd(back bool) {
	n := l.blocks.Len()
	if back {
		l.prepareWrite(n - 1)
	} else {
		l.prepareWrite(0)
	}
}

// end returns the last block if back is true, and the first block otherwise. It returns nil if there are no blocks.
func (l *List) end(back bool) *block {
	switch n := l.blocks.Len(); {
	case n == 0:
		return nil
	case back:
		return l.blocks.At(n - 1)
	}
	return l.blocks.At(0)
}

// reserve returns a block with space for an element of n bytes at the back of the list or, if back is false, at the
// front. b is the block now at that end, or nil. reserve either grows b or adds a new block.
func (l *List) reserve(b *block, back bool, n int) *block {
	size := minBlock
	if b != nil && b.Bytes() > longBlock {
		b = nil // the new block starts small, because the next element may be long too
	}
	if b != nil {
		size = l.grownSize(b, n)
		if size == 0 && b.Len() > 0 {
			b = nil
			size = int(min(max(l.bytes/8, maxBlock/8), maxBlock))
		}
	}
	if b == nil {
		b = l.addEnd(back)
	}
	l.change(b, func() { b.Resize(back, max(size, b.SizeWith(n)), n) })
	return b
}

// Expect preallocates the first block of an empty list for n elements, up to maxBlock bytes. bytes is their total
// length, and longest is the length of the longest one.
func (l *List) Expect(n, bytes, longest int) {
	if l.blocks.Len() > 0 || longest > maxBlock/2 {
		return
	}
	b := l.addEnd(true)
	l.change(b, func() { b.Resize(true, min(bytes+n, maxBlock), longest) })
}

// addEnd adds an empty block at the back or the front and returns it.
func (l *List) addEnd(back bool) *block {
	switch n := l.blocks.Len(); {
	case n == 0:
		l.blocks.PushBack(block{})
	case back:
		last := l.blocks.At(n - 1)
		l.blocks.PushBack(block{start: last.start + last.Len()})
	default:
		l.blocks.PushFront(block{start: l.blocks.At(0).start})
		if l.visit != nil {
			l.visit.inserted(0)
		}
	}
	return l.end(back)
}

// grownSize returns the buffer size that block b should have before an element of n bytes is added to it. That is
// the current size if a quarter of the buffer would still be free afterwards, and otherwise a larger size.
// grownSize returns 0 if b cannot grow enough, in which case the element belongs in a new block.
func (l *List) grownSize(b *block, n int) int {
	size := int(b.Bytes())
	need := b.SizeWith(n)
	switch {
	case need <= size/4*3:
		return size
	case size >= maxBlock || need > maxBlock:
		return 0
	}
	return min(size+size/2, maxBlock)
}

// find returns the index of the block that holds element i, and the element's index in that block.
func (l *List) find(i int) (at, in int) {
	index := l.blocks.At(0).start + i
	low := 0
	high := l.blocks.Len() - 1
	if last := l.blocks.At(high); index-last.start >= 0 { // subtract, because positions may overflow
		return high, index - last.start
	}
	for low < high-1 {
		if mid := (low + high) / 2; index-l.blocks.At(mid).start >= 0 {
			low = mid
		} else {
			high = mid
		}
	}
	return low, index - l.blocks.At(low).start
}

// renumber recomputes the start field (the position of the first element) of block i and all later blocks. Block 0
// is never changed.
func (l *List) renumber(i int) {
	for i = max(i, 1); i < l.blocks.Len(); i++ {
		before := l.blocks.At(i - 1)
		l.blocks.At(i).start = before.start + before.Len()
	}
}

// Index returns element i. The result is valid until the list is modified. O(log n).
func (l *List) Index(i int) []byte {
	block, at := l.find(i)
	return l.blocks.At(block).At(at)
}

// Set replaces element i by a copy of v.
func (l *List) Set(i int, v []byte) {
	block, at := l.find(i)
	l.prepareWrite(block)
	b := l.blocks.At(block)
	l.packed += packed.ListpackSize(v) - packed.ListpackSize(b.At(at))
	l.change(b, func() { b.Set(at, v) })
	l.halve(block)
}

// Insert inserts a copy of v before element i. If i equals Len, it appends.
func (l *List) Insert(i int, v []byte) {
	if i == 0 || i == l.count {
		l.Push(i != 0, v)
		return
	}
	block, at := l.find(i)
	l.prepareWrite(block)
	b := l.blocks.At(block)
	l.change(b, func() { b.Insert(at, v) })
	l.count++
	l.packed += packed.ListpackSize(v)
	l.halve(block)
	l.renumber(block + 1)
}

// halve splits the block with the given index in half, recursively, until each resulting block has at most
// longBlock bytes or only one element.
func (l *List) halve(block int) {
	if b := l.blocks.At(block); b.SizeWith(0) > longBlock && b.Len() > 1 {
		l.split(block, b.Len()/2)
		l.halve(block + 1)
		l.halve(block)
	}
}

// split splits block i in two. The parameter at is the index of the first element that moves to the new block,
// which becomes block i+1. The caller must have called prepareWrite(i).
func (l *List) split(i, at int) {
	b := l.blocks.At(i)
	rest := block{start: b.start + at}
	b.Each(at, true, func(v []byte) bool {
		rest.PushBack(v)
		return true
	})
	l.change(b, func() {
		b.Delete(at, b.Len()-at)
		b.Resize(true, b.SizeWith(0), 0)
	})
	l.bytes += rest.Bytes()
	l.blocks.Insert(i+1, rest)
	if l.visit != nil {
		l.visit.inserted(i + 1)
	}
}

// Delete removes n elements starting at index i. O(Len/500 + n).
func (l *List) Delete(i, n int) {
	if n == l.count {
		l.reset()
		return
	}
	if n == 1 && (i == 0 || i == l.count-1) {
		l.Pop(i > 0)
		return
	}
	block, at := l.find(i)
	empty := 0
	for j := block; n > 0; j++ {
		l.prepareWrite(j)
		b := l.blocks.At(j)
		take := min(n, b.Len()-at)
		l.deleteInBlock(b, at, take)
		n -= take
		at = 0
		if b.Len() > 0 {
			continue
		}
		if empty == 0 {
			block = j
		}
		empty++
		l.bytes -= b.Bytes()
	}
	if empty > 0 {
		l.drop(block, empty)
	}
	l.renumber(block)
}

// Pop removes and returns the last element if back is true, and the first element otherwise. The result is valid
// until the list is modified again. Amortized O(1).
func (l *List) Pop(back bool) []byte {
	if l.visit != nil {
		l.prepareWriteEnd(back)
	}
	b := l.end(back)
	v := b.Pop(back)
	if !back {
		b.start++
	}
	l.packed -= packed.ListpackSize(v)
	l.count--
	if b.Len() == 0 {
		l.dropEnd(back)
	}
	if l.bytes > 4*int64(l.packed)+minBlock {
		l.shrinkEnds()
	}
	return v
}

// shrinkEnds releases the unused memory of the first and the last block. Pop calls it only if the list as a whole is
// sparse, because a long list will soon drop the block from which it pops.
func (l *List) shrinkEnds() {
	if l.count == 0 {
		return
	}
	for _, b := range [...]*block{l.end(false), l.end(true)} {
		l.change(b, b.Shrink)
	}
}

// dropEnd removes the last block if back is true, and the first block otherwise.
func (l *List) dropEnd(back bool) {
	block := 0
	if back {
		block = l.blocks.Len() - 1
	}
	l.bytes -= l.blocks.At(block).Bytes()
	l.drop(block, 1)
}

// drop removes n consecutive blocks from the list, starting with the given block index. The caller must have called
// prepareWrite for each of them.
func (l *List) drop(block, n int) {
	l.blocks.Delete(block, n)
	if l.visit != nil {
		l.visit.deleted(block, n)
	}
}

// DeleteAll removes the elements with the given indexes, which must be ascending. O(Len/500 + len(indexes)).
func (l *List) DeleteAll(indexes []int) {
	if len(indexes) == l.count {
		l.reset()
		return
	}
	if l.visit != nil {
		l.visit.saveAll() // no more work than the loop below
	}
	first := 0
	kept := 0
	for i := range l.blocks.Len() {
		b := l.blocks.At(i)
		n := b.Len()
		for gone := 0; len(indexes) > 0 && indexes[0] < first+n; gone++ {
			l.deleteInBlock(b, indexes[0]-first-gone, 1)
			indexes = indexes[1:]
		}
		first += n
		if b.Len() == 0 {
			l.bytes -= b.Bytes()
			continue
		}
		*l.blocks.At(kept) = *b
		kept++
	}
	l.blocks.Delete(kept, l.blocks.Len()-kept)
	l.renumber(1)
}

func (l *List) reset() {
	if l.visit != nil {
		l.visit.Close() // the visit takes ownership of the blocks
	}
	*l = List{quicklist: l.quicklist}
}

// deleteInBlock removes n elements of b starting at index at, and updates the list's totals.
func (l *List) deleteInBlock(b *block, at, n int) {
	left := n
	b.Each(at, true, func(v []byte) bool {
		l.packed -= packed.ListpackSize(v)
		left--
		return left > 0
	})
	l.count -= n
	l.change(b, func() { b.Delete(at, n) })
}

// Each calls fn with the elements starting at index i, forward or backward, until fn returns false. The elements
// alias the list's memory, and fn must not modify the list.
func (l *List) Each(i int, forward bool, fn func(v []byte) bool) {
	if i < 0 || i >= l.count {
		return
	}
	step := 1
	if !forward {
		step = -1
	}
	block, at := l.find(i)
	for {
		if !l.blocks.At(block).Each(at, forward, fn) {
			return
		}
		block += step
		if block < 0 || block >= l.blocks.Len() {
			return
		}
		at = 0
		if !forward {
			at = l.blocks.At(block).Len() - 1
		}
	}
}

// Find calls fn with the index of each element that equals v, until fn returns false. It examines the first n elements
// or, if forward is false, the last n in reverse order. fn must not modify the list.
func (l *List) Find(v []byte, n int, forward bool, fn func(i int) bool) {
	blocks := l.blocks.Len()
	for k := 0; k < blocks && n > 0; k++ {
		b := l.blocks.At(k)
		if !forward {
			b = l.blocks.At(blocks - 1 - k)
		}
		if !b.Find(v, min(n, b.Len()), forward, func(i int) bool { return fn(b.start - l.blocks.At(0).start + i) }) {
			return
		}
		n -= b.Len()
	}
}

// Runs passes n consecutive elements, starting at index i, to fn. It calls fn once for each storage block, with the
// elements that lie in that block. fn must not modify the list.
func (l *List) Runs(i, n int, fn func(r packed.Run)) {
	if n <= 0 {
		return
	}
	block, at := l.find(i)
	for n > 0 {
		b := l.blocks.At(block)
		take := min(n, b.Len()-at)
		fn(b.Run(at, take))
		n -= take
		block++
		at = 0
	}
}

// Share returns a read-only snapshot of the blocks that hold the n elements from index i on, and the index of the first
// of those elements in it. n must be positive. The blocks are shared by copy-on-write, so Share counts as a write to l,
// and takes O(1) per block.
func (l *List) Share(i, n int) (snapshot *List, first int) {
	snapshot = New()
	at, first := l.find(i)
	for ; snapshot.count < first+n; at++ {
		b := l.blocks.At(at)
		snapshot.blocks.PushBack(block{b.Share(), b.start})
		snapshot.count += b.Len()
		snapshot.bytes += b.Bytes()
	}
	return snapshot, first
}

// Clone returns a deep copy of the list.
func (l *List) Clone() *List {
	c := *l
	c.visit = nil
	c.blocks = l.blocks.Clone()
	c.bytes = 0
	for i := range c.blocks.Len() {
		b := c.blocks.At(i)
		b.Seq = b.Clone()
		c.bytes += b.Bytes()
	}
	return &c
}
