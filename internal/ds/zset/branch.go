package zset

import "unsafe"

// fanout is the maximum number of children of a branch, chosen to fill one of Go's allocation size classes.
const fanout = 61

// branch is an internal node of the B+tree. For each child it stores the smallest entry, in the padding after the
// embedded node, and the number of entries in the subtree. The children are either all leaves or all branches.
type branch struct {
	node
	_      [fanout * entrySize]byte
	counts [fanout]int32
	kids   [fanout]*node
}

// newBranch returns an empty branch of the given height. Leaves have height 0.
func (t *tree) newBranch(height uint16) *branch {
	b := new(branch)
	b.capacity = fanout
	b.height = height
	t.branches++
	return b
}

// branch converts r, which must not be a leaf, to the branch that embeds it.
func (r *node) branch() *branch { return (*branch)(unsafe.Pointer(r)) }

// size returns the number of entries in the subtree rooted at r.
func (r *node) size() (n int32) {
	if r.height == 0 {
		return r.count
	}
	b := r.branch()
	for _, c := range b.counts[:b.count] {
		n += c
	}
	return n
}

// refresh recomputes the smallest entry and the count that b stores for child i.
func (b *branch) refresh(i int) {
	b.set(i, b.kids[i].cell(0))
	b.counts[i] = b.kids[i].size()
}

// insertChild inserts kid at index i. The branch must not be full.
func (b *branch) insertChild(i int, kid *node) {
	insert(b.counts[:b.count+1], i, kid.size())
	insert(b.kids[:b.count+1], i, kid)
	b.insertAt(i, kid.cell(0))
}

// removeChild removes child i.
func (b *branch) removeChild(i int) {
	copy(b.counts[i:], b.counts[i+1:b.count])
	copy(b.kids[i:], b.kids[i+1:b.count])
	b.kids[b.count-1] = nil
	b.removeAt(i)
}

// moveChildren moves the children of b at index start and above to the end of dst.
func (b *branch) moveChildren(start int, dst *branch) {
	copy(dst.counts[dst.count:], b.counts[start:b.count])
	copy(dst.kids[dst.count:], b.kids[start:b.count])
	clear(b.kids[start:b.count])
	dst.appendFrom(&b.node, start)
	b.count = int32(start)
}

// splitAt returns the index at which to split a full B+tree branch that is about to receive a new child. The
// parameter at is the index of the new child. The parameter first is true if that child will be the leftmost node
// of its tree level, and inner is true unless the branch is the rightmost node of its own level.
//
// Normally the result is the middle of the branch. If the child will be the leftmost or rightmost node of its
// level, the result is the child's index instead, so that a series of ascending or descending insertions leaves
// full branches rather than half-empty ones.
func splitAt(at int, first, inner bool) int {
	last := at == fanout && !inner
	if first || last {
		return at
	}
	return fanout / 2
}

// split splits the full branch b and returns the new right half, which takes the children at index start and above.
// It then inserts kid into the appropriate half; the parameter at is the index that kid would have had in b.
func (t *tree) split(b *branch, at int, kid *node, start int) *node {
	right := t.newBranch(b.height)
	b.moveChildren(start, right)
	if at < int(b.count) {
		b.insertChild(at, kid)
	} else {
		right.insertChild(at-int(b.count), kid)
	}
	return &right.node
}

// mergeChildren merges child i of b with its right sibling if together they fill at most half a node, and reports
// whether it did. w is the path to b.
func (t *tree) mergeChildren(w treePath, b *branch, i int) bool {
	if i < 0 || i+1 >= int(b.count) {
		return false
	}
	left, right := b.counts[i], b.counts[i+1]
	if b.height > 1 {
		left, right = b.kids[i].count, b.kids[i+1].count
	}
	if left+right > fanout/2 {
		return false
	}
	to, from := b.kids[i], b.kids[i+1]
	if b.height > 1 {
		from.branch().moveChildren(0, to.branch())
	} else {
		t.leafForWrite(append(w, pathStep{b, i}), to, int(left+right)).appendFrom(from, 0)
	}
	b.counts[i] += b.counts[i+1]
	t.release(b.kids[i+1])
	b.removeChild(i + 1)
	return true
}

// clone returns a deep copy of the subtree rooted at r.
func (r *node) clone() *node {
	if r.height == 0 {
		l := makeLeaf(int(r.capacity))
		l.appendFrom(r, 0)
		return l
	}
	twin := *r.branch()
	for i, kid := range twin.kids[:twin.count] {
		twin.kids[i] = kid.clone()
	}
	return &twin.node
}
