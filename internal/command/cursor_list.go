package command

import (
	"context"

	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/engine"
)

// A ListCursor reads a list in batches; see cursor. Its positions count from the end at which it starts:
//
//	the list   | read | left | added later |
//	then       | saved |
//
// A change among the read elements only shifts the others. A change among those that are left first moves the elements
// from there on to saved. So both ends of a queue can be busy at little cost.
type ListCursor struct {
	cursor
	backward bool

	read  int
	left  int        // or toEnd
	saved *list.List // in the order of the list; may be nil

	// fixed is true once the cursor has been shifted or has saved elements. Until then, each batch extends left to the
	// elements that have been appended. A loop that rotates the list would otherwise never end.
	fixed bool
}

// toEnd is the value of ListCursor.left while no write has been reported since the last batch.
const toEnd = -1

// NewListCursor returns a cursor that reads batch elements at a time. The caller must close it.
func NewListCursor(ctx context.Context, t *Target, key engine.Key, batch int, backward bool) *ListCursor {
	c := &ListCursor{backward: backward, left: toEnd}
	c.cursor = cursor{ctx: ctx, target: t, key: key, kind: engine.List, batch: batch, self: c}
	return c
}

// Next passes the next batch to take, in the order of the list, and reports whether more may follow. take must copy
// the data that it retains.
func (c *ListCursor) Next(take func(Span)) (more bool, err error) {
	err = c.step(func(tx *engine.Tx) error {
		if c.detached {
			more = c.takeSaved(take)
			return nil
		}
		n := c.batch
		if c.fixed {
			n = min(n, c.left)
		}
		return readFor(c.ctx, &c.cursor, tx, LRange, c.rangeOf(c.read, n), func(s Span) error {
			take(s)
			c.advance(s.Len(), s.Len() < n)
			more = !c.detached || c.saved != nil
			return nil
		})
	})
	return more, err
}

// advance moves c past n elements.
func (c *ListCursor) advance(n int, atEnd bool) {
	c.read += n
	if c.fixed {
		c.left -= n
	} else {
		c.left = toEnd
	}
	c.detached = atEnd || c.left == 0
}

// takeSaved passes a batch of the saved elements to take, and reports whether more follow.
func (c *ListCursor) takeSaved(take func(Span)) (more bool) {
	if c.saved == nil {
		take(Span{})
		return false
	}
	a := c.rangeOf(0, c.batch)
	s := a.span(c.saved)
	take(s)
	c.saved.Delete(s.first, s.count)
	return c.saved.Len() > 0
}

// rangeOf returns the range of the n elements from a position on. n must be positive.
func (c *ListCursor) rangeOf(position, n int) RangeArgs {
	if c.backward {
		return RangeArgs{Key: c.key, Start: -int64(position + n), Stop: -int64(position + 1)}
	}
	return RangeArgs{Key: c.key, Start: int64(position), Stop: int64(position + n - 1)}
}

// setLength sets c.left, if it is not known, for a list that has the given length before a write.
func (c *ListCursor) setLength(length int) {
	if c.left == toEnd {
		c.left = max(length-c.read, 0)
	}
}

// fix keeps c.left from being extended.
func (c *ListCursor) fix() {
	c.fixed = true
	c.detached = c.left == 0
}

// save puts the elements of s before those that have been saved.
func (c *ListCursor) save(s Span) {
	if s.count == 0 {
		return
	}
	if c.saved == nil {
		c.saved = list.New()
	}
	from := s.first
	if !c.backward {
		from += s.count - 1
	}
	n := 0
	s.list.Each(from, c.backward, func(v []byte) bool {
		c.saved.Push(c.backward, v)
		n++
		return n < s.count
	})
}

// saveFrom saves the elements of l that are left from a position on.
func (c *ListCursor) saveFrom(l *list.List, position int) {
	if n := c.read + c.left - position; n > 0 {
		a := c.rangeOf(position, n)
		c.save(a.span(l))
		c.left -= n
	}
	c.fix()
}

// Adjust implements [engine.LoopCursor].
func (c *ListCursor) Adjust(change *engine.Edit) (undo func()) {
	l, ok := change.Value.(*list.List)
	if !ok || c.detached {
		return nil
	}
	c.setLength(l.Len())
	if change.Leaving {
		c.saveFrom(l, c.read)
		return nil
	}

	shift := 0
	for _, s := range change.Splices {
		position := s.At
		if c.backward {
			position = l.Len() - s.At - s.Removed
		}
		isAppend := position == l.Len()
		if isAppend || s.Added+s.Removed == 0 {
			continue
		}
		if position+s.Removed <= c.read {
			shift += s.Added - s.Removed
		} else {
			c.saveFrom(l, max(position, c.read))
		}
	}
	if shift == 0 {
		return nil
	}

	// The saved elements are those from before the change, so only the shift needs to be undone.
	c.fix()
	c.read += shift
	return func() { c.read -= shift }
}

func (c *ListCursor) beforeRemote(ctx context.Context, w *remoteWrite) error {
	if w.name == "lset" && c.hasRead(w.index) {
		return nil
	}
	if c.left == toEnd {
		length, err := Value(ctx, c.target, LLen, c.key, KeyArgs{Key: c.key})
		if err != nil {
			return err
		}
		c.setLength(int(length))
	}
	if c.isAppend(w.name) {
		return nil
	}

	// Whether and where the write takes effect is not known in advance, and its reply may be lost.
	c.fix()
	for c.left > 0 {
		n := min(c.left, maxSavedAtOnce)
		err := Do(ctx, c.target, LRange, c.key, c.rangeOf(c.read+c.left-n, n), func(s Span) error {
			c.save(s)
			return nil
		})
		if err != nil {
			return err
		}
		c.left -= n
	}
	c.detached = true
	return nil
}

// hasRead reports whether c is known to have read the element at index, which counts from the back if it is negative.
func (c *ListCursor) hasRead(index int64) bool {
	if c.backward {
		return -int64(c.read) <= index && index < 0
	}
	return 0 <= index && index < int64(c.read)
}

// isAppend reports whether the named command only adds elements at the end that c reads last.
func (c *ListCursor) isAppend(name string) bool {
	if c.backward {
		return name == "lpush" || name == "lpushx"
	}
	return name == "rpush" || name == "rpushx"
}
