package store_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// BenchmarkTransfer measures short transactions on two random keys, with and without contention.
func BenchmarkTransfer(b *testing.B) {
	for _, c := range []struct{ goroutines, keys int }{{1, 1000}, {4, 4}, {200, 10}, {200, 1000}} {
		b.Run(fmt.Sprintf("goroutines=%d/keys=%d", c.goroutines, c.keys), func(b *testing.B) {
			s := store.New(store.Options{})
			defer func() { _ = s.Close() }()
			keys := make([]string, c.keys)
			for i := range keys {
				keys[i] = fmt.Sprint("account:", i)
			}
			b.ReportAllocs()
			b.ResetTimer()
			var wg sync.WaitGroup
			for g := range c.goroutines {
				r := testenv.Rand(b, g)
				wg.Go(func() {
					for i := g; i < b.N; i += c.goroutines {
						if err := transferOne(s, keys[r.IntN(len(keys))], keys[r.IntN(len(keys))]); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			wg.Wait()
		})
	}
}

func transferOne(s *store.Store, from, to string) error {
	return s.Update(context.Background(), func(ctx context.Context, tx *store.Tx) error {
		if _, err := types.NewCounter(tx, from).Decr(ctx); err != nil {
			return err
		}
		_, err := types.NewCounter(tx, to).Incr(ctx)
		return err
	}, from, to)
}
