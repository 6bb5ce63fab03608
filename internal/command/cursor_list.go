package command

import (
	"context"

	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/engine"
)

// A ListCursor reads a list in batches; see cursor. Its positions count from the end at which it starts:
//
//	| read | left | appended |
//
// A change among the read elements only shifts the others. Before a change among those that are left, the cursor copies
// the shorter side of them: it reads ahead, or saves them for last. So both ends of a queue can be busy at little cost.
type ListCursor struct {
	cursor
	backward bool

	read  int
	left  int        // or toEnd
	ahead *list.List // the copies that precede those left, in the order of the list; may be nil
	saved *list.List // likewise, the copies that follow them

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
		if c.ahead != nil {
			c.ahead = c.takeCopies(c.ahead, take)
			more = true
			return nil
		}
		if c.detached {
			c.saved = c.takeCopies(c.saved, take)
			more = c.saved != nil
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

// takeCopies removes a batch from copies, which may be nil, and passes it to take. It returns the rest, or nil.
func (c *ListCursor) takeCopies(copies *list.List, take func(Span)) *list.List {
	if copies == nil {
		take(Span{})
		return nil
	}
	a := c.rangeOf(0, c.batch)
	s := a.span(copies)
	take(s)
	if s.count == copies.Len() {
		return nil
	}
	copies.Delete(s.first, s.count)
	return copies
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

// pushSpan adds the elements of s, in their order, to the back or the front of dst, which may be nil. It returns dst.
func pushSpan(dst *list.List, back bool, s Span) *list.List {
	if s.count == 0 {
		return dst
	}
	if dst == nil {
		dst = list.New()
	}
	from := s.first
	if !back {
		from += s.count - 1
	}
	n := 0
	s.list.Each(from, back, func(v []byte) bool {
		dst.Push(back, v)
		n++
		return n < s.count
	})
	return dst
}

// readAhead copies the next n elements of l, which then count as read.
func (c *ListCursor) readAhead(l *list.List, n int) {
	a := c.rangeOf(c.read, n)
	c.ahead = pushSpan(c.ahead, !c.backward, a.span(l))
	c.read += n
	c.left -= n
}

// saveLast copies the last n elements of l that are left, if n is positive.
func (c *ListCursor) saveLast(l *list.List, n int) {
	if n > 0 {
		a := c.rangeOf(c.read+c.left-n, n)
		c.saved = pushSpan(c.saved, c.backward, a.span(l))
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
		c.saveLast(l, c.left)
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

		// Either number of elements, once copied, puts the splice outside those that are left.
		before := position + s.Removed - c.read
		after := c.read + c.left - position
		if before > 0 && before >= min(after, c.left) {
			c.saveLast(l, min(after, c.left))
			continue
		}
		if before > 0 {
			c.readAhead(l, before)
		}
		shift += s.Added - s.Removed
	}
	if shift == 0 {
		return nil
	}

	// The copies are from before the change, so only the shift needs to be undone.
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
			c.saved = pushSpan(c.saved, c.backward, s)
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
