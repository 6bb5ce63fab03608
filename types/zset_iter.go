package types

import (
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
)

// All returns an iterator over the members, in ascending order of score. It reads them in batches and holds no lock
// while the loop body runs, so the body may modify the set. A member that exists throughout the iteration is yielded
// exactly once, with the score that it had at the start. A member that is added or removed meanwhile may or may not be
// yielded. An error ends the iteration. O(n) in total, plus O(log n) per batch.
//
// In this process, the loop keeps reading the same set if its key is deleted, replaced or renamed. A write takes O(log n)
// however many loops are open: it saves the old score once for all of them, and each loop skips the scores that were
// saved for others. Neither those scores nor a set that only loops retain count toward [store.Options.MaxMemory].
//
// On a remote store, a member that another writer rescores is yielded whenever the iterator reaches its position.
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
	cursor := command.NewZSetCursor(ctx, h.tgt, h.key(), batch, from == Highest)
	defer cursor.Close()
	for {
		d := newScoredDecoder[T](codecOf[T](&h))
		more, err := cursor.Next(d.take)
		if err != nil {
			yield(Scored[T]{}, err)
			return
		}
		page, err := d.finish(nil)
		if len(d.batch.gaps) > 0 {
			page = page[:d.batch.gaps[0]]
		}
		if !yieldAll(page, err, yield) || !more {
			return
		}
	}
}

// Scan returns an iterator over the members whose encodings match a glob pattern, in unspecified order; see
// [store.Store.Keys]. An empty pattern matches all members. It reads in batches and holds no lock while the loop
// body runs. A member that exists throughout the iteration is yielded exactly once, except that a remote store may
// repeat it; see [store.Store.Scan]. A member that is added or removed meanwhile may or may not be yielded. An error
// ends the iteration. O(n).
//
// Redis: ZSCAN
func (z ZSet[T]) Scan(ctx context.Context, pattern string) iter.Seq2[Scored[T], error] {
	return scan(ctx, scanArgs{raw: z.raw, def: command.ZScan, pattern: pattern, members: codecOf[T](&z.raw)}, scannedMember[T])
}

func scannedMember[T any](s *scanner, i int) (Scored[T], error) {
	member, err := decodeItem[T](s, i, &s.members)
	return Scored[T]{member, s.scores[i]}, err
}
