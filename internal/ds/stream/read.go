package stream

import "github.com/residedb/reside/internal/ds/btreeref"

// from calls fn with the blocks that may have entries from an ID on, until it returns false.
func (s *Stream) from(id ID, fn func(b *block) bool) {
	if btreeref.Get(s.blocks) == nil {
		return
	}
	if s.tail != nil && !id.Before(s.tail.id) { // whoever reads what is new
		fn(s.tail)
		return
	}
	start := placed{id: id}
	btreeref.Get(s.blocks).DescendLessOrEqual(start, func(p placed) bool {
		start = p
		return false
	})
	if start.block != nil {
		if !fn(start.block) {
			return
		}
		next, ok := start.id.Next()
		if !ok {
			return
		}
		start.id = next
	}
	btreeref.Get(s.blocks).AscendGreaterOrEqual(start, func(p placed) bool { return fn(p.block) })
}

// Range calls fn with the entries from first to last, both included, until it returns false.
// O(log n) and those that are visited.
func (s *Stream) Range(first, last ID, fn func(e *Entry) bool) {
	s.from(first, func(b *block) bool {
		return !last.Before(b.id) && b.each(first, func(e *entry) bool { return !last.Before(e.ID) && fn(&e.Entry) })
	})
}

// Backward is Range from the last entry to the first.
func (s *Stream) Backward(first, last ID, fn func(e *Entry) bool) {
	if btreeref.Get(s.blocks) == nil {
		return
	}
	btreeref.Get(s.blocks).DescendLessOrEqual(placed{id: last}, func(b placed) bool {
		return !b.last.Before(first) && b.backward(func(e *entry) bool {
			return last.Before(e.ID) || !e.ID.Before(first) && fn(&e.Entry)
		})
	})
}

// First is the ID of the first entry; ok is false if there is none.
func (s *Stream) First() (id ID, ok bool) {
	s.Range(ID{}, Max, func(e *Entry) bool {
		id, ok = e.ID, true
		return false
	})
	return id, ok
}

// Find is the entry of an ID; ok is false if it is not there.
func (s *Stream) Find(id ID) (found Entry, ok bool) {
	s.Range(id, id, func(e *Entry) bool {
		found, ok = *e, true
		return false
	})
	return found, ok
}

// Delete deletes an entry and reports whether it was there.
func (s *Stream) Delete(id ID) (deleted bool) {
	var in *block
	var found entry
	s.from(id, func(b *block) bool {
		b.each(id, func(e *entry) bool {
			if e.ID == id {
				in, found = b, *e
			}
			return false
		})
		return false
	})
	if in == nil {
		return false
	}
	if in.live == 1 {
		s.remove(in)
	} else {
		s.own(in).drop(&found)
		s.length--
	}
	if s.state.MaxDeleted.Before(id) {
		s.state.MaxDeleted = id
	}
	return true
}

// Holds reports whether the ID can be the last one: no entry is behind it.
func (s *Stream) Holds(last ID) bool {
	ok := true
	s.Backward(last, Max, func(e *Entry) bool {
		ok = !last.Before(e.ID)
		return false
	})
	return ok
}
