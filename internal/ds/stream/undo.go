package stream

import "unsafe"

// Mark is a savepoint of the end of a stream, for rolling back appends.
type Mark struct {
	state State
	tail  ID // ID of the last block; the zero ID, which no entry has, if there was none

	// The state of that block.
	last           ID
	live, elements int32
	size           int
	index          sparseIndex
}

// Mark returns a savepoint of the current end of the stream, for [Stream.TruncateTo].
func (s *Stream) Mark() Mark {
	if b := s.tail; b != nil {
		return Mark{s.state, b.id, b.last, b.live, b.elements, len(b.data), b.index}
	}
	return Mark{state: s.state}
}

// TruncateTo removes the entries that were added after m was taken. All other changes since then must have been
// reverted.
func (s *Stream) TruncateTo(m Mark) {
	for s.tail != nil && m.tail.Before(s.tail.id) {
		s.remove(s.tail)
	}
	s.state = m.state
	if s.tail == nil || s.tail.live == m.live {
		return
	}
	b := s.own(s.tail)
	s.length -= int(b.live - m.live)
	b.live = m.live
	b.elements = m.elements
	b.last = m.last
	b.data = b.data[:m.size]
	b.index = m.index
}

// Undo records the changes of one call of [Stream.SetState], or of calls of [Stream.Delete] and [Stream.Trim].
// These methods accept a nil *Undo, which records nothing.
type Undo struct {
	state   State
	blocks  []*block   // removed or replaced
	entries []position // flagged as deleted
}

// position identifies an entry by the ID of its block and its offset in that block.
type position struct {
	block ID
	at    int
}

// NewUndo returns an empty undo record, with which Revert can restore the current state of the stream.
func (s *Stream) NewUndo() *Undo { return &Undo{state: s.state} }

func (u *Undo) addBlock(b *block) {
	if u != nil {
		u.blocks = append(u.blocks, b)
	}
}

func (u *Undo) addEntry(b *block, e *entry) {
	if u != nil {
		u.entries = append(u.entries, position{b.id, e.at})
	}
}

// Bytes returns the heap memory that u keeps alive. O(blocks in u).
func (u *Undo) Bytes() int {
	n := int(unsafe.Sizeof(*u)) + 8*cap(u.blocks) + cap(u.entries)*int(unsafe.Sizeof(position{}))
	for _, b := range u.blocks {
		n += int(b.bytes())
	}
	return n
}

// Revert undoes the changes that u has recorded. All later changes must have been reverted.
func (s *Stream) Revert(u *Undo) {
	for _, b := range u.blocks {
		if s.tail != nil && s.tail.id == b.id { // replaced by SetState
			s.remove(s.tail)
		}
		s.put(b)
	}
	for _, p := range u.entries {
		b := s.own(s.floor(p.block))
		b.data[p.at] &^= flagDeleted
		b.live++
		b.deleted--
		s.length++
	}
	s.state = u.state
}
