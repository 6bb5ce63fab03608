package types

import (
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// entries holds copies of stream entries that have not been decoded yet.
type entries struct {
	ids   []EntryID
	parts [][]byte
	ends  []int // the end of each entry's fields in parts
}

// take appends copies of the given entries to r.
func (r *entries) take(all command.Entries) {
	var scratch []byte
	for i := range all {
		from := len(r.parts)
		r.parts, scratch = all[i].Append(r.parts, scratch)
		for j, p := range r.parts[from:] {
			r.parts[from+j] = append([]byte(nil), p...)
		}
		scratch = scratch[:0]
		r.ids = append(r.ids, EntryID(all[i].ID))
		r.ends = append(r.ends, len(r.parts))
	}
}

// pairs returns the alternating field names and values of entry i.
func (r *entries) pairs(i int) [][]byte {
	if i == 0 {
		return r.parts[:r.ends[0]]
	}
	return r.parts[r.ends[i-1]:r.ends[i]]
}

// xrange runs XRANGE or XREVRANGE.
func xrange(
	ctx context.Context, h *rawHandle, def *command.Def[command.XRangeArgs, command.Entries],
	first, last EntryID, n int64,
) (r entries, err error) {
	a := command.XRangeArgs{Key: h.key()}
	a.SetRange(command.EntryID(first), command.EntryID(last), n)
	err = command.Do(ctx, h.tgt, def, h.key(), a, func(all command.Entries) error {
		r.take(all)
		return nil
	})
	return r, err
}

// xread waits for entries with IDs greater than after, and returns a batch of them.
func xread(ctx context.Context, h *rawHandle, after EntryID) (r entries, err error) {
	a := command.XReadArgs{Keys: []engine.Key{h.key()}, IDs: [][]byte{[]byte(after.String())}, Count: batch, HasBlock: true}
	err = command.DoWait(ctx, h.tgt, command.XRead, a, func(all []command.StreamRead) error {
		r.take(all[0].Entries)
		return nil
	})
	return r, err
}

// newestID returns the ID of the newest entry, or the zero ID if there is none.
func newestID(ctx context.Context, h *rawHandle) (EntryID, error) {
	if h.tgt.Remote != nil && h.tgt.Tx == nil {
		id, err := command.NewestRemoteID(ctx, h.tgt, h.key())
		return EntryID(id), err
	}
	r, err := xrange(ctx, h, command.XRevRange, EntryID{}, LastID, 1)
	if len(r.ids) == 0 {
		return EntryID{}, err
	}
	return r.ids[0], err
}

// A streamReader reads a stream in batches.
type streamReader struct {
	raw      rawHandle
	mode     readMode
	position EntryID
	err      error // the reason why the starting position is unknown
}

type readMode uint8

const (
	readForward  readMode = iota // the entries after the position
	readFollow                   // the same, but waiting at the end of the stream
	readBackward                 // the entries at and before the position
)

func newFollower(ctx context.Context, h rawHandle, after EntryID) streamReader {
	r := streamReader{raw: h, mode: readFollow, position: after}
	if after == LastID {
		r.position, r.err = newestID(ctx, &h)
	}
	return r
}

// next returns the next batch, and reports whether another one may follow.
func (r *streamReader) next(ctx context.Context) (page entries, more bool, err error) {
	if r.err != nil {
		return entries{}, false, r.err
	}
	switch r.mode {
	case readForward:
		if first, ok := command.EntryID(r.position).Next(); ok {
			page, err = xrange(ctx, &r.raw, command.XRange, EntryID(first), LastID, batch)
		}
	case readFollow:
		page, err = xread(ctx, &r.raw, r.position)
	case readBackward:
		page, err = xrange(ctx, &r.raw, command.XRevRange, EntryID{}, r.position, batch)
	}
	if err != nil || len(page.ids) == 0 {
		return entries{}, false, err
	}
	r.position = page.ids[len(page.ids)-1]
	if r.mode == readBackward {
		previous, _ := command.EntryID(r.position).Previous() // no entry has the ID 0-0
		r.position = EntryID(previous)
	}
	return page, r.mode == readFollow || len(page.ids) == batch, nil
}

// readEntries returns an iterator over the entries that start reads.
func readEntries[T any](ctx context.Context, start streamReader) iter.Seq2[Entry[T], error] {
	return func(yield func(Entry[T], error) bool) { yieldEntries(ctx, start, yield) }
}

func yieldEntries[T any](ctx context.Context, r streamReader, yield func(Entry[T], error) bool) {
	c := entryCodecFor[T](&r.raw)
	for {
		page, more, err := r.next(ctx)
		if err != nil {
			yield(Entry[T]{}, err)
			return
		}
		for i, id := range page.ids {
			if !yield(decodeEntry[T](&c, id, page.pairs(i))) {
				return
			}
		}
		if !more {
			return
		}
	}
}
