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
		h := l.raw // so that the closure captures l by value
		for at := int64(0); ; at += batch {
			page, gaps, err := readRange[T](ctx, &h, at, at+batch-1)
			if len(gaps) > 0 {
				page = page[:gaps[0]]
			}
			if !yieldAll(page, err, yield) || len(page) < batch {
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
		h := l.raw // so that the closure captures l by value
		for at := int64(-1); ; at -= batch {
			page, gaps, err := readRange[T](ctx, &h, at-batch+1, at)
			if len(gaps) > 0 {
				// Keep the elements after the last gap. Each gap has moved them forward by one.
				page = page[gaps[len(gaps)-1]+1-len(gaps):]
			}
			slices.Reverse(page)
			if !yieldAll(page, err, yield) || len(page) < batch {
				return
			}
		}
	}
}
