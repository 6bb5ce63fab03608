package engine

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/stream"
)

// This file logs the inverse operations of changes to streams. They find groups and consumers by name, because the
// stream may have been replaced by a clone when they run: see Tx.saveCopy.

// streamUndo returns an empty undo record for a change to the entries of the stream e, or nil if the change needs
// none.
func (tx *Tx) streamUndo(k Key, e *Entry) *stream.Undo {
	if !tx.needsUndo(k) {
		return nil
	}
	return e.Stream().NewUndo()
}

// undoEntries appends u, a record from streamUndo, to the undo log. It is called after the change, and does nothing
// if u is nil.
func (tx *Tx) undoEntries(e *Entry, u *stream.Undo) {
	if u != nil {
		x := e.Stream()
		tx.logInverseFunc(e, u.Bytes(), func() { x.Revert(u) })
	}
}

// undoGroup logs an undo record for creating a consumer group or changing its position.
func (tx *Tx) undoGroup(e *Entry, group []byte) {
	x := e.Stream()
	g := x.Group(group)
	if g == nil {
		name := string(group)
		tx.logInverseFunc(e, len(name), func() { x.DropGroup([]byte(name)) })
		return
	}
	name := g.Name
	last := g.Last
	read := g.Read
	tx.logInverseFunc(e, 0, func() { x.SetGroup([]byte(name), last, read) })
}

// undoConsumer logs an undo record for creating a consumer or changing its times.
func (tx *Tx) undoConsumer(e *Entry, g *stream.Group, consumer []byte) {
	x := e.Stream()
	group := g.Name
	c := g.Consumer(consumer)
	if c == nil {
		name := string(consumer)
		tx.logInverseFunc(e, len(name), func() {
			g := x.Group([]byte(group))
			x.DropConsumer(g, g.Consumer([]byte(name)))
		})
		return
	}

	name := c.Name
	seen := c.Seen
	active := c.Active
	tx.logInverseFunc(e, 0, func() {
		c := x.Group([]byte(group)).Consumer([]byte(name))
		c.Seen = seen
		c.Active = active
	})
}

// undoDropConsumer logs an undo record that restores the consumer c and its pending entries.
func (tx *Tx) undoDropConsumer(e *Entry, g *stream.Group, c *stream.Consumer) {
	x := e.Stream()
	group := g.Name
	name := c.Name
	seen := c.Seen
	active := c.Active
	pending := make([]stream.Pending, 0, c.Pending())
	g.EachOf(c, stream.ID{}, func(p stream.Pending) bool {
		pending = append(pending, p)
		return true
	})

	tx.logInverseFunc(e, len(name)+len(pending)*int(unsafe.Sizeof(stream.Pending{})), func() {
		g := x.Group([]byte(group))
		c := x.AddConsumer(g, []byte(name), seen, active)
		for _, p := range pending {
			x.Deliver(g, c, p)
		}
	})
}

// pendingState is the state of an entry in a group.
type pendingState struct {
	stream.Pending
	consumer string
	pending  bool
}

// undoPending logs an undo record for delivering or acknowledging n entries. id returns their IDs, which may
// repeat.
func (tx *Tx) undoPending(e *Entry, g *stream.Group, n int, id func(i int) stream.ID) {
	x := e.Stream()
	group := g.Name
	states := make([]pendingState, n)
	for i := range states {
		if p, ok := g.Find(id(i)); ok {
			states[i] = pendingState{p, g.OwnerName(p), true}
		} else {
			states[i].ID = id(i)
		}
	}

	tx.logInverseFunc(e, n*int(unsafe.Sizeof(pendingState{})), func() {
		g := x.Group([]byte(group))
		for _, was := range states {
			switch {
			case !was.pending:
				x.Acknowledge(g, was.ID)
			case was.Released():
				x.Deliver(g, nil, was.Pending)
			default:
				x.Deliver(g, g.Consumer([]byte(was.consumer)), was.Pending)
			}
		}
	})
}
