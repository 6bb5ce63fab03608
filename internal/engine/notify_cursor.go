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
//
// Several loops over one value can share a cursor; see [Tx.FindAdjuster] and [Engine.ReleaseCursor].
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

	// Member has been put in a sorted set, or is being Removed from it. If it Existed before a put, it had OldScore.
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

// AddCursor ties c to value, the collection that [Tx.Unpack] has returned for k, and reports its changes to a until
// [Engine.RemoveCursor]. It retains k.
func (tx *Tx) AddCursor(c *LoopCursor, k *Key, value Collection, a Adjuster) {
	c.value = value
	c.adjuster = a
	tx.eng.stripe(k.Hash).addCursor(c, k)
}

// FindAdjuster returns the adjuster of a cursor of value, the collection at k, or nil if it has none. The transaction must
// have looked k up.
func (tx *Tx) FindAdjuster(k Key, value Collection) Adjuster {
	s := tx.eng.stripe(k.Hash)
	if !s.hasCursors() {
		return nil
	}
	if cursors := s.cursorsOf(k.B, value); len(cursors) > 0 {
		return cursors[0].adjuster
	}
	return nil
}

func (s *stripe) addCursor(c *LoopCursor, k *Key) {
	in := s.ensureInterest()
	if in.cursors == nil {
		in.cursors = map[string]map[Collection][]*LoopCursor{}
	}
	byValue := in.cursors[string(k.B)]
	if byValue == nil {
		byValue = map[Collection][]*LoopCursor{}
		in.cursors[string(k.B)] = byValue
	}
	byValue[c.value] = append(byValue[c.value], c)
	c.key.Store(k)
}

// RemoveCursor ends the notifications of c, which must have been added.
func (e *Engine) RemoveCursor(c *LoopCursor) { e.ReleaseCursor(c, func() bool { return true }) }

// ReleaseCursor calls release with the stripe of c locked, and then removes c if release reports that it is unused. It
// does not wait for a reservation of the key. release must not use the value or the engine.
func (e *Engine) ReleaseCursor(c *LoopCursor, release func() (unused bool)) {
	k := c.Key()
	s := e.stripe(k.Hash)
	s.lock()
	for k != c.Key() { // the value has been renamed
		s.unlock()
		k = c.Key()
		s = e.stripe(k.Hash)
		s.lock()
	}
	defer s.unlock()

	if release() {
		rest := slices.DeleteFunc(s.cursorsOf(k.B, c.value), func(other *LoopCursor) bool { return other == c })
		s.retainCursors(k.B, c.value, rest)
	}
}

// cursorsOf returns the cursors of value at the named key. The stripe must have cursors.
func (s *stripe) cursorsOf(name []byte, value Collection) []*LoopCursor {
	return s.interest.cursors[string(name)][value]
}

// retainCursors removes the cursors of value at the named key, except for rest. The stripe must have cursors.
func (s *stripe) retainCursors(name []byte, value Collection, rest []*LoopCursor) {
	byValue := s.interest.cursors[string(name)]
	if len(rest) > 0 {
		byValue[value] = rest
		return
	}
	delete(byValue, value)
	if len(byValue) == 0 {
		delete(s.interest.cursors, string(name))
		s.dropIdleInterest()
	}
}

// hasCursors reports whether any key of the stripe has a cursor.
func (s *stripe) hasCursors() bool { return s.interest != nil && len(s.interest.cursors) > 0 }

// hasCursorOn reports whether a loop reads the value of e, the entry of k. The stripe must have cursors.
func (s *stripe) hasCursorOn(k Key, e *Entry) bool {
	byValue := s.interest.cursors[string(k.B)]
	return byValue != nil && len(byValue[e.Collection()]) > 0
}

// adjustCursors reports a change of e, the entry of k, to the cursors of its value. The stripe must have cursors.
func (tx *Tx) adjustCursors(s *stripe, k Key, e *Entry, change Edit) {
	cursors := s.cursorsOf(k.B, e.Collection())
	if len(cursors) == 0 {
		return
	}

	// Only a key with a cursor pays for the allocation.
	edit := new(Edit)
	*edit = change
	for _, c := range cursors {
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
	for _, c := range s.cursorsOf(from.B, value) {
		e.stripe(to.Hash).addCursor(c, to)
	}
	s.retainCursors(from.B, value, nil)
}
