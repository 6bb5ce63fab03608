package stream

// ascendFrom calls fn, in order, with the blocks that may contain entries at or after id, until fn returns false.
func (s *Stream) ascendFrom(id ID, fn func(b *block) bool) {
	if s.tail != nil && !id.Before(s.tail.id) { // Fast path: a reader of new entries.
		fn(s.tail)
		return
	}
	if b := s.floor(id); b != nil {
		if !fn(b) {
			return
		}
		id, _ = b.id.Next() // b is not the tail
	}
	s.ascend(id, fn)
}

// Range calls fn with the entries whose IDs are in [first, last], in order, until fn returns false. O(log n + m)
// for m entries visited.
func (s *Stream) Range(first, last ID, fn func(e *Entry) bool) {
	s.ascendFrom(first, func(b *block) bool {
		return !last.Before(b.id) && b.each(first, func(e *entry) bool { return !last.Before(e.ID) && fn(&e.Entry) })
	})
}

// Backward is like Range but iterates from last down to first.
func (s *Stream) Backward(first, last ID, fn func(e *Entry) bool) {
	s.descend(last, func(b *block) bool {
		return !b.last.Before(first) && b.backward(func(e *entry) bool {
			if last.Before(e.ID) {
				return true
			}
			return !e.ID.Before(first) && fn(&e.Entry)
		})
	})
}

// First returns the ID of the first entry. ok is false if the stream is empty.
func (s *Stream) First() (id ID, ok bool) {
	s.Range(ID{}, Max, func(e *Entry) bool {
		id = e.ID
		ok = true
		return false
	})
	return id, ok
}

// Find returns the entry with the given ID. ok is false if it does not exist.
func (s *Stream) Find(id ID) (found Entry, ok bool) {
	s.Range(id, id, func(e *Entry) bool {
		found = *e
		ok = true
		return false
	})
	return found, ok
}

// Delete deletes the entry with the given ID and reports whether it existed. It records the change in u, which may
// be nil.
func (s *Stream) Delete(id ID, u *Undo) (deleted bool) {
	var in *block
	var found entry
	s.ascendFrom(id, func(b *block) bool {
		b.each(id, func(e *entry) bool {
			if e.ID == id {
				in = b
				found = *e
			}
			return false
		})
		return false
	})
	if in == nil {
		return false
	}
	if in.live == 1 {
		u.addBlock(in)
		s.remove(in)
	} else {
		u.addEntry(in, &found)
		s.own(in).markDeleted(&found)
		s.length--
	}
	if s.state.MaxDeleted.Before(id) {
		s.state.MaxDeleted = id
	}
	return true
}

// CanSetLastID reports whether last is valid as the stream's last ID, that is, whether no entry has a greater ID.
func (s *Stream) CanSetLastID(last ID) bool {
	ok := true
	s.Backward(last, Max, func(e *Entry) bool {
		ok = !last.Before(e.ID)
		return false
	})
	return ok
}
