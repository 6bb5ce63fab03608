package command

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/ds/list"
	"github.com/residedb/reside/internal/engine"
)

// A ListCursor reads a list in batches; see cursor. Its positions count from the end at which it starts:
//
//	| read | left | appended |
//
// A change among the read elements only shifts the others. Before a change among those that are left, the cursor saves
// the shorter side of them: it reads ahead, or keeps them for last. So both ends of a queue can be busy at little cost.
// In this process it copies no element, but shares the list's blocks by copy-on-write, as the other loops do.
type ListCursor struct {
	cursor
	backward bool

	read  int
	left  int    // or toEnd
	ahead []Span // the saved elements that precede those left, in the order of the loop
	saved []Span // the saved elements that follow them, in reverse order

	// fixed is true once the cursor has been shifted or has saved elements. Until then, each batch extends left to the
	// elements that have been appended. A loop that rotates the list would otherwise never end.
	fixed bool
}

// toEnd is the value of ListCursor.left while no write has been reported since the last batch.
const toEnd = -1

// NewListCursor returns a cursor that reads up to batch elements at a time. The caller must close it.
func NewListCursor(ctx context.Context, t *Target, key engine.Key, batch int, backward bool) *ListCursor {
	c := &ListCursor{backward: backward, left: toEnd}
	c.cursor = cursor{ctx: ctx, target: t, key: key, kind: engine.List, batch: batch, self: c}
	return c
}

// Next passes the next batch to take, in the order of the list, and reports whether more may follow. take must copy
// the data that it retains.
func (c *ListCursor) Next(take func(Span)) (more bool, err error) {
	if c.target.Remote != nil {
		err = c.stepRemotely(func() error { return c.nextRemote(take, &more) })
		return more, err
	}

	err = c.step(func(tx *engine.Tx, value engine.Collection) error {
		if value == nil || c.readsSaved() {
			more = c.takeSaved(take)
			return nil
		}
		l := value.(*list.List)
		unread := l.Len() - c.read
		if c.fixed {
			unread = c.left
		}
		var s Span
		if unread > 0 {
			a := c.rangeOf(c.read, min(unread, c.batch))
			s, _ = c.cut(a.span(l))
		}
		atEnd := s.count >= unread
		if err := c.beginRead(tx, l, s.count, !atEnd); err != nil {
			return err
		}
		take(s)
		more = c.advance(s.count, atEnd)
		return nil
	})
	return more, err
}

func (c *ListCursor) register(tx *engine.Tx, value engine.Collection) *engine.LoopCursor {
	local := new(engine.LoopCursor)
	tx.AddCursor(local, &c.key, value, c)
	return local
}

func (c *ListCursor) unregister() { c.target.Engine.RemoveCursor(c.local) }

// nextRemote implements Next on a remote store.
func (c *ListCursor) nextRemote(take func(Span), more *bool) error {
	if c.readsSaved() {
		*more = c.takeSaved(take)
		return nil
	}
	n := c.pacer.Next(c.batch)
	if c.fixed {
		n = min(n, c.left)
	}
	return Do(c.ctx, c.target, LRange, c.key, c.rangeOf(c.read, n), func(s Span) error {
		c.pacer.Record(s.count, s.size())
		take(s)
		*more = c.advance(s.count, s.count < n)
		return nil
	})
}

// cut splits s into a batch, at the end that c reads first, and the rest.
func (c *ListCursor) cut(s Span) (batch, rest Span) {
	batch, rest = c.split(s, min(s.count, c.batch))
	if batch.size() <= c.maxBytes() {
		return batch, rest
	}

	from := s.first
	if c.backward {
		from += s.count - 1
	}
	n := 0
	size := 0
	s.list.Each(from, !c.backward, func(v []byte) bool {
		n++
		size += len(v)
		return size < c.maxBytes()
	})
	return c.split(s, n)
}

// split splits s into the n elements that c reads first, and the rest.
func (c *ListCursor) split(s Span, n int) (head, rest Span) {
	if c.backward {
		return Span{s.list, s.first + s.count - n, n}, Span{s.list, s.first, s.count - n}
	}
	return Span{s.list, s.first, n}, Span{s.list, s.first + n, s.count - n}
}

// size returns the total length of the elements of s.
func (s Span) size() (n int) {
	s.Runs(func(r Run) { n += len(r.Data) })
	return n
}

// advance moves c past n elements, and reports whether more may follow.
func (c *ListCursor) advance(n int, atEnd bool) (more bool) {
	c.read += n
	if c.fixed {
		c.left -= n
	} else {
		c.left = toEnd
	}
	c.detached = atEnd || c.left == 0
	return !c.detached || len(c.saved) > 0
}

// clone returns a copy of s that does not alias its list.
func (s Span) clone() Span {
	copies := list.New()
	if s.count > 0 {
		s.list.Each(s.first, true, func(v []byte) bool {
			copies.Push(true, v)
			return copies.Len() < s.count
		})
	}
	return Span{copies, 0, s.count}
}

// readsSaved reports whether the next batch comes from the saved elements.
func (c *ListCursor) readsSaved() bool { return len(c.ahead) > 0 || c.detached }

// takeSaved passes the next batch of saved elements to take, and reports whether more elements may follow.
func (c *ListCursor) takeSaved(take func(Span)) (more bool) {
	if len(c.ahead) == 0 {
		if len(c.saved) == 0 {
			take(Span{})
			return false
		}
		slices.Reverse(c.saved)
		c.ahead = c.saved
		c.saved = nil
	}

	batch, rest := c.cut(c.ahead[0])
	take(batch)
	c.ahead[0] = rest
	if rest.count == 0 {
		c.ahead[0] = Span{} // releases its blocks
		c.ahead = c.ahead[1:]
	}
	return !c.detached || len(c.ahead)+len(c.saved) > 0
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

// share returns a snapshot of at least n elements of l from a position on. It extends them to whole blocks, by at most
// the given numbers of elements before and after them. A run of pops therefore saves each block only once.
func (c *ListCursor) share(l *list.List, position, n, maxBefore, maxAfter int) Span {
	index := position
	if c.backward {
		index = l.Len() - position - n
		maxBefore, maxAfter = maxAfter, maxBefore
	}
	snapshot, first := l.Share(index, n)
	before := min(first, maxBefore)
	after := min(snapshot.Len()-first-n, maxAfter)
	return Span{snapshot, first - before, before + n + after}
}

// readAhead saves at least the next n elements of l, which then count as read.
func (c *ListCursor) readAhead(l *list.List, n int) {
	s := c.share(l, c.read, n, 0, c.left-n)
	c.ahead = append(c.ahead, s)
	c.read += s.count
	c.left -= s.count
}

// saveLast saves at least the last n elements of l that are left, if n is positive.
func (c *ListCursor) saveLast(l *list.List, n int) {
	if n > 0 {
		s := c.share(l, c.read+c.left-n, n, c.left-n, 0)
		c.saved = append(c.saved, s)
		c.left -= s.count
	}
	c.fix()
}

// Adjust implements [engine.Adjuster].
func (c *ListCursor) Adjust(change *engine.Edit) (undo func()) {
	if c.detached {
		return nil
	}
	l := c.local.Value().(*list.List)
	c.setLength(l.Len())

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

		// Either number of elements, once saved, puts the splice outside those that are left.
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

	// The saved elements are from before the change, so only the shift needs to be undone.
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
		n := min(c.left, c.pacer.Next(maxSavedAtOnce))
		err := Do(ctx, c.target, LRange, c.key, c.rangeOf(c.read+c.left-n, n), func(s Span) error {
			c.pacer.Record(s.count, s.size())
			c.saved = append(c.saved, s.clone())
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
