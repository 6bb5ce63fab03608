package types

import (
	"bytes"
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
)

// All returns an iterator over the members, in ascending order of score. It reads them in batches and holds no lock
// while the loop body runs, so the body may modify the set. A member whose score does not change is yielded exactly
// once. A member that is added, removed or rescored meanwhile is yielded whenever the iterator reaches its
// position, so use Scan for a loop that raises scores. An error ends the iteration. O(n) in total, plus O(log n) per
// batch.
//
// Redis: ZRANGE
func (z ZSet[T]) All(ctx context.Context) iter.Seq2[Scored[T], error] {
	return func(yield func(Scored[T], error) bool) { walkZSet(ctx, z.raw, Lowest, yield) }
}

// Backward is like All, but in descending order of score.
//
// Redis: ZRANGE REV
func (z ZSet[T]) Backward(ctx context.Context) iter.Seq2[Scored[T], error] {
	return func(yield func(Scored[T], error) bool) { walkZSet(ctx, z.raw, Highest, yield) }
}

func walkZSet[T any](ctx context.Context, h rawHandle, from ScoreEnd, yield func(Scored[T], error) bool) {
	a := command.ZRangeArgs{Key: h.key(), WithScores: true, Rev: from == Highest}
	a.SetRanks(0, batch-1)
	for {
		d := newScoredDecoder[T](codecOf[T](&h))
		if err := zrangePage(ctx, &h, &a, d.take); err != nil {
			yield(Scored[T]{}, err)
			return
		}
		page, err := d.finish(nil)
		if len(d.batch.gaps) > 0 {
			page = page[:d.batch.gaps[0]]
		}
		if !yieldAll(page, err, yield) || len(page) < batch {
			return
		}
	}
}

// zrangePage passes the range a to take. If that is a full batch, it advances a to the next one.
func zrangePage(ctx context.Context, h *rawHandle, a *command.ZRangeArgs, take func(command.Scores) error) error {
	return zrange(ctx, h, a, func(s command.Scores) error {
		if len(s.Entries) == batch {
			last := s.Entries[batch-1]
			a.SetAfter(last.Score, bytes.Clone(last.Member), batch)
		}
		return take(s)
	})
}

// Scan returns an iterator over the members whose encodings match a glob pattern, in unspecified order; see
// [store.Store.Keys]. An empty pattern matches all members. It reads in batches and holds no lock while the loop
// body runs. A member that exists throughout the iteration is yielded exactly once, except that a remote store may
// repeat it; see [store.Store.Scan]. A member that is added or removed meanwhile may or may not be yielded. An error
// ends the iteration. O(n).
//
// Redis: ZSCAN
func (z ZSet[T]) Scan(ctx context.Context, pattern string) iter.Seq2[Scored[T], error] {
	return scan(ctx, scanner{raw: z.raw, def: command.ZScan, pattern: pattern}, 1, scannedMember[T])
}

func scannedMember[T any](h rawHandle, p command.Page, i int) (Scored[T], error) {
	member, err := decodeValue[T](codecOf[T](&h), p.Items[i])
	return Scored[T]{member, p.Scores[i]}, err
}
