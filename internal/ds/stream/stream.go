// Package stream implements the Redis stream type: entries ordered by ID, and consumer groups.
//
//	blocks   B-tree by ID ▸ | listpack | listpack | listpack | ◂ tail
//	groups   name ▸ last delivered ID, pending entries by ID, consumers ▸ index of their pending entries
//	idempotence   the recent idempotent IDs of each producer, if XADD has used any
//
// By default, a block holds up to 100 entries in one buffer, in the same listpack format as a Redis stream node;
// see block.go. Approximate trimming (~) therefore removes the same entries as in Redis, and RDB files need no
// conversion. Entries are appended to the tail block and found through the B-tree, so operations stay cheap in a
// long stream.
//
// Clone shares the blocks by copy-on-write: a stream copies a block before modifying it, unless it created the
// block after the last Clone.
package stream

import (
	"math/bits"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// Stream is a Redis stream. Use New to create an empty one. The zero value is the starting point for deserializing
// with AddPiece.
type Stream struct {
	older       btreeref.Ref[treeItem] // all blocks but the last; nil until there is a second block
	tail        *block                 // the last block
	blocks      int
	radix       int    // see RadixNodes
	epoch       uint32 // changes with each Clone
	made        bool   // the state is set, by New or by a state piece
	length      int    // number of live entries
	state       State
	groups      []*Group     // sorted by name
	idempotence *Idempotence // nil until it is used
	otherPieces int          // number of pieces other than blocks and those of idempotence
	bytes       int64        // heap memory of blocks and groups
}

// New returns an empty stream.
func New() *Stream {
	s := new(Stream)
	s.make()
	return s
}

func (s *Stream) make() {
	s.made = true
	s.otherPieces++
}

// State is the metadata of a stream that persists after entries are deleted.
type State struct {
	Last       ID     // ID of the last entry ever added
	MaxDeleted ID     // greatest deleted ID, not counting trimming
	Added      uint64 // number of entries ever added
}

// Limits holds the maximum size of a block (stream-node-max-bytes and stream-node-max-entries). Zero means no
// limit.
type Limits struct {
	Bytes   int64
	Entries int64
}

// DefaultLimits returns Redis's default limits.
func DefaultLimits() Limits { return Limits{4096, 100} }

// MaxEntry is the maximum total size of the fields of an entry, in bytes.
const MaxEntry = 1 << 30

// Entries returns the number of entries.
func (s *Stream) Entries() int { return s.length }

// Blocks returns the number of blocks.
func (s *Stream) Blocks() int { return s.blocks }

// Len returns the number of records in the serialized stream (see Pieces). For the number of entries, use Entries.
func (s *Stream) Len() int { return s.Blocks() + s.otherPieces + s.idempotence.pieces() }

// Bytes returns the heap memory of the stream.
func (s *Stream) Bytes() int64 {
	return int64(unsafe.Sizeof(*s)) + 8*int64(cap(s.groups)) + s.bytes + s.idempotence.Bytes()
}

// Encoding returns the name that OBJECT ENCODING reports.
func (s *Stream) Encoding() string { return "stream" }

// Restore does nothing, because a stream has only one encoding.
func (s *Stream) Restore(string) {}

// State returns the stream's metadata.
func (s *Stream) State() State { return s.state }

// SetState replaces the stream's metadata, as XSETID does. No entry may have an ID greater than state.Last. It
// records the change in the undo record u, which may be nil.
func (s *Stream) SetState(state State, u *Undo) {
	s.state = state
	if s.tail == nil || !state.Last.Before(s.tail.last) {
		return
	}
	if u != nil { // later entries overwrite the bytes that trimDeleted removes
		u.addBlock(s.tail)
		s.replaceByCopy(s.tail)
	}
	s.own(s.tail).trimDeleted()
}

// Clone returns a copy of the stream that shares its blocks by copy-on-write.
// O(groups + consumers + producers).
func (s *Stream) Clone() *Stream {
	s.epoch++
	c := *s
	if btreeref.Get(s.older) != nil {
		c.older = btreeref.To(btreeref.Get(s.older).Clone())
	}
	c.idempotence = s.idempotence.clone()
	c.groups = make([]*Group, len(s.groups), cap(s.groups))
	for i, g := range s.groups {
		c.groups[i] = g.clone()
	}
	return &c
}

// Add appends an entry whose alternating field names and values are pairs. id must be greater than the stream's
// last ID.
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

// full reports whether a new entry must start a new block because adding it to b would exceed lim. pairs holds the
// entry's alternating field names and values.
func (b *block) full(pairs [][]byte, lim Limits) bool {
	n := int64(b.size())
	for _, p := range pairs {
		n += int64(len(p))
	}
	limit := lim.Bytes
	if limit <= 0 || limit > MaxEntry {
		limit = MaxEntry
	}
	if n >= limit {
		return true
	}
	return lim.Entries > 0 && int64(b.live+b.deleted) >= lim.Entries
}

// startBlock appends an empty tail block for the entry with the given ID and fields, and returns it.
func (s *Stream) startBlock(id ID, pairs [][]byte, lim Limits) *block {
	s.shrink()
	capacity := 64
	if s.tail != nil { // expect the size of the previous block, to avoid growing in steps
		capacity = min(1<<bits.Len(uint(len(s.tail.data))), int(DefaultLimits().Bytes))
	}
	b := newBlock(id, pairs, capacity)
	b.epoch = s.epoch
	s.put(b)
	return b
}

// shrink releases the unused capacity of the tail block. It is called when the block takes no more entries.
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
