package stream

// Trimming says which entries are too many.
type Trimming struct {
	By     uint8  // ByLength or ByID
	Length uint64 // that is to be left
	ID     ID     // of the first entry that is to be left
	Blocks bool   // only whole blocks go (~)
	Limit  int64  // as many go at most, but for the last of them; 0 for any number
}

// What a stream is trimmed by.
const (
	ByLength = 1
	ByID     = 2
)

// Excess is the last entry that is too many, and how many there are up to it. They are those
// that Redis would trim. O(blocks that go).
func (s *Stream) Excess(t Trimming) (last ID, n int) {
	s.ascend(ID{}, func(b *block) bool {
		left := s.length - n
		switch {
		case t.By == ByLength && uint64(left) <= t.Length, t.Limit > 0 && int64(n+int(b.live)) > t.Limit:
			return false
		case t.By == ByLength && uint64(left-int(b.live)) >= t.Length, t.By == ByID && b.last.Before(t.ID):
			last = b.last
			n += int(b.live)
			return true
		}
		if !t.Blocks {
			b.each(ID{}, func(e *entry) bool {
				if t.By == ByLength && uint64(s.length-n) <= t.Length || t.By == ByID && !e.ID.Before(t.ID) {
					return false
				}
				last = e.ID
				n++
				return true
			})
		}
		return false
	})
	return last, n
}

// Trim deletes the entries up to one, which is included. O(blocks that go).
func (s *Stream) Trim(last ID, u *Undo) {
	for s.Blocks() > 0 {
		b := s.first()
		if last.Before(b.id) {
			return
		}
		if last.Before(b.last) {
			s.trimBlock(b, last, u)
			return
		}
		u.addBlock(b)
		s.remove(b)
	}
}

// trimBlock trims within a block.
func (s *Stream) trimBlock(b *block, last ID, u *Undo) {
	b = s.own(b)
	was := b.live
	b.each(ID{}, func(e *entry) bool {
		if last.Before(e.ID) {
			return false
		}
		u.addEntry(b, e)
		b.markDeleted(e)
		return true
	})
	s.length -= int(was - b.live)
	if b.live == 0 {
		u.addBlock(b)
		s.remove(b)
	}
}
