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
// position. An error ends the iteration. O(n) in total, plus O(log n) per batch.
//
// Redis: ZRANGE
func (z ZSet[T]) All(ctx context.Context) iter.Seq2[Scored[T], error] { return z.walk(ctx, false) }

// Backward is like All, but in descending order of score.
//
// Redis: ZRANGE REV
func (z ZSet[T]) Backward(ctx context.Context) iter.Seq2[Scored[T], error] {
	return z.walk(ctx, true)
}

func (z ZSet[T]) walk(ctx context.Context, reverse bool) iter.Seq2[Scored[T], error] {
	return func(yield func(Scored[T], error) bool) {
		a := command.ZRangeArgs{Key: z.key(), WithScores: true, Rev: reverse}
		a.SetRanks(0, batch-1)
		for more := true; more; {
			var got scoredDecoder[T]
			err := command.Do(ctx, z.tgt, command.ZRange, z.key(), a, func(s command.Scores) error {
				if more = len(s.Entries) == batch; more {
					last := s.Entries[batch-1]
					a.SetAfter(last.Score, bytes.Clone(last.Member), batch)
				}
				return got.take(z.c(), s)
			})
			if err == nil {
				got.finish(z.c())
				err = got.err
			}
			if !yieldAll(untilFirstGap(got.list, got.indexes), err, yield) {
				return
			}
		}
	}
}

// Scan returns an iterator over the members whose encodings match a glob pattern, in unspecified order; see
// [store.Store.Keys]. An empty pattern matches all members. It reads in batches and holds no lock while the loop
// body runs. A member that exists throughout the iteration is yielded at least once, and possibly more often. A
// member that is added or removed meanwhile may or may not be yielded. An error ends the iteration. O(n).
//
// Redis: ZSCAN
func (z ZSet[T]) Scan(ctx context.Context, pattern string) iter.Seq2[Scored[T], error] {
	return scan(ctx, z.handle, command.ZScan, matching(pattern), func(p command.Page) ([]Scored[T], error) {
		list := make([]Scored[T], len(p.Items))
		for i, b := range p.Items {
			m, err := z.c().decode(b)
			if err != nil {
				return list[:i], err
			}
			list[i] = Scored[T]{m, p.Scores[i]}
		}
		return list, nil
	})
}
