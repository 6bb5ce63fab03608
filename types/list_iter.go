package types

import (
	"context"
	"iter"
	"slices"

	"github.com/residedb/reside/internal/command"
)

// All returns an iterator over the elements, from front to back. It reads them in batches and holds no lock while
// the loop body runs, so the body may modify the list. An element that is in the list throughout the iteration is
// yielded exactly once, and one that is removed or replaced meanwhile may or may not be. An error ends the iteration.
// O(n).
//
// In this process, the loop keeps reading the same list if its key is deleted, replaced or renamed. Until the loop ends,
// it retains the removed elements that it has not read, which do not count toward [store.Options.MaxMemory]. A write to the
// list takes a few more steps for each open loop, to adjust its position.
//
// Elements that are appended before the last batch is read are yielded at the end, unless an element has been inserted
// or removed, or an unread one replaced. On a remote store, the iterator repeats or skips elements if another writer
// inserts or removes some before its index.
//
// Redis: LRANGE
func (l List[T]) All(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) { walkList(ctx, l.raw, Front, yield) }
}

// Backward is like All, but iterates from back to front.
//
// Redis: LRANGE
func (l List[T]) Backward(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) { walkList(ctx, l.raw, Back, yield) }
}

func walkList[T any](ctx context.Context, h rawHandle, from End, yield func(T, error) bool) {
	cursor := command.NewListCursor(ctx, h.tgt, h.key(), batch, from == Back)
	defer cursor.Close()
	for {
		d := newListDecoder[T](codecOf[T](&h))
		more, err := cursor.Next(func(s command.Span) { takeSpan(d, s) })
		if err != nil {
			yieldAll(nil, err, yield)
			return
		}
		page, err := d.finish(nil)

		// The iteration ends at the first element that cannot be decoded.
		gaps := d.batch.gaps
		if len(gaps) > 0 && from == Front {
			page = page[:gaps[0]]
		} else if len(gaps) > 0 {
			page = page[gaps[len(gaps)-1]+1-len(gaps):] // each gap has moved the later elements forward by one
		}
		if from == Back {
			slices.Reverse(page)
		}
		if !yieldAll(page, err, yield) || !more {
			return
		}
	}
}
