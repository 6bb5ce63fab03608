package stream

// Trimming holds the arguments of XTRIM.
type Trimming struct {
	By     uint8  // ByLength or ByID
	Length uint64 // number of entries to retain (MAXLEN)
	ID     ID     // smallest ID to retain (MINID)
	Blocks bool   // remove only whole blocks (~)
	Limit  int64  // stop before a block that would bring the number of removed entries above this (LIMIT); 0 means no limit
}

// Trimming strategies.
const (
	ByLength = 1
	ByID     = 2
)

// Excess returns the number of entries that XTRIM with the arguments t would remove, and an inclusive upper bound
// of their IDs to pass to Trim. It does not modify the stream. O(blocks to be removed).
func (s *Stream) Excess(t Trimming) (last ID, excess int) {
	s.ascend(ID{}, func(b *block) bool {
		left := s.length - excess
		switch {
		case t.By == ByLength && uint64(left) <= t.Length, t.Limit > 0 && int64(excess+int(b.live)) > t.Limit:
			return false
		case t.By == ByLength && uint64(left-int(b.live)) >= t.Length, t.By == ByID && b.last.Before(t.ID):
			last = b.last
			excess += int(b.live)
			return true
		}
		if !t.Blocks {
			b.each(ID{}, func(e *entry) bool {
				if t.By == ByLength && uint64(s.length-excess) <= t.Length {
					return false
				}
				if t.By == ByID && !e.ID.Before(t.ID) {
					return false
				}
				last = e.ID
				excess++
				return true
			})
		}
		return false
	})
	return last, excess
}

// KeepsBlocksAfterAdd reports whether a trimming of whole blocks to maxLen entries is certain to remove nothing after the
// next Add.
func (s *Stream) KeepsBlocksAfterAdd(maxLen int64) bool {
	b := s.first()
	return b != nil && int64(s.length+1-int(b.live)) < maxLen
}

// Trim deletes all entries with IDs up to and including last. It records the change in u, which may be nil.
// O(blocks removed).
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

// trimBlock marks the entries of b with IDs up to and including last as deleted, and removes b if no live entry
// remains.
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

// Acknowledged returns the trimming that removes the entries before the first one that some group has not received
// or not acknowledged. It removes nothing from a stream without groups.
func (s *Stream) Acknowledged() Trimming {
	if len(s.groups) == 0 {
		return Trimming{By: ByID}
	}
	t := Trimming{By: ByLength}
	for _, g := range s.groups {
		needed, ok := g.Last.Next()
		if first, _ := g.PendingRange(); g.Pending() > 0 && (!ok || first.Before(needed)) {
			needed = first
			ok = true
		}
		if ok && (t.By == ByLength || needed.Before(t.ID)) {
			t = Trimming{By: ByID, ID: needed}
		}
	}
	return t
}

// Referenced reports whether some group has not received or not acknowledged the entry with the given ID. It takes the
// entry to be acknowledged by the group acking, which may be nil.
func (s *Stream) Referenced(id ID, acking *Group) bool {
	for _, g := range s.groups {
		if _, pending := g.Find(id); pending && g != acking {
			return true
		}
		if g.Last.Before(id) {
			return true
		}
	}
	return false
}

// A Selection holds the entries that a trimming removes.
type Selection struct {
	Last    ID   // inclusive upper bound of the entries at the start of the stream
	Leading int  // the number of those entries
	Later   []ID // the entries after one that is retained
}

// Len returns the number of selected entries.
func (c *Selection) Len() int { return c.Leading + len(c.Later) }

// Select returns the entries that XTRIM with DELREF or, if acked is true, with ACKED removes. It does not modify the
// stream. As in Redis, these options trim inside a block even if t.Blocks is set. O(entries up to the last one
// selected, or received by all groups).
func (s *Stream) Select(t Trimming, acked bool) (selection Selection) {
	received := Max
	gap := false
	for _, g := range s.groups {
		if acked && g.Last.Before(received) {
			received = g.Last
		}
	}
	s.ascend(ID{}, func(b *block) bool {
		left := s.length - selection.Len()
		if t.Limit > 0 && int64(selection.Len()+int(b.live)) > t.Limit {
			return false
		}
		var whole bool
		switch t.By {
		case ByLength:
			whole = uint64(left-int(b.live)) >= t.Length
		case ByID:
			whole = b.last.Before(t.ID)
		}
		all := b.each(ID{}, func(e *entry) bool {
			switch {
			case t.By == ByLength && uint64(s.length-selection.Len()) <= t.Length, t.By == ByID && !e.ID.Before(t.ID), received.Before(e.ID):
				return false
			case acked && s.Referenced(e.ID, nil):
				gap = true
			case gap:
				selection.Later = append(selection.Later, e.ID)
			default:
				selection.Last = e.ID
				selection.Leading++
			}
			return true
		})
		if all && !gap { // include deleted entries, so that a Redis replica removes the block
			selection.Last = b.last
		}
		return all && whole
	})
	return selection
}
