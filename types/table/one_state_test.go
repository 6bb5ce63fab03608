package table_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// TestResultsAreOneState moves a record from one end of the order to the other while a query runs. The filter is the
// other writer, so that this happens between all steps.
func TestResultsAreOneState(t *testing.T) {
	testenv.Sequential(t)
	const n = 5000
	for name, o := range map[string]store.Options{"snapshot": {}, "lost history": {MaxTableHistory: 1 << 10}} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			accounts, err := table.Open[int64](ctx, newStore(t, o), "accounts", accountOwners)
			require.NoError(t, err)
			for id := range int64(n) {
				require.NoError(t, accounts.Set(ctx, id, account{Created: id}))
			}

			// Record 0 is always at the end that a batch has not just left, so a scan in batches meets it twice.
			long := strings.Repeat("x", 64<<10)
			moving := func(q table.Query) table.Query {
				require.NoError(t, accounts.Set(ctx, 0, account{}))
				return accounts.Filter(q, func(a account) bool {
					if a.Name != long && a.Created%100 == 1 {
						require.NoError(t, accounts.Set(ctx, 0, account{Created: a.Created + 1500, Name: long}))
					}
					return true
				})
			}

			values, err := accounts.Values(ctx, moving(accountOwners))
			require.NoError(t, err)
			require.Equal(t, n, len(values))

			count, err := accounts.Count(ctx, moving(accountOwners))
			require.NoError(t, err)
			require.EqualValues(t, n, count)

			rows, next, err := accounts.Page(ctx, moving(accountOwners.Offset(2).Limit(n)))
			require.NoError(t, err)
			require.Empty(t, next)
			require.Equal(t, n-2, len(rows))
		})
	}
}

func TestValuesBesideConcurrentWriter(t *testing.T) {
	const n = 3000
	byValue := table.NewIndex("value", func(v int64) int64 { return v })
	numbers, err := table.Open[int64](t.Context(), newStore(t, store.Options{}), "numbers", byValue)
	require.NoError(t, err)
	rows := make([]types.Pair[int64, int64], n)
	for i := range int64(n) {
		rows[i] = types.Pair[int64, int64]{Key: i, Value: i}
	}
	require.NoError(t, numbers.InsertMany(t.Context(), rows...))

	writing, stop := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for i := int64(0); writing.Err() == nil; i++ {
			_ = numbers.Set(writing, 7, i%2*2*n)
		}
	}()
	defer func() { <-stopped }()
	defer stop()
	for i := range testenv.Short(100, 20) {
		offset := i % 2 * 100
		values, err := numbers.Values(t.Context(), byValue.Offset(offset))
		require.NoError(t, err)
		require.Equal(t, n-offset, len(values))
	}
}
