package types

import (
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// xrange runs XRANGE or XREVRANGE. See [command.XRangeArgs] for maxBytes.
func xrange(
	ctx context.Context, h *rawHandle, def *command.Def[command.XRangeArgs, command.Entries],
	first, last EntryID, n int64, maxBytes int,
) (r command.Entries, err error) {
	a := command.XRangeArgs{Key: h.key(), MaxBytes: maxBytes}
	a.SetRange(command.EntryID(first), command.EntryID(last), n)
	err = command.Do(ctx, h.tgt, def, h.key(), a, func(all command.Entries) error {
		r = all.Detach()
		return nil
	})
	return r, err
}

// xread waits for entries with IDs greater than after, and returns a batch of up to n of them.
func xread(ctx context.Context, h *rawHandle, after EntryID, n int64) (r command.Entries, err error) {
	a := command.XReadArgs{
		Keys: []engine.Key{h.key()}, IDs: [][]byte{[]byte(after.String())},
		Count: n, MaxBytes: batchBytes, HasBlock: true,
	}
	err = command.DoWait(ctx, h.tgt, command.XRead, a, func(all []command.StreamRead) error {
		r = all[0].Entries.Detach()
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
	r, err := xrange(ctx, h, command.XRevRange, EntryID{}, LastID, 1, 0)
	if len(r) == 0 {
		return EntryID{}, err
	}
	return EntryID(r[0].ID), err
}

// A streamReader reads a stream in batches.
type streamReader struct {
	raw      rawHandle
	mode     readMode
	position EntryID
	started  bool // a batch has been read
	pacer    command.Pacer
	err      error // the reason why the starting position is unknown
}

// firstEntryBatch is the number of entries that an iteration reads first.
const firstEntryBatch = 4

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
func (r *streamReader) next(ctx context.Context) (page command.Entries, more bool, err error) {
	if r.err != nil {
		return nil, false, r.err
	}

	// A loop often ends after a few entries. On a remote store, a round trip costs more than the others do.
	size := int64(batch)
	if r.raw.tgt.Remote != nil {
		size = int64(r.pacer.Next(batch))
	} else if !r.started && r.mode != readFollow {
		size = firstEntryBatch
	}
	r.started = true

	switch r.mode {
	case readForward:
		if first, ok := command.EntryID(r.position).Next(); ok {
			page, err = xrange(ctx, &r.raw, command.XRange, EntryID(first), LastID, size, batchBytes)
		}
	case readFollow:
		page, err = xread(ctx, &r.raw, r.position, size)
	case readBackward:
		page, err = xrange(ctx, &r.raw, command.XRevRange, EntryID{}, r.position, size, batchBytes)
	}
	if err != nil || len(page) == 0 {
		return nil, false, err
	}
	r.position = EntryID(page[len(page)-1].ID)
	if r.mode == readBackward {
		previous, _ := command.EntryID(r.position).Previous() // no entry has the ID 0-0
		r.position = EntryID(previous)
	}

	// Only the end of the stream can cut a batch short of both limits.
	pageBytes := page.Size()
	r.pacer.Record(len(page), pageBytes)
	atEnd := int64(len(page)) < size && pageBytes < batchBytes
	return page, r.mode == readFollow || !atEnd, nil
}

// readEntries returns an iterator over the entries that start reads.
func readEntries[T any](ctx context.Context, start streamReader) iter.Seq2[Entry[T], error] {
	return func(yield func(Entry[T], error) bool) { yieldEntries(ctx, start, yield) }
}

func yieldEntries[T any](ctx context.Context, r streamReader, yield func(Entry[T], error) bool) {
	d := entryDecoder{entryCodec: entryCodecFor[T](&r.raw)}
	for {
		page, more, err := r.next(ctx)
		if err != nil {
			yield(Entry[T]{}, err)
			return
		}
		for i := range page {
			var e Entry[T]
			err := decodeEntry(&d, page[i:], &e)
			if !yield(e, err) {
				return
			}
		}
		if !more {
			return
		}
	}
}
