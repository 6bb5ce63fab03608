package types

import (
	"context"
	"iter"

	"github.com/residedb/reside/internal/command"
)

// All returns an iterator over the fields and their values, in unspecified order. It reads them in batches and
// holds no lock while the loop body runs, so the body may modify the hash. A field that exists throughout the
// iteration is yielded at least once, and possibly more often. A field that is added or removed meanwhile may or
// may not be yielded. An error ends the iteration. O(n).
//
// Redis: HSCAN
func (h Hash[F, V]) All(ctx context.Context) iter.Seq2[Pair[F, V], error] { return h.Scan(ctx, "") }

// Scan is like All, but yields only the fields whose encodings match a glob pattern; see [store.Store.Keys]. An
// empty pattern matches all fields. O(n).
//
// Redis: HSCAN MATCH
func (h Hash[F, V]) Scan(ctx context.Context, pattern string) iter.Seq2[Pair[F, V], error] {
	return scan(ctx, h.handle, command.HScan, matching(pattern), func(p command.Page) (list []Pair[F, V], err error) {
		for i := 0; i < len(p.Items); i += 2 {
			var e Pair[F, V]
			if e.Key, err = h.f().decode(p.Items[i]); err != nil {
				return list, err
			}
			if e.Value, err = h.v().decode(p.Items[i+1]); err != nil {
				return list, err
			}
			list = append(list, e)
		}
		return list, nil
	})
}

// ScanFields is like Scan, but yields the fields without their values. O(n).
//
// Redis: HSCAN NOVALUES
func (h Hash[F, V]) ScanFields(ctx context.Context, pattern string) iter.Seq2[F, error] {
	a := matching(pattern)
	a.NoValues = true
	return scan(ctx, h.handle, command.HScan, a, func(p command.Page) ([]F, error) { return h.f().decodeAll(p.Items) })
}
