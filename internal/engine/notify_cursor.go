package engine

import (
	"bytes"
	"slices"
	"sync/atomic"
)

// A LoopCursor ties a running loop to the list or sorted set in which it began. The loop reads that value even after
// its key has been deleted, replaced, evicted or flushed, so those changes cost nothing per loop. Such a value is never
// written again, unless a rollback restores it.
//
// The value and the loop's position are guarded by the lock and the reservation of [LoopCursor.Key]. Neither depends on
// the database, so only a rename has to move the cursor.
type LoopCursor struct {
	value    Collection
	adjuster Adjuster
	key      atomic.Pointer[Key] // written with the old and the new key locked
}

// An Adjuster is notified of each change that may move an element past the position of a loop.
type Adjuster interface {
	// Adjust is called with the key locked, and must not retain c or use the engine. If the change is rolled back, the
	// engine calls undo, unless that is nil.
	Adjust(c *Edit) (undo func())
}

// An Edit describes a change to a collection for an [Adjuster].
type Edit struct {
	// Splices are about to be applied to a list. They do not overlap, and their indexes refer to the list as it is.
	Splices []Splice

	// Member has been put in a sorted set, or is being Removed from it. If it Existed before a put, it had OldScore. All
	// loops share the string.
	Member   string
	OldScore float64
	Existed  bool
	Removed  bool
}

// A Splice replaces the Removed elements of a list from the index At on with Added others.
type Splice struct{ At, Removed, Added int }

// Value returns the collection of c, or nil if c has not been added.
func (c *LoopCursor) Value() Collection { return c.value }

// Key returns the key that has the value of c, or had it last. The caller must lock that key and then call Key again. If
// the result is another pointer, the value has been renamed in between.
func (c *LoopCursor) Key() *Key { return c.key.Load() }

// AddCursor ties c to value, the collection at k, and reports its changes to a until [Engine.RemoveCursor]. It retains
// k. The transaction must have looked k up, and must not be a shared read.
func (tx *Tx) AddCursor(c *LoopCursor, k *Key, value Collection, a Adjuster) {
	c.value = value
	c.adjuster = a
	tx.eng.stripe(k.Hash).addCursor(c, k)
}

func (s *stripe) addCursor(c *LoopCursor, k *Key) {
	in := s.ensureInterest()
	if in.cursors == nil {
		in.cursors = map[string][]*LoopCursor{}
	}
	name := string(k.B)
	in.cursors[name] = append(in.cursors[name], c)
	c.key.Store(k)
}

// RemoveCursor ends the notifications of c, which must have been added.
func (e *Engine) RemoveCursor(c *LoopCursor) {
	for {
		k := c.Key()
		s := e.stripe(k.Hash)
		s.lock()
		renamed := k != c.Key()
		if !renamed {
			s.removeCursors(k.B, func(other *LoopCursor) bool { return other == c })
		}
		s.unlock()
		if !renamed {
			return
		}
	}
}

// removeCursors removes the selected cursors of the named key. The stripe must have cursors.
func (s *stripe) removeCursors(name []byte, selected func(*LoopCursor) bool) {
	cursors := s.interest.cursors
	if rest := slices.DeleteFunc(cursors[string(name)], selected); len(rest) > 0 {
		cursors[string(name)] = rest
		return
	}
	delete(cursors, string(name))
	s.dropIdleInterest()
}

// hasCursors reports whether any key of the stripe has a cursor.
func (s *stripe) hasCursors() bool { return s.interest != nil && len(s.interest.cursors) > 0 }

// hasCursorOn reports whether a loop reads the value of e, the entry of k. The stripe must have cursors.
func (s *stripe) hasCursorOn(k Key, e *Entry) bool {
	return slices.ContainsFunc(s.interest.cursors[string(k.B)], func(c *LoopCursor) bool {
		return c.value == e.Collection()
	})
}

// adjustCursors reports a change of e, the entry of k, to the cursors of its value. The stripe must have cursors.
func (tx *Tx) adjustCursors(s *stripe, k Key, e *Entry, change Edit) {
	cursors := s.interest.cursors[string(k.B)]
	if len(cursors) == 0 {
		return
	}

	// Only a key with a cursor pays for the allocation.
	edit := new(Edit)
	*edit = change
	for _, c := range cursors {
		if c.value != e.Collection() {
			continue
		}
		if undo := c.adjuster.Adjust(edit); undo != nil && tx.keepUndo {
			tx.onUndo(undo)
		}
	}
}

// beforeSplices must be called before the list of e, the entry of k, is changed. The stripe must have cursors.
func (tx *Tx) beforeSplices(s *stripe, k Key, e *Entry, splices ...Splice) {
	tx.adjustCursors(s, k, e, Edit{Splices: splices})
}

// beforeRename must be called before the value of e, the entry of src, moves to dst. The stripe of src must have
// cursors.
func (tx *Tx) beforeRename(s *stripe, src Key, e *Entry, dst Key) {
	if bytes.Equal(src.B, dst.B) || !s.hasCursorOn(src, e) {
		return
	}
	value := e.Collection()
	from := &Key{B: bytes.Clone(src.B), Hash: src.Hash, DB: src.DB}
	to := &Key{B: bytes.Clone(dst.B), Hash: dst.Hash, DB: dst.DB}
	tx.eng.moveCursors(value, from, to)
	if tx.keepUndo {
		tx.onUndo(func() { tx.eng.moveCursors(value, to, from) })
	}
}

// moveCursors moves the cursors of value to a key with another name. Both keys must be locked.
func (e *Engine) moveCursors(value Collection, from, to *Key) {
	s := e.stripe(from.Hash)
	if !s.hasCursors() { // the loops have ended before a rollback
		return
	}
	for _, c := range s.interest.cursors[string(from.B)] {
		if c.value == value {
			e.stripe(to.Hash).addCursor(c, to)
		}
	}
	s.removeCursors(from.B, func(c *LoopCursor) bool { return c.value == value })
}
