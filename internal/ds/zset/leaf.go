package zset

import "unsafe"

// A leaf is a run without pointers.

// leafCapacities are how many entries leaves have room for: as many as fit the sizes that Go
// cuts memory into. A leaf that is full moves to the next, so that one that was split is
// not half empty.
var leafCapacities = [...]int{15, 25, 35, 45, 60}

// maxLeafEntries is the most entries of a leaf.
const maxLeafEntries = 60

// leafCapacity is the least room for n entries.
func leafCapacity(n int) int {
	for _, room := range leafCapacities {
		if n <= room {
			return room
		}
	}
	panic("zset: too many entries for a leaf")
}

// newLeaf makes an empty leaf with room for n entries.
func (t *tree) newLeaf(n int) *node {
	l := makeLeaf(leafCapacity(n))
	t.leaves++
	t.leafBytes += l.bytes()
	return l
}

func makeLeaf(room int) *node {
	memory := make([]uint64, (nodeHeaderSize+room*entrySize+7)/8)
	l := (*node)(unsafe.Pointer(&memory[0]))
	l.capacity = uint16(room)
	return l
}

// bytes is the memory that Go gives for a leaf.
func (r *node) bytes() int64 { return (int64(nodeHeaderSize+int(r.capacity)*entrySize) + 127) &^ 127 }

// leafForWrite is the leaf to write to where the one at the end of a way is about to have n
// entries: every change of a leaf that is in the tree begins here. It is another leaf, with
// the same entries, if the room is too small or twice too large.
func (t *tree) leafForWrite(w treePath, l *node, n int) *node {
	if room := int(l.capacity); n <= room && (2*n >= room || room == leafCapacities[0]) {
		return l
	}
	twin := t.newLeaf(max(n, int(l.n)))
	twin.appendFrom(l, 0)
	t.release(l)
	t.replace(w, twin)
	return twin
}

// singleLeaf is a leaf with one entry.
func (t *tree) singleLeaf(c cell) *node {
	l := t.newLeaf(1)
	l.insertAt(0, c)
	return l
}

// splitLeaf divides a full leaf, and something new at a place, among two.
func (t *tree) splitLeaf(l *node, at int, c cell) (left, right *node) {
	const half = maxLeafEntries / 2
	left, right = t.newLeaf(half+1), t.newLeaf(maxLeafEntries-half+1)
	right.appendFrom(l, half)
	l.n = half
	left.appendFrom(l, 0)
	t.release(l)
	if at <= half {
		left.insertAt(at, c)
	} else {
		right.insertAt(at-half, c)
	}
	return left, right
}
