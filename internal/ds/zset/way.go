package zset

// pathStep is a branch on a way, and which of its children the way takes.
type pathStep struct {
	b *branch
	i int
}

// treePath is how a node is found from the root on.
type treePath []pathStep

// typicalHeight is for how many branches a way has room at once; trees are hardly ever higher.
const typicalHeight = 6

// descend finds the leaf that a spot belongs to.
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

// addCount tells the branches of a way that there are so many entries more at its end.
func (w treePath) addCount(more int32) {
	for _, at := range w {
		at.b.counts[at.i] += more
	}
}

// setMin tells the branches of a way that its end has another first entry.
func (w treePath) setMin(c cell) {
	for k := len(w) - 1; k >= 0; k-- {
		if w[k].b.set(w[k].i, c); w[k].i > 0 {
			return
		}
	}
}

// isRightmost reports whether nothing stands behind the end of a way.
func (w treePath) isRightmost() bool {
	for _, at := range w {
		if at.i+1 < int(at.b.n) {
			return false
		}
	}
	return true
}

// next is the leaf behind the one that a way ends at, and its first place, or the leaf before it
// and its last one. It is nil if there is none.
func (w treePath) next(forward bool) (l *node, at int) {
	for k := len(w) - 1; k >= 0; k-- {
		if forward {
			w[k].i++
		} else {
			w[k].i--
		}
		b, i := w[k].b, w[k].i
		if i < 0 || i >= int(b.n) {
			continue
		}
		r := b.kids[i]
		for k++; k < len(w); k++ {
			w[k] = pathStep{r.branch(), 0}
			if !forward {
				w[k].i = int(r.n) - 1
			}
			r = w[k].b.kids[w[k].i]
		}
		if !forward {
			at = int(r.n) - 1
		}
		return r, at
	}
	return nil, 0
}

// replace puts another node where a way ends.
func (t *tree) replace(w treePath, r *node) {
	if len(w) == 0 {
		t.root = r
		return
	}
	at := w[len(w)-1]
	at.b.kids[at.i] = r
}
