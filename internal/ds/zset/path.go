package zset

// pathStep is a branch on a path and the index of the child that the path follows.
type pathStep struct {
	branch *branch
	index  int
}

// treePath is the path from the root to a node.
type treePath []pathStep

// typicalHeight is the path length that callers allocate on the stack. Trees are rarely taller.
const typicalHeight = 6

// descend finds the leaf whose range contains s. It returns the path appended to w, and the leaf.
func (t *tree) descend(w treePath, s searchKey) (treePath, *node) {
	r := t.root
	for r.height > 0 {
		b := r.branch()
		i := t.child(b, &s)
		w = append(w, pathStep{b, i})
		r = b.kids[i]
	}
	return w, r
}

// addCount adds delta, which may be negative, to the subtree entry counts along the path.
func (w treePath) addCount(delta int32) {
	for _, at := range w {
		at.branch.counts[at.index] += delta
	}
}

// setMin records c as the new smallest entry of the node that the path leads to, by updating the ancestors that
// store that minimum.
func (w treePath) setMin(c cell) {
	for k := len(w) - 1; k >= 0; k-- {
		w[k].branch.set(w[k].index, c)
		if w[k].index > 0 {
			return
		}
	}
}

// isRightmost reports whether the path leads to the last node of its level.
func (w treePath) isRightmost() bool {
	for _, at := range w {
		if at.index+1 < int(at.branch.count) {
			return false
		}
	}
	return true
}

// next moves the path to the adjacent leaf, in place. If forward is true, it returns the next leaf and its first
// index; otherwise, the previous leaf and its last index. l is nil if there is no such leaf.
func (w treePath) next(forward bool) (l *node, at int) {
	for k := len(w) - 1; k >= 0; k-- {
		if forward {
			w[k].index++
		} else {
			w[k].index--
		}
		b := w[k].branch
		i := w[k].index
		if i < 0 || i >= int(b.count) {
			continue
		}
		r := b.kids[i]
		for level := k + 1; level < len(w); level++ {
			w[level] = pathStep{r.branch(), 0}
			if !forward {
				w[level].index = int(r.count) - 1
			}
			r = w[level].branch.kids[w[level].index]
		}
		if !forward {
			at = int(r.count) - 1
		}
		return r, at
	}
	return nil, 0
}

// replace puts r in place of the node at the end of path w.
func (t *tree) replace(w treePath, r *node) {
	if len(w) == 0 {
		t.root = r
		return
	}
	at := w[len(w)-1]
	at.branch.kids[at.index] = r
}
