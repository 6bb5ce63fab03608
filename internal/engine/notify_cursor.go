package engine

import "slices"

// A LoopCursor is the position of a running loop in a list or a sorted set. The mutators report to it each change that may
// move an element past that position.
type LoopCursor interface {
	// Adjust is called with the key locked, and must not retain c or use the engine. If the change is rolled back, the
	// engine calls undo, unless that is nil.
	Adjust(c *Edit) (undo func())
}

// An Edit describes a change to a collection for a [LoopCursor].
type Edit struct {
	Value Collection

	// Leaving is true if Value is about to be deleted, replaced or renamed.
	Leaving bool

	// Splices are about to be applied to a list. They do not overlap, and their indexes refer to Value as it is.
	Splices []Splice

	// Member has been put in a sorted set. If it Existed, it had OldScore.
	Member   []byte
	OldScore float64
	Existed  bool
}

// A Splice replaces the Removed elements of a list from the index At on with Added others.
type Splice struct{ At, Removed, Added int }

// AddCursor registers c for the changes of k, until [Engine.RemoveCursor]. The transaction must have looked k up, and
// must not be a shared read.
func (tx *Tx) AddCursor(k Key, c LoopCursor) {
	in := tx.eng.stripe(k.Hash).ensureInterest()
	if in.cursors == nil {
		in.cursors = map[keyID][]LoopCursor{}
	}
	id := idOf(k)
	in.cursors[id] = append(in.cursors[id], c)
}

// RemoveCursor unregisters c, which [Tx.AddCursor] has registered for k.
func (e *Engine) RemoveCursor(k Key, c LoopCursor) {
	s := e.stripe(k.Hash)
	s.lock()
	defer s.unlock()

	id := idOf(k)
	cursors := s.interest.cursors
	cursors[id] = slices.DeleteFunc(cursors[id], func(other LoopCursor) bool { return other == c })
	if len(cursors[id]) == 0 {
		delete(cursors, id)
	}
	s.dropIdleInterest()
}

// hasCursors reports whether any key of the stripe has a cursor.
func (s *stripe) hasCursors() bool { return s.interest != nil && len(s.interest.cursors) > 0 }

// adjustCursors reports a change of e, the entry of k, to the cursors of k. The stripe must have cursors.
func (tx *Tx) adjustCursors(s *stripe, k Key, e *Entry, change Edit) {
	cursors := s.interest.cursors[keyID{k.DB, string(k.B)}]
	if len(cursors) == 0 || e.packed() {
		return
	}

	// Only a key with a cursor pays for the allocation.
	c := new(Edit)
	*c = change
	c.Value = e.asObject().coll
	for _, cursor := range cursors {
		if undo := cursor.Adjust(c); undo != nil && tx.keepUndo {
			tx.onUndo(undo)
		}
	}
}

// beforeLeaving must be called before the value of e, the entry of k, is deleted, replaced or renamed.
func (tx *Tx) beforeLeaving(s *stripe, k Key, e *Entry) {
	if s.hasCursors() {
		tx.adjustCursors(s, k, e, Edit{Leaving: true})
	}
}

// beforeSplices must be called before the list of e, the entry of k, is changed. The stripe must have cursors.
func (tx *Tx) beforeSplices(s *stripe, k Key, e *Entry, splices ...Splice) {
	tx.adjustCursors(s, k, e, Edit{Splices: splices})
}
