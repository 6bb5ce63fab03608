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

	// Only while the cursor is registered in this process.
	versions *zsetVersions
	epoch    uint64
	resumeID uint64 // if not 0, the versions that equal last are unread from the one with this id on

	// Only on a remote store, except for the direction in saved.
	moved map[string]struct{} // the members to omit
	saved entryHeap           // the members that were unread when they moved, with their old scores
}

// minMoved is the number of moved members after which a remote cursor checks whether a copy of the set would be smaller.
const minMoved = 1024

// NewZSetCursor returns a cursor that reads up to batch members at a time. The caller must close it.
func NewZSetCursor(ctx context.Context, t *Target, key engine.Key, batch int, backward bool) *ZSetCursor {
	c := &ZSetCursor{saved: entryHeap{backward: backward}}
	c.cursor = cursor{ctx: ctx, target: t, key: key, kind: engine.ZSet, batch: batch, self: c}
	return c
}

// Next passes the next batch to take, and reports whether more may follow. The batch may be empty even then. take must
// copy the data that it retains. Next must not be called after the last batch.
func (c *ZSetCursor) Next(take func(Scores) error) (more bool, err error) {
	if c.target.Remote != nil {
		return c.nextRemote(take)
	}

	err = c.step(func(tx *engine.Tx, value engine.Collection) error {
		if value == nil {
			return take(Scores{})
		}

		// The versions need the stripe's lock, which beginRead may release.
		z := value.(*zset.ZSet)
		b := c.readSet(tx, z)
		if c.registered && c.versions.len() > 0 {
			b = c.mergeVersions(tx, b)
		}
		if err := c.beginRead(tx, z, len(b.entries), b.more); err != nil {
			return err
		}

		more = b.more
		if more {
			c.last = new(cloneEntry(b.last))
			c.resumeID = b.resumeID
		}
		return take(Scores{Entries: b.entries})
	})
	if !more {
		c.Close() // so that writers save nothing for the loop while it yields its last batch
	}
	return more, err
}

func (c *ZSetCursor) register(tx *engine.Tx, value engine.Collection) *engine.LoopCursor {
	c.versions, c.epoch = joinVersions(tx, c.key, value)
	return &c.versions.cursor
}

func (c *ZSetCursor) unregister() {
	c.target.Engine.ReleaseCursor(c.local, func() bool { return c.versions.leave(c.epoch) })
	c.versions = nil
	c.local = nil
}

// A zsetBatch is a batch in this process. If more may follow, it has the cursor's next position.
type zsetBatch struct {
	entries  []Entry
	more     bool
	last     Entry
	resumeID uint64
}

// readSet returns the members that follow the position of c in z as it is now.
func (c *ZSetCursor) readSet(tx *engine.Tx, z *zset.ZSet) zsetBatch {
	a := c.rangeAfter(c.last, z.Len()+1)
	from, unread := a.window(z)
	if unread <= 0 {
		return zsetBatch{}
	}
	n := min(unread, int(engine.BatchLen(int64(c.batch), z.Len(), z.Bytes())))
	page := c.cut(entriesByRank(tx, z, from, n, !a.Rev))
	return zsetBatch{entries: page, more: len(page) < unread, last: page[len(page)-1]}
}

// mergeVersions merges current, a result of readSet, with the saved versions, and keeps the entries of the cursor's
// epoch. The entries that it skips count toward the limits of the batch, which bounds its work.
func (c *ZSetCursor) mergeVersions(tx *engine.Tx, current zsetBatch) zsetBatch {
	page := current.entries

	// The extra version cannot be consumed, so the slice becomes empty only at the end of the versions.
	saved := c.versions.after(c.last, c.resumeID, c.batch+1, c.saved.backward)
	b := zsetBatch{entries: tx.MakeEntries(min(c.batch, len(page)+len(saved)))}
	size := 0
	for examined := 0; examined < c.batch && size < c.maxBytes(); examined++ {
		// A version cannot be placed while the set's next member is unknown.
		canTakeSaved := len(saved) > 0 && !current.more
		if len(page) == 0 && !canTakeSaved {
			break
		}

		// The set's entry precedes the versions that equal it, because the next readSet begins after b.last.
		pageIsNext := len(page) > 0
		if pageIsNext && len(saved) > 0 {
			pageIsNext = c.saved.compare(page[0], saved[0].entry()) <= 0
		}
		var visible bool
		if pageIsNext {
			b.last = page[0]
			visible = !c.versions.hides(b.last.Member, c.epoch)
			page = page[1:]
		} else {
			b.last = saved[0].entry()
			visible = saved[0].appliesTo(c.epoch)
			saved = saved[1:]
		}
		size += len(b.last.Member)
		if visible {
			b.entries = append(b.entries, b.last)
		}
	}
	b.more = current.more || len(page)+len(saved) > 0

	// The batch may end among versions that equal b.last. If it has that entry, the next batch must skip them all: a
	// write could add one for this epoch, which would repeat the member.
	hasLast := len(b.entries) > 0 && c.saved.compare(b.entries[len(b.entries)-1], b.last) == 0
	if !hasLast && len(saved) > 0 && c.saved.compare(saved[0].entry(), b.last) == 0 {
		b.resumeID = saved[0].id
	}
	return b
}

// nextRemote implements Next on a remote store.
func (c *ZSetCursor) nextRemote(take func(Scores) error) (more bool, err error) {
	takePage := func(page []Entry, atEnd bool) error {
		page, more = c.advance(page, atEnd)
		return take(Scores{Entries: page})
	}
	err = c.stepRemotely(func() error {
		if c.detached {
			return takePage(nil, true)
		}
		n := c.pacer.Next(c.batch)
		return Do(c.ctx, c.target, ZRange, c.key, c.rangeAfter(c.last, n), func(s Scores) error {
			c.pacer.Record(len(s.Entries), sizeOf(s.Entries))
			return takePage(s.Entries, len(s.Entries) < n)
		})
	})
	return more, err
}

// cut returns the part of page that fits in a batch.
func (c *ZSetCursor) cut(page []Entry) []Entry {
	left := c.maxBytes()
	for i := range page {
		left -= len(page[i].Member)
		if left <= 0 {
			return page[:i+1]
		}
	}
	return page
}

// sizeOf returns the total length of the members.
func sizeOf(entries []Entry) (n int) {
	for i := range entries {
		n += len(entries[i].Member)
	}
	return n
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

// advance returns the next batch of a remote cursor, moves c past it, and reports whether more may follow. page has the
// next members of the set. atEnd is true if they are its last ones, and page may be empty only then.
func (c *ZSetCursor) advance(page []Entry, atEnd bool) (batch []Entry, more bool) {
	var last Entry
	var rest []Entry
	if len(c.moved)+c.saved.Len() > 0 {
		batch, last, rest = c.merge(page, atEnd)
	} else if len(page) > 0 {
		batch = page
		last = page[len(page)-1]
	}

	c.detached = atEnd && len(rest) == 0
	if !c.detached {
		position := cloneEntry(last)
		c.last = &position
	}
	return batch, !c.detached || c.saved.Len() > 0
}

// merge fills a batch with the members of page that have not moved, and with the saved ones that belong among them. It
// also returns the last member that it has passed, and the rest of page.
func (c *ZSetCursor) merge(page []Entry, atEnd bool) (batch []Entry, last Entry, rest []Entry) {
	batch = make([]Entry, 0, len(page))
	for size := 0; len(batch) < c.batch && size < c.maxBytes(); size += len(last.Member) {
		savedIsNext := c.saved.Len() > 0 && atEnd
		if c.saved.Len() > 0 && len(page) > 0 {
			savedIsNext = c.saved.compare(c.saved.entries[0], page[0]) < 0
		}
		if savedIsNext {
			last = heap.Pop(&c.saved).(Entry)
			batch = append(batch, last)
			continue
		}
		if len(page) == 0 {
			break
		}
		last = page[0]
		page = page[1:]
		if _, moved := c.moved[string(last.Member)]; !moved {
			batch = append(batch, last)
		}
	}
	return batch, last, page
}

func (c *ZSetCursor) isUnread(e Entry) bool { return c.last == nil || c.saved.compare(*c.last, e) < 0 }

// noteMoved records that a member, which has not moved before, gets a new score. If it existed, it had oldScore. It
// retains member.
func (c *ZSetCursor) noteMoved(member []byte, oldScore float64, existed bool) {
	if c.moved == nil {
		c.moved = map[string]struct{}{}
	}
	c.moved[string(member)] = struct{}{}

	old := Entry{Member: nonNil(member), Score: oldScore}
	if existed && c.isUnread(old) {
		heap.Push(&c.saved, old)
	}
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
					c.noteMoved(chunk[i], score.F, score.OK)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}

	// Members that come and go must not make a slow loop grow without limit. Checking that takes a round trip.
	if len(c.moved)/minMoved == before/minMoved {
		return nil
	}
	length, err := Value(ctx, c.target, ZCard, c.key, KeyArgs{Key: c.key})
	if err != nil || int64(len(c.moved)) <= length {
		return err
	}
	return c.detachRemote(ctx)
}

// detachRemote saves the unread members of a set on a server.
func (c *ZSetCursor) detachRemote(ctx context.Context) error {
	var rest []Entry
	last := c.last
	for {
		before := len(rest)
		n := c.pacer.Next(maxSavedAtOnce)
		err := Do(ctx, c.target, ZRange, c.key, c.rangeAfter(last, n), func(s Scores) error {
			c.pacer.Record(len(s.Entries), sizeOf(s.Entries))
			for _, e := range s.Entries {
				rest = append(rest, cloneEntry(e))
			}
			return nil
		})
		if err != nil {
			return err
		}
		if len(rest)-before < n {
			break
		}
		last = &rest[len(rest)-1]
	}

	// The cursor changes only now, because a write whose context has ended leaves it in use.
	for _, e := range rest {
		if _, moved := c.moved[string(e.Member)]; !moved {
			heap.Push(&c.saved, e)
		}
	}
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
	h.entries[len(h.entries)-1] = Entry{}
	h.entries = h.entries[:len(h.entries)-1]
	return last
}
