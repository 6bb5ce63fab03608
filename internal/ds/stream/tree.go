package stream

import (
	"unsafe"

	"github.com/google/btree"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// The last block is Stream.tail and the others are in a B-tree, so a stream of one block has no tree.

const (
	degree = 16

	// Heap bytes, for accounting.
	pointerSize = int64(unsafe.Sizeof(uintptr(0)))

	treeSize  = 18 * pointerSize   // a tree with an empty root
	slotSize  = 36 + 2*pointerSize // an ID and a pointer in a tree that was filled in order, whose nodes are half full
	blockSize = int64(unsafe.Sizeof(block{}))
)

// treeOf returns an empty B-tree ordered by less. The tree has no free list, which would be larger than a short
// stream.
func treeOf[T any](less func(a, b T) bool) btreeref.Ref[T] {
	return btreeref.To(btree.NewWithFreeListG(degree, less, btree.NewFreeListG[T](0)))
}

// treeItem is a block in the B-tree. It has a copy of the block's ID, so that a search reads no blocks.
type treeItem struct {
	id ID
	*block
}

func (b *block) treeItem() treeItem { return treeItem{b.id, b} }

// bytes returns the heap memory of the block.
func (b *block) bytes() int64 { return blockSize + int64(cap(b.data)) }

// ascend calls fn with the stream's blocks in ascending order, starting with the first block whose ID is at least
// the given ID. It stops when fn returns false.
func (s *Stream) ascend(from ID, fn func(b *block) bool) {
	more := s.tail != nil && !s.tail.id.Before(from)
	if more && s.blocks > 1 {
		btreeref.Get(s.older).AscendGreaterOrEqual(treeItem{id: from}, func(p treeItem) bool {
			more = fn(p.block)
			return more
		})
	}
	if more {
		fn(s.tail)
	}
}

// descend calls fn with the stream's blocks in descending order, starting with the last block whose ID is at most
// the given ID. It stops when fn returns false.
func (s *Stream) descend(from ID, fn func(b *block) bool) {
	if s.tail == nil {
		return
	}
	if !from.Before(s.tail.id) && !fn(s.tail) {
		return
	}
	if s.blocks == 1 {
		return
	}
	btreeref.Get(s.older).DescendLessOrEqual(treeItem{id: from}, func(p treeItem) bool { return fn(p.block) })
}

// ceiling returns the first block whose ID is at least id, or nil.
func (s *Stream) ceiling(id ID) (found *block) {
	s.ascend(id, func(b *block) bool {
		found = b
		return false
	})
	return found
}

// floor returns the last block whose ID is at most id, or nil.
func (s *Stream) floor(id ID) (found *block) {
	s.descend(id, func(b *block) bool {
		found = b
		return false
	})
	return found
}

// first returns the first block, or nil.
func (s *Stream) first() *block {
	if s.blocks <= 1 {
		return s.tail
	}
	p, _ := btreeref.Get(s.older).Min()
	return p.block
}

// put inserts b, whose ID must be new, and adds its entries to the stream's totals.
func (s *Stream) put(b *block) {
	s.radix += s.radixNodesOf(b.id)
	s.blocks++
	s.bytes += b.bytes()
	s.length += int(b.live)
	if s.tail == nil || s.tail.id.Before(b.id) {
		s.tail, b = b, s.tail
	}
	if b == nil {
		return
	}
	if btreeref.Get(s.older) == nil {
		s.older = treeOf(func(a, b treeItem) bool { return a.id.Before(b.id) })
		s.bytes += treeSize
	}
	btreeref.Get(s.older).ReplaceOrInsert(b.treeItem())
	s.bytes += slotSize
}

// remove deletes b and all its entries from the stream.
func (s *Stream) remove(b *block) {
	switch {
	case s.blocks == 1:
		s.tail = nil
	case s.tail == b:
		last, _ := btreeref.Get(s.older).DeleteMax()
		s.tail = last.block
		s.bytes -= slotSize
	default:
		btreeref.Get(s.older).Delete(b.treeItem())
		s.bytes -= slotSize
	}
	s.blocks--
	s.bytes -= b.bytes()
	s.length -= int(b.live)
	s.radix -= s.radixNodesOf(b.id)
}

// own returns a writable version of b (copy-on-write): b itself if no clone shares it, and otherwise a copy that
// replaces it.
func (s *Stream) own(b *block) *block {
	if b.epoch == s.epoch {
		return b
	}
	return s.replaceByCopy(b)
}

func (s *Stream) replaceByCopy(b *block) *block {
	c := *b
	c.epoch = s.epoch
	c.data = append(make([]byte, 0, cap(b.data)), b.data...)
	if s.tail == b {
		s.tail = &c
	} else {
		btreeref.Get(s.older).ReplaceOrInsert(c.treeItem())
	}
	return &c
}
