// Package stream is the container of streams: entries in the order of their IDs, and groups of
// consumers who share them out.
//
//	blocks   tree by ID ▸ | listpack | listpack | listpack | ◂ tail
//	groups   name ▸ last delivered, pending by ID, consumers ▸ what is pending for each
//
// A block has up to a hundred entries in one piece of memory, whose bytes are those that Redis
// keeps: see block.go. So what ~ trims is the same, and files need no translation. An entry is
// added at the tail and found by the tree, which costs the same in a long stream.
//
// A Clone has the same blocks: whoever changes one makes a copy of it first, unless it has made
// the block after the last Clone.
package stream

import (
	"math/bits"
	"unsafe"

	"github.com/google/btree"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// Stream is a stream. The zero value is one that is still to be made of its pieces.
type Stream struct {
	blocks btreeref.Ref[placed] // nil if there was none
	tail   *block               // the last one
	epoch  uint32               // changes with each Clone
	length int                  // entries
	state  State
	groups []*Group // by name
	inside int      // pieces that are no blocks
	made   bool     // it has its State
	bytes  int64
}

// New makes an empty stream.
func New() *Stream {
	s := new(Stream)
	s.make()
	return s
}

func (s *Stream) make() {
	s.made = true
	s.inside++
}

// placed is a block in the tree, beside its ID: whoever looks for one need not look into others.
type placed struct {
	id ID
	*block
}

func (b *block) place() placed { return placed{b.id, b} }

// first is the first block, nil if there is none.
func (s *Stream) first() *block {
	p, _ := btreeref.Get(s.blocks).Min()
	return p.block
}

// State is what a stream remembers of entries that are gone.
type State struct {
	Last       ID     // of the last entry that was added
	MaxDeleted ID     // the last one that was deleted, but for trimming
	Added      uint64 // entries that were added
}

// Limits say when a new block is begun (Redis: stream-node-max-*), 0 for never.
type Limits struct {
	Bytes   int64
	Entries int64
}

// DefaultLimits are Redis's.
func DefaultLimits() Limits { return Limits{4096, 100} }

const (
	// MaxEntry is how many bytes the fields of an entry have at most.
	MaxEntry = 1 << 30

	degree    = 16
	blockSize = int64(unsafe.Sizeof(block{})) + int64(unsafe.Sizeof(placed{}))*3/2
)

func treeOf[T any](less func(a, b T) bool) btreeref.Ref[T] {
	return btreeref.To(btree.NewG(degree, less))
}

// Entries is how many there are.
func (s *Stream) Entries() int { return s.length }

// Blocks is how many blocks the entries stand in.
func (s *Stream) Blocks() int {
	if btreeref.Get(s.blocks) == nil {
		return 0
	}
	return btreeref.Get(s.blocks).Len()
}

// Len is how many pieces a stream is taken apart into: see Pieces.
func (s *Stream) Len() int { return s.Blocks() + s.inside }

// Bytes is the heap memory.
func (s *Stream) Bytes() int64 { return s.bytes }

// Encoding is the name that OBJECT ENCODING shows.
func (s *Stream) Encoding() string { return "stream" }

// Restore does nothing, as there is one encoding.
func (s *Stream) Restore(string) {}

// State is what the stream remembers.
func (s *Stream) State() State { return s.state }

// SetState changes what the stream remembers. No entry is behind the last ID. (XSETID)
func (s *Stream) SetState(to State) {
	s.state = to
	if s.tail != nil && to.Last.Before(s.tail.last) {
		s.own(s.tail).forget()
	}
}

// Clone copies the stream in O(groups and consumers): both have the same blocks from now on.
func (s *Stream) Clone() *Stream {
	s.epoch++
	c := *s
	if btreeref.Get(s.blocks) != nil {
		c.blocks = btreeref.To(btreeref.Get(s.blocks).Clone())
	}
	c.groups = make([]*Group, len(s.groups))
	for i, g := range s.groups {
		c.groups[i] = g.clone()
	}
	return &c
}

// own is a block that nobody else has, in place of one that somebody may have.
func (s *Stream) own(b *block) *block {
	if b.epoch == s.epoch {
		return b
	}
	c := *b
	c.epoch = s.epoch
	c.data = append(make([]byte, 0, cap(b.data)), b.data...)
	btreeref.Get(s.blocks).ReplaceOrInsert(c.place())
	if s.tail == b {
		s.tail = &c
	}
	return &c
}

// Add appends an entry of names and values, whose ID is behind the last one.
func (s *Stream) Add(id ID, pairs [][]byte, lim Limits) {
	b := s.tail
	if b == nil || b.full(pairs, lim) {
		b = s.begin(id, pairs, lim)
	} else {
		b = s.own(b)
	}
	was := cap(b.data)
	b.add(id, pairs)
	s.bytes += int64(cap(b.data) - was)
	s.length++
	s.state.Last = id
	s.state.Added++
}

// full reports whether an entry goes into a block of its own.
func (b *block) full(pairs [][]byte, lim Limits) bool {
	n := int64(b.size())
	for _, p := range pairs {
		n += int64(len(p))
	}
	most := lim.Bytes
	if most <= 0 || most > MaxEntry {
		most = MaxEntry
	}
	return n >= most || lim.Entries > 0 && int64(b.live+b.deleted) >= lim.Entries
}

// begin begins a block.
func (s *Stream) begin(id ID, pairs [][]byte, lim Limits) *block {
	s.shrink()
	room := 64
	if s.tail != nil { // it will be about as long as the last one, and need not grow by steps
		room = min(1<<bits.Len(uint(len(s.tail.data))), int(DefaultLimits().Bytes))
	}
	b := newBlock(id, pairs, room)
	b.epoch = s.epoch
	s.put(b)
	return b
}

// shrink gives back what the tail does not need, as nothing is added to it any more.
func (s *Stream) shrink() {
	b := s.tail
	if b == nil || cap(b.data)-len(b.data) < len(b.data)/8 {
		return
	}
	b = s.own(b)
	was := cap(b.data)
	b.data = append(make([]byte, 0, len(b.data)), b.data...)
	s.bytes += int64(cap(b.data) - was)
}

// put links a block behind the others.
func (s *Stream) put(b *block) {
	if btreeref.Get(s.blocks) == nil {
		s.blocks = treeOf(func(a, b placed) bool { return a.id.Before(b.id) })
	}
	btreeref.Get(s.blocks).ReplaceOrInsert(b.place())
	s.tail = b
	s.bytes += blockSize + int64(cap(b.data))
}

// remove takes a block out.
func (s *Stream) remove(b *block) {
	btreeref.Get(s.blocks).Delete(b.place())
	s.bytes -= blockSize + int64(cap(b.data))
	s.length -= int(b.live)
	if s.tail == b {
		last, _ := btreeref.Get(s.blocks).Max()
		s.tail = last.block
	}
}

// Mark is where a stream ends.
type Mark struct {
	state State
	tail  *block
	was   block
}

// Mark is where the stream ends, for Cut.
func (s *Stream) Mark() (m Mark) {
	m.state, m.tail = s.state, s.tail
	if m.tail != nil {
		m.was = *m.tail
	}
	return m
}

// Cut takes away what was added after the mark, while nothing else was changed.
func (s *Stream) Cut(m Mark) {
	for s.tail != nil && (m.tail == nil || m.was.id.Before(s.tail.id)) {
		s.remove(s.tail)
	}
	s.state = m.state
	if s.tail == nil || s.tail.live == m.was.live {
		return
	}
	b := s.own(s.tail)
	s.length -= int(b.live - m.was.live)
	b.live, b.elements, b.last, b.data = m.was.live, m.was.elements, m.was.last, b.data[:len(m.was.data)]
	b.marks = m.was.marks
}
