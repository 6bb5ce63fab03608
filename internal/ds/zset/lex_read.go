package zset

import "bytes"

// This file contains the reads of the lexicographic encoding.

// A lexStep is a branch on a path and the index of the child that the path follows.
type lexStep struct {
	branch *lexNode
	index  int
}

// A lexPath is the path from the root to a leaf.
type lexPath []lexStep

// descend finds the leaf whose range contains member. It returns the path appended to p, and the leaf.
func (t *lexTree) descend(p lexPath, member []byte) (lexPath, *lexNode) {
	n := &t.root
	for !n.isLeaf() {
		i := n.childFor(member)
		p = append(p, lexStep{n, i})
		n = &n.children[i]
	}
	return p, n
}

// at finds the member with the given rank, which must exist. It returns the path appended to p, the leaf, and the
// member's index in the leaf.
func (t *lexTree) at(p lexPath, rank int) (lexPath, *lexNode, int) {
	n := &t.root
	for !n.isLeaf() {
		i := 0
		for ; rank >= n.children[i].count; i++ {
			rank -= n.children[i].count
		}
		p = append(p, lexStep{n, i})
		n = &n.children[i]
	}
	return p, n, rank
}

// next moves the path to the next leaf if step is 1, and to the previous leaf if it is -1. It returns that leaf and
// the index of its nearest member, or nil if there is no such leaf.
func (p lexPath) next(step int) (leaf *lexNode, at int) {
	for level := len(p) - 1; level >= 0; level-- {
		s := &p[level]
		s.index += step
		if s.index < 0 || s.index == len(s.branch.children) {
			continue
		}
		n := &s.branch.children[s.index]
		for below := level + 1; below < len(p); below++ {
			p[below] = lexStep{n, startIndex(len(n.children), step)}
			n = &n.children[p[below].index]
		}
		n.prefetch()
		return n, startIndex(n.count, step)
	}
	return nil, 0
}

// startIndex returns the index at which an iteration over n elements starts.
func startIndex(n, step int) int {
	if step < 0 {
		return n - 1
	}
	return 0
}

// stepOf returns the change of an index in the given direction.
func stepOf(forward bool) int {
	if forward {
		return 1
	}
	return -1
}

func (t *lexTree) has(member []byte) bool {
	_, leaf := t.descend(make(lexPath, 0, typicalHeight), member)
	_, found := leaf.strings.search(member)
	return found
}

// rank returns the number of members less than s, or less than or equal to s if inclusive is true.
func (t *lexTree) rank(s searchKey, inclusive bool) int {
	switch {
	case s.score < 0, s.score == 0 && s.edge < 0:
		return 0
	case s.score > 0, s.edge > 0:
		return t.root.count
	}

	p, leaf := t.descend(make(lexPath, 0, typicalHeight), s.member)
	rank, found := leaf.strings.search(s.member)
	if found && inclusive {
		rank++
	}
	for _, step := range p {
		rank += countOf(step.branch.children[:step.index])
	}
	return rank
}

// firstLeaf returns the leaf with the least members.
func (t *lexTree) firstLeaf() *lexNode {
	n := &t.root
	for !n.isLeaf() {
		n = &n.children[0]
	}
	return n
}

// last returns the greatest member. ok is false if the tree is empty.
func (t *lexTree) last() (member []byte, ok bool) {
	n := &t.root
	for !n.isLeaf() {
		n = &n.children[len(n.children)-1]
	}
	if n.count == 0 {
		return nil, false
	}
	return n.strings.at(n.count - 1), true
}

// append appends up to n entries to list, starting at the given rank and moving forward or backward.
func (t *lexTree) append(list []Entry, rank, n int, forward bool) []Entry {
	if rank < 0 || rank >= t.root.count {
		return list
	}
	step := stepOf(forward)
	p, leaf, at := t.at(make(lexPath, 0, typicalHeight), rank)
	for ; n > 0; n-- {
		if at < 0 || at == leaf.count {
			if leaf, at = p.next(step); leaf == nil {
				break
			}
		}
		list = append(list, Entry{Member: leaf.strings.at(at)})
		at += step
	}
	return list
}

// appendLex implements [ZSet.AppendLex].
func (t *lexTree) appendLex(list [][]byte, low, high []byte, n int, forward bool) [][]byte {
	start, end := low, high
	if !forward {
		start, end = high, low
	}
	step := stepOf(forward)
	p, leaf := t.descend(make(lexPath, 0, typicalHeight), start)
	at, _ := leaf.strings.search(start)
	if !forward {
		at--
	}

	for ; n > 0; n-- {
		if at < 0 || at == leaf.count {
			if leaf, at = p.next(step); leaf == nil {
				break
			}
		}
		member := leaf.strings.at(at)
		if isBelow := bytes.Compare(member, end) < 0; isBelow != forward {
			break
		}
		list = append(list, member)
		at += step
	}
	return list
}

// A lexVisit iterates in order over the members that a tree had when the visit began. It needs no lock, because writers
// copy the nodes that it shares.
type lexVisit struct {
	count  int
	unread []lexNode // a stack of subtrees; those that have been read are dropped, so that their memory can be freed
	leaf   run       // the current batch
}

// visit starts a visit. If fixed is true, t must never change again, and visit does not write to it. O(1).
func (t *lexTree) visit(fixed bool) *lexVisit {
	if !fixed {
		t.root.shared = true
	}
	return &lexVisit{count: t.root.count, unread: []lexNode{t.root}}
}

// read moves to the next leaf, and reports whether more follow.
func (v *lexVisit) read() (more bool) {
	v.leaf = nil
	for len(v.unread) > 0 {
		top := len(v.unread) - 1
		n := v.unread[top]
		v.unread[top] = lexNode{}
		v.unread = v.unread[:top]
		if n.isLeaf() {
			v.leaf = n.strings
			break
		}
		for i := len(n.children) - 1; i >= 0; i-- {
			v.unread = append(v.unread, n.children[i])
		}
	}
	return len(v.unread) > 0
}
