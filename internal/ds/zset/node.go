package zset

import (
	"bytes"
	"encoding/binary"
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

// name is a member as stored in a node: the member itself if it has at most inline bytes, and otherwise a prefix
// followed by a slab reference.
type name [inline]byte

const (
	inline    = 16
	prefixLen = inline - 4 // length of the prefix before the reference
	long      = 0xff       // the size value that marks a name with a reference
)

func (m *name) ref() slab.Ref { return slab.Ref(binary.LittleEndian.Uint32(m[prefixLen:])) }

// setRef stores ref, the reference to a long member's full text, in the last four bytes of m.
func (m *name) setRef(ref slab.Ref) { binary.LittleEndian.PutUint32(m[prefixLen:], uint32(ref)) }

// cell is an entry as stored in a node.
type cell struct {
	score float64
	name  name
	size  uint8 // length of the member, or long
}

func cellOf(s searchKey, ref slab.Ref) cell {
	c := cell{score: s.score, size: uint8(min(len(s.member), long))}
	copy(c.name[:], s.member)
	if len(s.member) > inline {
		c.size = long
		c.name.setRef(ref)
	}
	return c
}

// node is the header of a B+tree node. A leaf holds entries, and a branch holds the smallest entry of each child.
// Three arrays of length capacity follow the header in the same allocation: scores, names and sizes.
type node struct {
	count    int32
	capacity uint16
	height   uint16 // distance from the leaves; 0 for a leaf
}

const (
	nodeHeaderSize = int(unsafe.Sizeof(node{}))
	entrySize      = int(unsafe.Sizeof(float64(0))) + inline + 1
)

func (r *node) scores(n int) []float64 {
	return unsafe.Slice((*float64)(unsafe.Add(unsafe.Pointer(r), nodeHeaderSize)), n)
}

func (r *node) names(n int) []name {
	return unsafe.Slice((*name)(unsafe.Add(unsafe.Pointer(r), nodeHeaderSize+8*int(r.capacity))), n)
}

func (r *node) sizes(n int) []uint8 {
	return unsafe.Slice((*uint8)(unsafe.Add(unsafe.Pointer(r), nodeHeaderSize+(8+inline)*int(r.capacity))), n)
}

func (r *node) cell(i int) cell {
	return cell{r.scores(i + 1)[i], r.names(i + 1)[i], r.sizes(i + 1)[i]}
}

func (r *node) set(i int, c cell) {
	r.scores(i + 1)[i] = c.score
	r.names(i + 1)[i] = c.name
	r.sizes(i + 1)[i] = c.size
}

// insertAt inserts c at index i. The node must not be full.
func (r *node) insertAt(i int, c cell) {
	n := int(r.count) + 1
	insert(r.scores(n), i, c.score)
	insert(r.names(n), i, c.name)
	insert(r.sizes(n), i, c.size)
	r.count++
}

// insert inserts v at index i of list, overwriting the last element, which must be unused.
func insert[T any](list []T, i int, v T) {
	copy(list[i+1:], list[i:])
	list[i] = v
}

// removeAt removes the entry at index i.
func (r *node) removeAt(i int) {
	r.copyFrom(i, r, i+1)
	r.count--
}

// copyFrom copies the entries of src at index i and above into r. The parameter at is the first destination index.
// r must have enough capacity. copyFrom does not update r.n.
func (r *node) copyFrom(at int, src *node, i int) {
	n := int(src.count)
	to := at + n - i
	copy(r.scores(to)[at:], src.scores(n)[i:])
	copy(r.names(to)[at:], src.names(n)[i:])
	copy(r.sizes(to)[at:], src.sizes(n)[i:])
}

// appendFrom appends the entries of src at index i and above to r, which must have enough capacity.
func (r *node) appendFrom(src *node, i int) {
	r.copyFrom(int(r.count), src, i)
	r.count += src.count - int32(i)
}

// shift gives entry i a new score and moves the entry to its new place within the node. The parameter to names that
// place by the indexes before the move: entry i ends up just before the entry that had that index.
func (r *node) shift(i, to int, score float64) {
	n := int(r.count)
	r.scores(n)[i] = score
	shift(r.scores(n), i, to)
	shift(r.names(n), i, to)
	shift(r.sizes(n), i, to)
}

func shift[T any](list []T, i, to int) {
	v := list[i]
	if i < to {
		copy(list[i:], list[i+1:to])
		list[to-1] = v
	} else {
		copy(list[to+1:], list[to:i])
		list[to] = v
	}
}

// member returns the member at index i of r. The result is valid until the set is modified.
func (t *tree) member(r *node, i int) []byte {
	m := &r.names(i + 1)[i]
	size := r.sizes(i + 1)[i]
	if size == long {
		return t.names.Key(m.ref())
	}
	return m[:size:size]
}

// headOf returns the first eight bytes of member, padded with zeros, as a number that has their order.
func headOf(member []byte) uint64 {
	if len(member) >= 8 {
		return binary.BigEndian.Uint64(member)
	}
	var padded [8]byte
	copy(padded[:], member)
	return binary.BigEndian.Uint64(padded[:])
}

// head returns headOf the member, since a short name is padded with zeros too.
func (m *name) head() uint64 { return binary.BigEndian.Uint64(m[:]) }

// compare compares the member at index i of r with other, like bytes.Compare. For a long member it compares the
// prefix stored in the node first, and reads the full text from the dict only on a tie.
func (t *tree) compare(r *node, i int, other []byte) int {
	m := &r.names(i + 1)[i]
	if size := r.sizes(i + 1)[i]; size != long {
		return bytes.Compare(m[:size], other)
	}
	if c := bytes.Compare(m[:prefixLen], other[:min(len(other), prefixLen)]); c != 0 {
		return c
	}
	return bytes.Compare(t.names.Key(m.ref()), other)
}
