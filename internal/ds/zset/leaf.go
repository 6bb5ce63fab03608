package zset

import "unsafe"

// A leaf is a node of height 0. It contains no pointers.

// leafCapacities lists the capacities of leaves in entries, chosen to fill Go's allocation size classes. A full
// leaf is reallocated with the next capacity, so that a leaf is not half empty after a split.
var leafCapacities = [...]int{15, 25, 35, 45, 60}

// maxLeafEntries is the maximum number of entries in a leaf.
const maxLeafEntries = 60

// leafCapacity returns the smallest leaf capacity that holds n entries.
func leafCapacity(n int) int {
	for _, capacity := range leafCapacities {
		if n <= capacity {
			return capacity
		}
	}
	panic("zset: too many entries for a leaf")
}

// newLeaf returns an empty leaf with capacity for at least n entries.
func (t *tree) newLeaf(n int) *node {
	l := makeLeaf(leafCapacity(n))
	t.leaves++
	t.leafBytes += l.bytes()
	return l
}

func makeLeaf(capacity int) *node {
	memory := make([]uint64, (nodeHeaderSize+capacity*entrySize+7)/8)
	l := (*node)(unsafe.Pointer(&memory[0]))
	l.capacity = uint16(capacity)
	return l
}

// bytes returns the allocation size of the leaf r.
func (r *node) bytes() int64 { return (int64(nodeHeaderSize+int(r.capacity)*entrySize) + 127) &^ 127 }

// leafForWrite returns a leaf with the right capacity for n entries, to use in place of l. That is l itself unless
// l is too small or more than twice as large as needed, in which case a resized copy replaces it in the tree. w is
// the path to l. Call it before adding entries to a leaf or removing them.
func (t *tree) leafForWrite(w treePath, l *node, n int) *node {
	if capacity := int(l.capacity); n <= capacity && (2*n >= capacity || capacity == leafCapacities[0]) {
		return l
	}
	twin := t.newLeaf(max(n, int(l.count)))
	twin.appendFrom(l, 0)
	t.release(l)
	t.replace(w, twin)
	return twin
}

// singleLeaf returns a new leaf that contains only c.
func (t *tree) singleLeaf(c cell) *node {
	l := t.newLeaf(1)
	l.insertAt(0, c)
	return l
}

// splitLeaf splits the full leaf l into two new leaves, and inserts c at the position that was index at in l.
func (t *tree) splitLeaf(l *node, at int, c cell) (left, right *node) {
	const half = maxLeafEntries / 2
	left = t.newLeaf(half + 1)
	right = t.newLeaf(maxLeafEntries - half + 1)
	right.appendFrom(l, half)
	l.count = half
	left.appendFrom(l, 0)
	t.release(l)
	if at <= half {
		left.insertAt(at, c)
	} else {
		right.insertAt(at-half, c)
	}
	return left, right
}
