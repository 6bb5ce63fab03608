package types

import (
	"context"
	"iter"
	"slices"
)

// All returns an iterator over the elements, from front to back. It reads them in batches and holds no lock while
// the loop body runs, so the body may modify the list. An error ends the iteration. O(n).
//
// The iterator advances by index from the front. Elements that are appended meanwhile are yielded at the end.
// Inserting or removing elements before the current index makes it repeat or skip elements. Inside a transaction it
// sees the transaction's changes.
//
// Redis: LRANGE
func (l List[T]) All(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for at := int64(0); ; at += batch {
			r, err := l.page(ctx, at, at+batch-1)
			if !yieldAll(untilFirstGap(r.vs, r.indexes), err, yield) || len(r.vs) < batch {
				return
			}
		}
	}
}

// Backward is like All, but iterates from back to front, and advances by index from the back.
//
// Redis: LRANGE
func (l List[T]) Backward(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for at := int64(-1); ; at -= batch {
			r, err := l.page(ctx, at-batch+1, at)
			slices.Reverse(r.vs)
			slices.Reverse(r.indexes)
			for i := range r.indexes {
				r.indexes[i] = len(r.vs) - 1 - r.indexes[i]
			}
			if !yieldAll(untilFirstGap(r.vs, r.indexes), err, yield) || len(r.vs) < batch {
				return
			}
		}
	}
}

// page reads and decodes the elements from index first to last. Its error includes the first decoding error.
func (l List[T]) page(ctx context.Context, first, last int64) (listDecoder[T], error) {
	r, err := l.span(ctx, first, last)
	if err == nil {
		r.finish(l.c())
		err = r.err
	}
	return r, err
}
