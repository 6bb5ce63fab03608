package store_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestFlushAllIsDurableWithoutLog checks that FlushAll saves a snapshot before it returns, unless there are no save
// rules.
func TestFlushAllIsDurableWithoutLog(t *testing.T) {
	for name, flush := range map[string]func(context.Context, *store.Store) error{
		"call": func(ctx context.Context, s *store.Store) error { return s.FlushAll(ctx) },
		"transaction": func(ctx context.Context, s *store.Store) error {
			return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { return tx.FlushAll(ctx) })
		},
	} {
		for rules, left := range map[string]int64{"by default": 0, "none": 1} {
			t.Run(name+", "+rules, func(t *testing.T) {
				var snaps persist.MemorySnapshots
				o := store.Options{Durability: store.Durability{Snapshots: &snaps, NoLog: true}}
				if rules == "none" {
					o.Save = []store.SaveRule{}
				}
				s, err := store.OpenBackend(t.Context(), o)
				require.NoError(t, err)
				defer func() { require.NoError(t, s.Close()) }()
				require.NoError(t, types.NewString[string](s, "k").Set(t.Context(), "v"))
				require.NoError(t, s.Save(t.Context()))
				require.NoError(t, flush(t.Context(), s))

				next, err := store.OpenBackend(t.Context(), o)
				require.NoError(t, err)
				n, err := next.Len(t.Context())
				require.NoError(t, err)
				require.Equal(t, left, n)
				require.NoError(t, next.Close())
			})
		}
	}
}
