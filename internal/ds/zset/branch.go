package zset

import "unsafe"

// fanout is the most children of a branch: as many as fit one of the sizes that Go cuts
// memory into.
const fanout = 61

// branch is the run of its children's least entries, which has its room in the branch, and
// how many entries are below each. They are all leaves or all branches.
type branch struct {
	node
	_      [fanout * entrySize]byte
	counts [fanout]int32
	kids   [fanout]*node
}

// newBranch makes an empty branch for children of a height below its own.
func (t *tree) newBranch(height uint16) *branch {
	b := new(branch)
	b.capacity, b.height = fanout, height
	t.branches++
	return b
}

// branch is the branch of a run that is no leaf.
func (r *node) branch() *branch { return (*branch)(unsafe.Pointer(r)) }

// size is how many entries there are in a node and below.
func (r *node) size() (n int32) {
	if r.height == 0 {
		return r.n
	}
	b := r.branch()
	for _, c := range b.counts[:b.n] {
		n += c
	}
	return n
}

// refresh brings what a branch knows of a child up to date.
func (b *branch) refresh(i int) {
	b.set(i, b.kids[i].cell(0))
	b.counts[i] = b.kids[i].size()
}

// insertChild puts a child at a place; there is room.
func (b *branch) insertChild(i int, kid *node) {
	insert(b.counts[:b.n+1], i, kid.size())
	insert(b.kids[:b.n+1], i, kid)
	b.insertAt(i, kid.cell(0))
}

// removeChild takes a child out.
func (b *branch) removeChild(i int) {
	copy(b.counts[i:], b.counts[i+1:b.n])
	copy(b.kids[i:], b.kids[i+1:b.n])
	b.kids[b.n-1] = nil
	b.removeAt(i)
}

// moveChildren moves the children from a place on behind those of another branch.
func (b *branch) moveChildren(from int, to *branch) {
	copy(to.counts[to.n:], b.counts[from:b.n])
	copy(to.kids[to.n:], b.kids[from:b.n])
	clear(b.kids[from:b.n])
	to.appendFrom(&b.node, from)
	b.n = int32(from)
}

// splitAt is where a full branch is split for something new at a place. What comes in
// order at either end of the tree leaves full branches behind: the new child, or what was
// the first one before it was split, goes to the other side with all others or alone.
func splitAt(at int, first, inner bool) int {
	if first || at == fanout && !inner {
		return at
	}
	return fanout / 2
}

// split moves the children from a place on to a new branch and hangs another one.
func (t *tree) split(b *branch, at int, kid *node, from int) *node {
	right := t.newBranch(b.height)
	b.moveChildren(from, right)
	if at < int(b.n) {
		b.insertChild(at, kid)
	} else {
		right.insertChild(at-int(b.n), kid)
	}
	return &right.node
}

// mergeChildren joins a child with its right neighbour, if both fit well into one.
func (t *tree) mergeChildren(w treePath, b *branch, i int) bool {
	if i < 0 || i+1 >= int(b.n) {
		return false
	}
	left, right := b.counts[i], b.counts[i+1]
	if b.height > 1 {
		left, right = b.kids[i].n, b.kids[i+1].n
	}
	if left+right > fanout/2 {
		return false
	}
	if to, from := b.kids[i], b.kids[i+1]; b.height > 1 {
		from.branch().moveChildren(0, to.branch())
	} else {
		t.leafForWrite(append(w, pathStep{b, i}), to, int(left+right)).appendFrom(from, 0)
	}
	b.counts[i] += b.counts[i+1]
	t.release(b.kids[i+1])
	b.removeChild(i + 1)
	return true
}

// clone copies a node and what is below.
func (r *node) clone() *node {
	if r.height == 0 {
		l := makeLeaf(int(r.capacity))
		l.appendFrom(r, 0)
		return l
	}
	twin := *r.branch()
	for i, kid := range twin.kids[:twin.n] {
		twin.kids[i] = kid.clone()
	}
	return &twin.node
}
