package zset

import "slices"

// rank returns the number of entries less than s, or less than or equal to s if inclusive is true.
func (t *tree) rank(s searchKey, inclusive bool) (rank int) {
	if t.root == nil {
		return 0
	}
	r := t.root
	for r.height > 0 {
		b := r.branch()
		i := t.child(b, &s)
		for _, c := range b.counts[:i] {
			rank += int(c)
		}
		r = b.kids[i]
	}
	return rank + t.search(r, s, inclusive)
}

// at finds the entry with rank i, which must exist. It returns the path appended to w, the leaf, and the entry's
// index in the leaf.
func (t *tree) at(w treePath, i int) (treePath, *node, int) {
	r := t.root
	rest := int32(i)
	for r.height > 0 {
		b := r.branch()
		at := 0
		for ; rest >= b.counts[at]; at++ {
			rest -= b.counts[at]
		}
		w = append(w, pathStep{b, at})
		r = b.kids[at]
	}
	return w, r, int(rest)
}

// append appends up to n entries to list, starting at rank i and moving forward or backward.
func (t *tree) append(list []Entry, i, n int, forward bool) []Entry {
	if i < 0 || i >= t.count {
		return list
	}
	var scratch [typicalHeight]pathStep
	w, l, at := t.at(scratch[:0], i)
	return t.read(list, w, l, at, n, forward)
}

// appendFrom appends up to n entries to list. If forward is true, it takes the entries greater than or equal to s,
// in ascending order. Otherwise it takes the entries less than s, in descending order.
func (t *tree) appendFrom(list []Entry, s searchKey, n int, forward bool) []Entry {
	if t.root == nil {
		return list
	}
	var scratch [typicalHeight]pathStep
	w, l := t.descend(scratch[:0], s)
	at := t.search(l, s, false)
	if !forward {
		at--
	}
	return t.read(list, w, l, at, n, forward)
}

// read appends up to n entries to list, starting at index at of leaf l and continuing into adjacent leaves. w is
// the path to l.
func (t *tree) read(list []Entry, w treePath, l *node, at, n int, forward bool) []Entry {
	for l != nil && n > 0 {
		batch := min(n, at+1)
		if forward {
			batch = min(n, int(l.count)-at)
		}
		before := len(list)
		list = slices.Grow(list, batch)[:before+batch]
		t.fill(list[before:], l, at, forward)
		n -= batch
		if n > 0 {
			l, at = w.next(forward)
		}
	}
	return list
}

// fill fills list with consecutive entries of leaf l, starting at index at. The leaf must have enough entries.
// Inline members need no further memory access, and the lookups of long members are independent, so their cache
// misses overlap.
func (t *tree) fill(list []Entry, l *node, at int, forward bool) {
	step := 1
	if !forward {
		step = -1
	}
	n := int(l.count)
	scores := l.scores(n)
	names := l.names(n)
	sizes := l.sizes(n)
	for i := range list {
		e := &list[i]
		m := &names[at]
		if size := sizes[at]; size <= inline {
			e.Member = m[:size:size]
		} else {
			e.Member = t.names.Key(m.ref())
		}
		e.Score = scores[at]
		at += step
	}
}
