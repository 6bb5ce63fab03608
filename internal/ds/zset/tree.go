package zset

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/slab"
)

// tree keeps entries in order and knows how many stand below every branch, so that
// the rank of an entry and the entry of a rank are found in O(log n).
type tree struct {
	names            *dict.Dict // of the members
	root             *node      // nil without entries
	n                int
	leaves, branches int
	leafBytes        int64
}

// bytes is the memory of the nodes. O(1).
func (t *tree) bytes() int64 { return t.leafBytes + int64(t.branches)*branchSize }

// branchSize is what Go gives for a branch.
const branchSize = int64(unsafe.Sizeof(branch{})+127) &^ 127

// insert adds an entry that is not there.
func (t *tree) insert(s searchKey, ref slab.Ref) {
	c := cellOf(s, ref)
	t.n++
	if t.root == nil {
		t.root = t.singleLeaf(c)
		return
	}
	var room [typicalHeight]pathStep
	w, l := t.descend(room[:0], s)
	at := t.search(l, s, false)
	w.addCount(1)
	if at == 0 {
		w.setMin(c)
	}
	if l.n < maxLeafEntries {
		t.leafForWrite(w, l, int(l.n)+1).insertAt(at, c)
		return
	}
	left, right := l, l
	switch {
	case at == maxLeafEntries && w.isRightmost(): // what comes in order leaves full leaves behind
		right = t.singleLeaf(c)
	case at == 0:
		left = t.singleLeaf(c)
	default:
		left, right = t.splitLeaf(l, at, c)
	}
	t.replace(w, left)
	t.insertSibling(w, right, at == 0)
}

// insertSibling hangs a node behind the one that a way ends at, which had to be split for a new
// entry; first says that this is the first of all.
func (t *tree) insertSibling(w treePath, right *node, first bool) {
	for k := len(w) - 1; k >= 0; k-- {
		b, i := w[k].b, w[k].i
		b.refresh(i)
		if b.n < fanout {
			b.insertChild(i+1, right)
			return
		}
		right = t.split(b, i+1, right, splitAt(i+1, first, !w[:k].isRightmost()))
	}
	top := t.newBranch(t.root.height + 1)
	top.insertChild(0, t.root)
	top.insertChild(1, right)
	t.root = &top.node
}

// remove takes an entry out that is there.
func (t *tree) remove(s searchKey) {
	var room [typicalHeight]pathStep
	w, l := t.descend(room[:0], s)
	t.removeAt(w, l, t.find(l, s))
}

// removeAt takes the entry at a place of a leaf out.
func (t *tree) removeAt(w treePath, l *node, at int) {
	t.n--
	w.addCount(-1)
	if l.n == 1 {
		t.prune(w, l)
		return
	}
	l = t.leafForWrite(w, l, int(l.n))
	l.removeAt(at)
	if at == 0 {
		w.setMin(l.cell(0))
	}
	t.merge(w)
}

// prune takes an empty leaf out, and the branches that have no child then.
func (t *tree) prune(w treePath, r *node) {
	for t.release(r); len(w) > 0; t.release(r) {
		at := w[len(w)-1]
		w = w[:len(w)-1]
		if at.b.removeChild(at.i); at.b.n > 0 {
			w.setMin(at.b.cell(0))
			t.merge(w)
			return
		}
		r = &at.b.node
	}
	t.root = nil
}

// merge joins the node that a way ends at with its right or left neighbour if both fit well
// into one, and then perhaps the branch above, which has one child less.
func (t *tree) merge(w treePath) {
	for k := len(w) - 1; k >= 0; k-- {
		if b, i := w[k].b, w[k].i; !t.mergeChildren(w[:k], b, i) && !t.mergeChildren(w[:k], b, i-1) {
			break
		}
	}
	for t.root.height > 0 && t.root.n == 1 {
		top := t.root
		t.root = top.branch().kids[0]
		t.release(top)
	}
}

// move gives an entry that is there another score.
func (t *tree) move(s searchKey, score float64, ref slab.Ref) {
	var room [typicalHeight]pathStep
	w, l := t.descend(room[:0], s)
	at := t.find(l, s)
	s.score = score
	if scores := l.scores(int(l.n)); score <= scores[0] || score >= scores[len(scores)-1] {
		t.removeAt(w, l, at) // perhaps it belongs to another leaf
		t.insert(s, ref)
		return
	}
	if l.shift(at, t.search(l, s, false), score); at == 0 {
		w.setMin(l.cell(0))
	}
}

// release counts a node that is no longer used.
func (t *tree) release(r *node) {
	if r.height == 0 {
		t.leaves--
		t.leafBytes -= r.bytes()
	} else {
		t.branches--
	}
}

// updateRef gives the member of an entry that is there another reference.
func (t *tree) updateRef(s searchKey, from, to slab.Ref) {
	if len(s.member) <= inline {
		return // no node has a reference to it
	}
	for r := t.root; ; {
		i := t.search(r, s, true) - 1
		if m := &r.names(i + 1)[i]; r.sizes(i + 1)[i] == long && m.ref() == from {
			m.setRef(to)
		}
		if r.height == 0 {
			return
		}
		r = r.branch().kids[i]
	}
}

// clone copies the tree for a copy of the dict.
func (t *tree) clone(names *dict.Dict) tree {
	twin := *t
	twin.names = names
	if t.root != nil {
		twin.root = t.root.clone()
	}
	return twin
}
