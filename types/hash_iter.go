package types

import (
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
)

// All returns an iterator over the fields and their values, in unspecified order. It reads them in batches and
// holds no lock while the loop body runs, so the body may modify the hash. A field that exists throughout the
// iteration is yielded exactly once, except that a remote store may repeat it; see [store.Store.Scan]. A field that
// is added or removed meanwhile may or may not be yielded. An error ends the iteration. O(n).
//
// Redis: HSCAN
func (h Hash[F, V]) All(ctx context.Context) iter.Seq2[Pair[F, V], error] { return h.Scan(ctx, "") }

// Scan is like All, but yields only the fields whose encodings match a glob pattern; see [store.Store.Keys]. An
// empty pattern matches all fields. O(n).
//
// Redis: HSCAN MATCH
func (h Hash[F, V]) Scan(ctx context.Context, pattern string) iter.Seq2[Pair[F, V], error] {
	a := scanArgs{raw: h.raw, def: command.HScan, pattern: pattern, pairs: true}
	a.members = codecOf[F](&h.raw)
	a.values = valueCodecOf[V](&h.raw)
	return scan(ctx, a, scannedPair[F, V])
}

func scannedPair[F, V any](s *scanner, i int) (pair Pair[F, V], err error) {
	pair.Key, err = decodeItem[F](s, i, &s.members)
	if err != nil {
		return pair, err
	}
	pair.Value, err = decodeItem[V](s, i+1, &s.values)
	return pair, err
}

// ScanFields is like Scan, but yields the fields without their values. O(n).
//
// Redis: HSCAN NOVALUES
func (h Hash[F, V]) ScanFields(ctx context.Context, pattern string) iter.Seq2[F, error] {
	return scan(ctx, scanArgs{raw: h.raw, def: command.HScan, pattern: pattern, members: codecOf[F](&h.raw)}, scannedItem[F])
}
