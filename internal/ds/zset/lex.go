package zset

import (
	"bytes"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/base/prefetch"
)

// This file contains the writes of the lexicographic encoding, which the package comment describes.

// The sizes of nodes. A node is split when it exceeds a limit. When it falls below a quarter, it is merged with a
// sibling, provided that the result fills at most three quarters.
const (
	lexLeafBytes   = 1024
	lexBranchBytes = 16 << 10 // reached only if neighboring members have very long common prefixes
	lexFanout      = 64
)

// A lexTree is a counted B+tree whose leaves hold the members themselves. The zero value is an empty tree.
type lexTree struct {
	root    lexNode
	bytes   int64 // the sum of lexNode.bytes over all nodes
	cursors cursors
}

// A lexNode is a leaf or a branch. It is stored in its parent, so that a search reads one cache line of each parent's
// children.
type lexNode struct {
	// A leaf's strings are its members. Those of a branch are separators: string i is greater than the members of
	// child i, and not greater than those of child i+1.
	strings  run
	children []lexNode // nil for a leaf
	count    int       // the number of members in the subtree
	shared   bool      // a Visit may refer to the subtree, so it must be copied before it is changed
}

func (n *lexNode) isLeaf() bool { return n.children == nil }

// bytes returns the memory that n refers to directly.
func (n *lexNode) bytes() int64 {
	return int64(cap(n.strings)) + int64(cap(n.children))*int64(unsafe.Sizeof(*n))
}

// oversized reports whether n must be split. Long strings may exceed the limits, because a leaf needs one member, and
// a branch needs two children.
func (n *lexNode) oversized() bool {
	if n.isLeaf() {
		return len(n.strings) > lexLeafBytes && n.count > 1
	}
	return len(n.children) > lexFanout || (len(n.strings) > lexBranchBytes && len(n.children) >= 4)
}

func (n *lexNode) sparse() bool {
	if n.isLeaf() {
		return len(n.strings) < lexLeafBytes/4
	}
	return len(n.children) < lexFanout/4
}

// childFor returns the index of the child of the branch n whose range contains member.
func (n *lexNode) childFor(member []byte) int {
	i, found := n.strings.search(member)
	if found {
		i++
	}
	n.children[i].prefetch()
	return i
}

// prefetch loads the strings of n all at once. Each step of a search would otherwise wait for its own cache miss.
func (n *lexNode) prefetch() {
	prefetch.Range(unsafe.SliceData(n.strings), min(len(n.strings), lexLeafBytes))
}

// set replaces the contents of n, and accounts for their memory.
func (t *lexTree) set(n *lexNode, strings run, children []lexNode) {
	t.bytes -= n.bytes()
	n.strings = strings
	n.children = children
	t.bytes += n.bytes()
}

// unshare makes n writable. It must have been called for the parent of n.
func (t *lexTree) unshare(n *lexNode) {
	if !n.shared {
		return
	}
	t.set(n, slices.Clone(n.strings), slices.Clone(n.children))
	n.shared = false
	for i := range n.children {
		n.children[i].shared = true
	}
}

// add adds member, and reports whether it is new.
func (t *lexTree) add(member []byte) bool {
	added := t.addBelow(&t.root, member)
	t.splitRoot()
	return added
}

// addBelow adds member to the subtree n, and reports whether it is new. The caller must split n if necessary.
func (t *lexTree) addBelow(n *lexNode, member []byte) bool {
	t.unshare(n)
	if n.isLeaf() {
		i, found := n.strings.search(member)
		if found {
			return false
		}
		t.set(n, n.strings.insert(i, member), nil)
	} else {
		i := n.childFor(member)
		if !t.addBelow(&n.children[i], member) {
			return false
		}
		t.splitChild(n, i)
	}
	n.count++
	return true
}

// splitRoot splits the root if it is oversized.
func (t *lexTree) splitRoot() {
	for t.root.oversized() {
		t.addLevel()
		t.splitChild(&t.root, 0)
	}
}

// addLevel makes the root the only child of a new root.
func (t *lexTree) addLevel() {
	t.root = lexNode{children: []lexNode{t.root}, count: t.root.count}
	t.bytes += t.root.bytes()
}

// splitChild splits child i of parent until no piece is oversized.
func (t *lexTree) splitChild(parent *lexNode, i int) {
	child := &parent.children[i]
	if !child.oversized() {
		return
	}
	left, separator, right := child.halves()
	t.bytes += left.bytes() - child.bytes()
	*child = left
	t.insertChild(parent, i+1, separator, right)

	// A long member can leave a half oversized. The right one is first, because splitting the left one would move it.
	t.splitChild(parent, i+1)
	t.splitChild(parent, i)
}

// halves returns two new nodes with the contents of n, which must not be shared, and the separator between them.
func (n *lexNode) halves() (left lexNode, separator []byte, right lexNode) {
	if n.isLeaf() {
		half := 1
		middle := (n.strings.offset(0) + len(n.strings)) / 2
		for half < n.count-1 && n.strings.offset(half) < middle {
			half++
		}
		left = lexNode{strings: n.strings.slice(0, half), count: half}
		right = lexNode{strings: n.strings.slice(half, n.count), count: n.count - half}
		return left, separatorOf(n.strings.at(half-1), n.strings.at(half)), right
	}

	half := len(n.children) / 2
	left = newLexBranch(n.strings.slice(0, half-1), slices.Clone(n.children[:half]))
	right = newLexBranch(n.strings.slice(half, n.strings.len()), slices.Clone(n.children[half:]))
	return left, n.strings.at(half - 1), right
}

func newLexBranch(separators run, children []lexNode) lexNode {
	return lexNode{strings: separators, children: children, count: countOf(children)}
}

// countOf returns the number of members in the given subtrees.
func countOf(nodes []lexNode) (count int) {
	for i := range nodes {
		count += nodes[i].count
	}
	return count
}

// separatorOf returns the shortest prefix of high that is greater than low. high must be greater than low.
func separatorOf(low, high []byte) []byte {
	common := 0
	for common < len(low) && low[common] == high[common] {
		common++
	}
	return high[:common+1]
}

// insertChild inserts the new node child into parent at index i, which must be positive. It changes no count.
func (t *lexTree) insertChild(parent *lexNode, i int, separator []byte, child lexNode) {
	children := parent.children
	if len(children) == cap(children) {
		// The children are most of the tree's overhead, so they do not double as they would with append.
		children = append(slices.Grow([]lexNode(nil), len(children)+lexFanout/8), children...)
	}
	t.set(parent, parent.strings.insert(i-1, separator), slices.Insert(children, i, child))
	t.bytes += child.bytes()
}

// remove removes member, and reports whether it existed. member may alias the tree's own memory.
func (t *lexTree) remove(member []byte) bool {
	removed := t.removeBelow(&t.root, member)
	if t.root.count == 0 {
		t.root = lexNode{}
		t.bytes = 0
	}
	for len(t.root.children) == 1 {
		t.unshare(&t.root)
		t.bytes -= t.root.bytes()
		t.root = t.root.children[0]
	}
	return removed
}

// removeBelow removes member from the subtree n, and reports whether it existed. The caller must discard n if it has
// become empty.
func (t *lexTree) removeBelow(n *lexNode, member []byte) bool {
	t.unshare(n)
	if n.isLeaf() {
		i, found := n.strings.search(member)
		if !found {
			return false
		}
		t.set(n, n.strings.remove(i), nil)
	} else {
		i := n.childFor(member)
		if !t.removeBelow(&n.children[i], member) {
			return false
		}
		t.shrinkChild(n, i)
	}
	n.count--
	return true
}

// shrinkChild removes child i of parent if it is empty, and tries to merge it with a sibling if it is sparse.
func (t *lexTree) shrinkChild(parent *lexNode, i int) {
	child := &parent.children[i]
	if child.count == 0 {
		t.removeChild(parent, i)
		return
	}
	if child.sparse() && !t.mergeChildren(parent, i-1) {
		t.mergeChildren(parent, i)
	}
}

// removeChild removes child i of parent, together with the separator before it or, if there is none, after it. It
// changes no count.
func (t *lexTree) removeChild(parent *lexNode, i int) {
	t.bytes -= parent.children[i].bytes()
	separators := parent.strings
	if len(parent.children) > 1 {
		separators = separators.remove(max(i-1, 0))
	}
	children := slices.Delete(parent.children, i, i+1)
	if unused := cap(children) - len(children); unused > lexFanout/4 {
		children = slices.Clone(children)
	}
	t.set(parent, separators, children)
}

// mergeChildren merges the children i and i+1 of parent if they exist and are small enough, and reports whether it did.
func (t *lexTree) mergeChildren(parent *lexNode, i int) bool {
	if i < 0 || i+1 >= len(parent.children) {
		return false
	}
	left := &parent.children[i]
	right := &parent.children[i+1]
	separator := parent.strings.at(i)
	size := len(left.strings) + len(right.strings)
	fits := size <= lexLeafBytes*3/4
	if !left.isLeaf() {
		fits = size+len(separator) <= lexBranchBytes*3/4 && len(left.children)+len(right.children) <= lexFanout*3/4
	}
	if !fits {
		return false
	}

	// The children of a shared branch must be marked before they move.
	t.unshare(left)
	t.unshare(right)
	strings := left.strings.appendTo(make([][]byte, 0, lexFanout), 0, left.strings.len())
	if !left.isLeaf() {
		strings = append(strings, separator)
	}
	strings = right.strings.appendTo(strings, 0, right.strings.len())
	t.set(left, makeRun(strings, 1), slices.Concat(left.children, right.children))
	left.count += right.count
	t.removeChild(parent, i+1)
	return true
}

// appendSorted adds list[0], list[stride], list[2*stride] and so on, as long as each is greater than all members. It
// returns the rest of list. It builds whole leaves, which is much faster than add.
func (t *lexTree) appendSorted(list [][]byte, stride int) [][]byte {
	for {
		last, hasLast := t.last()
		previous, hasPrevious := last, hasLast
		size := offsetSize
		end := 0
		for ; end < len(list); end += stride {
			member := list[end]
			size += offsetSize + len(member)
			isFull := size > lexLeafBytes && end > 0
			if isFull || (hasPrevious && bytes.Compare(previous, member) >= 0) {
				break
			}
			previous, hasPrevious = member, true
		}
		if end == 0 {
			return list
		}

		leaf := lexNode{strings: makeRun(list[:end], stride), count: end / stride}
		if hasLast {
			t.appendLeaf(separatorOf(last, list[0]), leaf)
		} else {
			t.root = leaf
			t.bytes = leaf.bytes()
		}
		list = list[end:]
	}
}

// appendLeaf adds leaf after the last one. The tree must not be empty.
func (t *lexTree) appendLeaf(separator []byte, leaf lexNode) {
	if t.root.isLeaf() {
		t.addLevel()
	}
	t.appendLeafBelow(&t.root, separator, leaf)
	t.splitRoot()
}

func (t *lexTree) appendLeafBelow(n *lexNode, separator []byte, leaf lexNode) {
	t.unshare(n)
	n.count += leaf.count
	last := len(n.children) - 1
	if n.children[last].isLeaf() {
		t.insertChild(n, last+1, separator, leaf)
		return
	}
	t.appendLeafBelow(&n.children[last], separator, leaf)
	t.splitChild(n, last)
}

// clone returns a deep copy of t. It does not write to t, which other goroutines may be reading.
func (t *lexTree) clone() *lexTree {
	twin := new(lexTree)
	twin.root = twin.copyOf(&t.root)
	return twin
}

// copyOf returns a deep copy of the subtree n, and adds its memory to t.
func (t *lexTree) copyOf(n *lexNode) lexNode {
	c := lexNode{strings: slices.Clone(n.strings), children: slices.Clone(n.children), count: n.count}
	for i := range c.children {
		c.children[i] = t.copyOf(&n.children[i])
	}
	t.bytes += c.bytes()
	return c
}
