package command

import (
	"bytes"
	"cmp"
	"container/heap"
	"context"
	"slices"

	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine"
)

// A ZSetCursor reads a sorted set in batches; see cursor. Each batch continues after the last member of the one before,
// so removals cannot disturb it. A member that is added or rescored is omitted from the batches. If it had not been
// read, it is merged into them with its old score.
type ZSetCursor struct {
	cursor
	last *Entry // the last member that has been read; nil before the first batch

	moved map[string]struct{} // the members to omit
	saved entryHeap           // those of them that were unread, with their old scores
	rest  []Entry             // the unread members, which stand for the set while the cursor is detached
}

// minMoved is the number of moved members after which a cursor checks whether a copy of the set would be smaller.
const minMoved = 1024

// NewZSetCursor returns a cursor that reads about batch members at a time. The caller must close it.
func NewZSetCursor(ctx context.Context, t *Target, key engine.Key, batch int, backward bool) *ZSetCursor {
	c := &ZSetCursor{saved: entryHeap{backward: backward}}
	c.cursor = cursor{ctx: ctx, target: t, key: key, kind: engine.ZSet, batch: batch, self: c}
	return c
}

// Next passes the next batch to take, and reports whether more may follow. take must copy the data that it retains.
func (c *ZSetCursor) Next(take func(Scores) error) (more bool, err error) {
	takePage := func(s Scores) error {
		more = len(s.Entries) == c.batch
		if more {
			last := cloneEntry(s.Entries[c.batch-1])
			c.last = &last
		} else {
			c.detached = true
		}
		return take(Scores{Entries: c.merge(s.Entries, more)})
	}
	err = c.step(func(tx *engine.Tx) error {
		if !c.detached {
			return readFor(c.ctx, &c.cursor, tx, ZRange, c.rangeAfter(c.last, c.batch), takePage)
		}
		page := c.rest[:min(len(c.rest), c.batch)]
		c.rest = c.rest[len(page):]
		return takePage(Scores{Entries: page})
	})
	return more, err
}

// rangeAfter returns the range of the n members after last, or of the first n if last is nil.
func (c *ZSetCursor) rangeAfter(last *Entry, n int) ZRangeArgs {
	a := ZRangeArgs{Key: c.key, WithScores: true, Rev: c.saved.backward}
	a.SetRanks(0, int64(n-1))
	if last != nil {
		a.SetAfter(last.Score, last.Member, int64(n))
	}
	return a
}

// merge returns page without the moved members, and with the saved ones that precede the next page, if one follows.
func (c *ZSetCursor) merge(page []Entry, more bool) []Entry {
	if len(c.moved) == 0 {
		return page
	}
	merged := make([]Entry, 0, len(page))
	for _, e := range page {
		if _, moved := c.moved[string(e.Member)]; !moved {
			merged = append(merged, e)
		}
	}
	for c.saved.Len() > 0 {
		if more && c.isUnread(c.saved.entries[0]) {
			break
		}
		merged = append(merged, heap.Pop(&c.saved).(Entry))
	}
	slices.SortFunc(merged, c.saved.compare)
	return merged
}

func (c *ZSetCursor) isUnread(e Entry) bool { return c.last == nil || c.saved.compare(*c.last, e) < 0 }

// noteMoved records that a member, which has not moved before, gets a new score. If it existed, old has its score.
func (c *ZSetCursor) noteMoved(old Entry, existed bool) {
	if c.moved == nil {
		c.moved = map[string]struct{}{}
	}
	c.moved[string(old.Member)] = struct{}{}
	if existed && c.isUnread(old) {
		heap.Push(&c.saved, cloneEntry(old))
	}
}

// Adjust implements [engine.LoopCursor].
func (c *ZSetCursor) Adjust(change *engine.Edit) (undo func()) {
	z, ok := change.Value.(*zset.ZSet)
	if !ok || c.detached {
		return nil
	}
	if change.Leaving {
		c.detach(z)
		return c.attach
	}
	if _, moved := c.moved[string(change.Member)]; moved {
		return nil
	}
	c.noteMoved(Entry{Member: change.Member, Score: change.OldScore}, change.Existed)

	// Members that come and go must not make a slow loop grow without limit.
	tooMany := len(c.moved) > max(z.Len(), minMoved)
	if tooMany {
		c.detach(z)
	}

	// A member that seems new may have been removed by the same transaction, so that a rollback restores it.
	member := string(change.Member)
	existed := change.Existed
	return func() {
		if !existed {
			delete(c.moved, member)
		}
		if tooMany {
			c.attach()
		}
	}
}

// detach copies the unread members of z.
func (c *ZSetCursor) detach(z *zset.ZSet) {
	c.detached = true
	a := c.rangeAfter(c.last, z.Len())
	from, n := a.window(z)
	if n <= 0 {
		return
	}
	c.rest = make([]Entry, 0, n)
	z.Each(from, !a.Rev, func(e Entry) bool {
		c.rest = append(c.rest, cloneEntry(e))
		return true
	})
}

// attach undoes detach.
func (c *ZSetCursor) attach() {
	c.detached = false
	c.rest = nil
}

func (c *ZSetCursor) beforeRemote(ctx context.Context, w *remoteWrite) error {
	switch w.name {
	case "zrem", "zremrangebyrank", "zremrangebyscore", "zremrangebylex",
		"zpopmin", "zpopmax", "zmpop", "bzpopmin", "bzpopmax", "bzmpop":
		return nil
	case "zadd", "zincrby", "geoadd":
		return c.noteRemote(ctx, w.members)
	}
	return c.detachRemote(ctx)
}

// noteRemote calls noteMoved for members on a server.
func (c *ZSetCursor) noteRemote(ctx context.Context, members [][]byte) error {
	members = slices.DeleteFunc(members, func(m []byte) bool {
		_, moved := c.moved[string(m)]
		return moved
	})
	before := len(c.moved)
	for chunk := range slices.Chunk(members, minMoved) {
		err := Do(ctx, c.target, ZMScore, c.key, MembersArgs{Key: c.key, Members: chunk}, func(scores []reply.MaybeDouble) error {
			for i, score := range scores[:min(len(scores), len(chunk))] {
				if _, repeated := c.moved[string(chunk[i])]; !repeated {
					c.noteMoved(Entry{Member: chunk[i], Score: score.F}, score.OK)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	// The limit is that of Adjust, but checking it takes a round trip.
	if len(c.moved)/minMoved == before/minMoved {
		return nil
	}
	length, err := Value(ctx, c.target, ZCard, c.key, KeyArgs{Key: c.key})
	if err != nil || int64(len(c.moved)) <= length {
		return err
	}
	return c.detachRemote(ctx)
}

// detachRemote is like detach for a set on a server.
func (c *ZSetCursor) detachRemote(ctx context.Context) error {
	var rest []Entry
	last := c.last
	for {
		before := len(rest)
		err := Do(ctx, c.target, ZRange, c.key, c.rangeAfter(last, maxSavedAtOnce), func(s Scores) error {
			for _, e := range s.Entries {
				rest = append(rest, cloneEntry(e))
			}
			return nil
		})
		if err != nil {
			return err
		}
		if len(rest)-before < maxSavedAtOnce {
			break
		}
		last = &rest[len(rest)-1]
	}
	c.rest = rest
	c.detached = true
	return nil
}

func cloneEntry(e Entry) Entry { return Entry{Member: bytes.Clone(e.Member), Score: e.Score} }

// An entryHeap implements heap.Interface for the order in which a cursor reads.
type entryHeap struct {
	entries  []Entry
	backward bool
}

func (h *entryHeap) compare(a, b Entry) int {
	if h.backward {
		a, b = b, a
	}
	return cmp.Or(cmp.Compare(a.Score, b.Score), bytes.Compare(a.Member, b.Member))
}

func (h *entryHeap) Len() int           { return len(h.entries) }
func (h *entryHeap) Less(i, j int) bool { return h.compare(h.entries[i], h.entries[j]) < 0 }
func (h *entryHeap) Swap(i, j int)      { h.entries[i], h.entries[j] = h.entries[j], h.entries[i] }
func (h *entryHeap) Push(e any)         { h.entries = append(h.entries, e.(Entry)) }

func (h *entryHeap) Pop() any {
	last := h.entries[len(h.entries)-1]
	h.entries = h.entries[:len(h.entries)-1]
	return last
}
