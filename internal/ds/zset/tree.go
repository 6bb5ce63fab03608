package zset

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/slab"
)

// tree is an order-statistic B+tree. Each branch counts the entries below each child, so both the rank of an entry
// and the entry at a rank are found in O(log n).
type tree struct {
	names            *dict.Dict // stores the members
	root             *node      // nil if the tree is empty
	count            int
	leaves, branches int
	leafBytes        int64
}

// bytes returns the memory used by the nodes. O(1).
func (t *tree) bytes() int64 { return t.leafBytes + int64(t.branches)*branchSize }

// branchSize is the allocation size of a branch.
const branchSize = int64(unsafe.Sizeof(branch{})+127) &^ 127

// insert adds the entry s, which must not exist. ref is the member's reference in the dict.
func (t *tree) insert(s searchKey, ref slab.Ref) {
	c := cellOf(s, ref)
	t.count++
	if t.root == nil {
		t.root = t.singleLeaf(c)
		return
	}
	var scratch [typicalHeight]pathStep
	w, l := t.descend(scratch[:0], s)
	at := t.search(l, s, false)
	w.addCount(1)
	if at == 0 {
		w.setMin(c)
	}
	if l.count < maxLeafEntries {
		t.leafForWrite(w, l, int(l.count)+1).insertAt(at, c)
		return
	}
	left, right := l, l
	switch {
	case at == maxLeafEntries && w.isRightmost(): // sequential insertions leave full leaves
		right = t.singleLeaf(c)
	case at == 0:
		left = t.singleLeaf(c)
	default:
		left, right = t.splitLeaf(l, at, c)
	}
	t.replace(w, left)
	t.insertSibling(w, right, at == 0)
}

// insertSibling adds the new node right to the tree, as the next sibling of the node that was just split. w is the
// path to the split node. Ancestors are split as necessary. first is true if the split was caused by a new smallest
// entry.
func (t *tree) insertSibling(w treePath, right *node, first bool) {
	for k := len(w) - 1; k >= 0; k-- {
		b := w[k].branch
		i := w[k].index
		b.refresh(i)
		if b.count < fanout {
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

// remove deletes the entry s, which must exist.
func (t *tree) remove(s searchKey) {
	var scratch [typicalHeight]pathStep
	w, l := t.descend(scratch[:0], s)
	t.removeAt(w, l, t.find(l, s))
}

// removeAt deletes the entry at index at of leaf l and rebalances the tree. w is the path to l.
func (t *tree) removeAt(w treePath, l *node, at int) {
	t.count--
	w.addCount(-1)
	if l.count == 1 {
		t.prune(w, l)
		return
	}
	l = t.leafForWrite(w, l, int(l.count))
	l.removeAt(at)
	if at == 0 {
		w.setMin(l.cell(0))
	}
	t.merge(w)
}

// prune removes the leaf r at the end of path w, and any ancestors that are left without children.
func (t *tree) prune(w treePath, r *node) {
	t.release(r)
	for len(w) > 0 {
		at := w[len(w)-1]
		w = w[:len(w)-1]
		at.branch.removeChild(at.index)
		if at.branch.count > 0 {
			w.setMin(at.branch.cell(0))
			t.merge(w)
			return
		}
		t.release(&at.branch.node)
	}
	t.root = nil
}

// merge merges the node at the end of path w with a sibling if both are small, and repeats this for its ancestors.
// It then removes roots that have only one child.
func (t *tree) merge(w treePath) {
	for k := len(w) - 1; k >= 0; k-- {
		b := w[k].branch
		i := w[k].index
		if !t.mergeChildren(w[:k], b, i) && !t.mergeChildren(w[:k], b, i-1) {
			break
		}
	}
	for t.root.height > 0 && t.root.count == 1 {
		top := t.root
		t.root = top.branch().kids[0]
		t.release(top)
	}
}

// move changes the score of the existing entry s to score and repositions the entry.
func (t *tree) move(s searchKey, score float64, ref slab.Ref) {
	var scratch [typicalHeight]pathStep
	w, l := t.descend(scratch[:0], s)
	at := t.find(l, s)
	s.score = score
	if scores := l.scores(int(l.count)); score <= scores[0] || score >= scores[len(scores)-1] {
		t.removeAt(w, l, at) // the entry may belong in another leaf
		t.insert(s, ref)
		return
	}
	l.shift(at, t.search(l, s, false), score)
	if at == 0 {
		w.setMin(l.cell(0))
	}
}

// release subtracts the discarded node r from the tree's memory accounting.
func (t *tree) release(r *node) {
	if r.height == 0 {
		t.leaves--
		t.leafBytes -= r.bytes()
	} else {
		t.branches--
	}
}

// updateRef replaces oldRef with newRef in every node that holds the entry s, after the member's text has moved in
// the dict. The entry must exist.
func (t *tree) updateRef(s searchKey, oldRef, newRef slab.Ref) {
	if len(s.member) <= inline {
		return // inline members have no reference
	}
	r := t.root
	for {
		i := t.search(r, s, true) - 1
		if m := &r.names(i + 1)[i]; r.sizes(i + 1)[i] == long && m.ref() == oldRef {
			m.setRef(newRef)
		}
		if r.height == 0 {
			return
		}
		r = r.branch().kids[i]
	}
}

// clone returns a deep copy of the tree. names must be a copy of t.names, the dict that stores the members; the new
// tree refers to it.
func (t *tree) clone(names *dict.Dict) tree {
	twin := *t
	twin.names = names
	if t.root != nil {
		twin.root = t.root.clone()
	}
	return twin
}
