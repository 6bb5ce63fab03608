package types

import (
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
)

// All returns an iterator over the members, in unspecified order. It reads them in batches and holds no lock while
// the loop body runs, so the body may modify the set. A member that exists throughout the iteration is yielded
// exactly once, except that a remote store may repeat it; see [store.Store.Scan]. A member that is added or removed
// meanwhile may or may not be yielded. An error ends the iteration. O(n).
//
// Redis: SSCAN
func (s Set[T]) All(ctx context.Context) iter.Seq2[T, error] { return s.Scan(ctx, "") }

// Scan is like All, but yields only the members whose encodings match a glob pattern; see [store.Store.Keys]. An
// empty pattern matches all members. O(n).
//
// Redis: SSCAN MATCH
func (s Set[T]) Scan(ctx context.Context, pattern string) iter.Seq2[T, error] {
	return scan(ctx, scanArgs{raw: s.raw, def: command.SScan, pattern: pattern, members: codecOf[T](&s.raw)}, scannedItem[T])
}
