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
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// Stream is a stream. The zero value is one that is still to be made of its pieces.
type Stream struct {
	older       btreeref.Ref[treeItem] // all blocks but the last; nil until there is a second block
	tail        *block                 // the last block
	blocks      int
	radix       int    // see RadixNodes
	epoch       uint32 // changes with each Clone
	made        bool   // it has its State
	length      int    // entries
	state       State
	groups      []*Group // by name
	otherPieces int      // pieces that are no blocks
	bytes       int64    // of blocks and groups
}

// New makes an empty stream.
func New() *Stream {
	s := new(Stream)
	s.make()
	return s
}

func (s *Stream) make() {
	s.made = true
	s.otherPieces++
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

// MaxEntry is how many bytes the fields of an entry have at most.
const MaxEntry = 1 << 30

// Entries is how many there are.
func (s *Stream) Entries() int { return s.length }

// Blocks is how many blocks the entries stand in.
func (s *Stream) Blocks() int { return s.blocks }

// Len is how many pieces a stream is taken apart into: see Pieces.
func (s *Stream) Len() int { return s.Blocks() + s.otherPieces }

// Bytes is the heap memory.
func (s *Stream) Bytes() int64 { return int64(unsafe.Sizeof(*s)) + 8*int64(cap(s.groups)) + s.bytes }

// Encoding is the name that OBJECT ENCODING shows.
func (s *Stream) Encoding() string { return "stream" }

// Restore does nothing, as there is one encoding.
func (s *Stream) Restore(string) {}

// State is what the stream remembers.
func (s *Stream) State() State { return s.state }

// SetState changes what the stream remembers. No entry is behind the last ID. (XSETID)
func (s *Stream) SetState(to State, u *Undo) {
	s.state = to
	if s.tail == nil || !to.Last.Before(s.tail.last) {
		return
	}
	if u != nil { // later entries overwrite the bytes that forget cuts off
		u.addBlock(s.tail)
		s.replaceByCopy(s.tail)
	}
	s.own(s.tail).trimDeleted()
}

// Clone copies the stream in O(groups and consumers): both have the same blocks from now on.
func (s *Stream) Clone() *Stream {
	s.epoch++
	c := *s
	if btreeref.Get(s.older) != nil {
		c.older = btreeref.To(btreeref.Get(s.older).Clone())
	}
	c.groups = make([]*Group, len(s.groups), cap(s.groups))
	for i, g := range s.groups {
		c.groups[i] = g.clone()
	}
	return &c
}

// Add appends an entry of names and values, whose ID is behind the last one.
func (s *Stream) Add(id ID, pairs [][]byte, lim Limits) {
	b := s.tail
	if b == nil || b.full(pairs, lim) {
		b = s.startBlock(id, pairs, lim)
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

// startBlock begins a block.
func (s *Stream) startBlock(id ID, pairs [][]byte, lim Limits) *block {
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
	b.data = slices.Clone(b.data)
	s.bytes += int64(cap(b.data) - was)
}
