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
	type task struct {
		ID, Due int
		Note    string
	}
	const n = 5000
	byDue := table.NewIndex("due", func(v task) int { return v.Due })
	for name, o := range map[string]store.Options{"snapshot": {}, "lost history": {MaxTableHistory: 1 << 10}} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			tasks, err := table.Open[int](ctx, newStore(t, o), "tasks", byDue)
			require.NoError(t, err)
			for id := range n {
				require.NoError(t, tasks.Set(ctx, id, task{ID: id, Due: id}))
			}

			// Record 0 is always at the end that a batch has not just left, so a scan in batches meets it twice.
			note := strings.Repeat("x", 64<<10)
			moving := func(q table.Query) table.Query {
				require.NoError(t, tasks.Set(ctx, 0, task{}))
				return tasks.Filter(q, func(v task) bool {
					if v.ID%100 == 1 {
						require.NoError(t, tasks.Set(ctx, 0, task{Due: v.ID + 1500, Note: note}))
					}
					return true
				})
			}

			values, err := tasks.Values(ctx, moving(byDue))
			require.NoError(t, err)
			require.Equal(t, n, len(values))

			count, err := tasks.Count(ctx, moving(byDue))
			require.NoError(t, err)
			require.EqualValues(t, n, count)

			rows, next, err := tasks.Page(ctx, moving(byDue.Offset(2).Limit(n)))
			require.NoError(t, err)
			require.Empty(t, next)
			require.Equal(t, n-2, len(rows))
		})
	}
}

func TestValuesBesideConcurrentWriter(t *testing.T) {
	const n = 3000
	byValue := table.NewIndex("value", func(v int) int { return v })
	numbers, err := table.Open[int](t.Context(), newStore(t, store.Options{}), "numbers", byValue)
	require.NoError(t, err)
	rows := make([]types.Pair[int, int], n)
	for i := range rows {
		rows[i] = types.Pair[int, int]{Key: i, Value: i}
	}
	require.NoError(t, numbers.InsertMany(t.Context(), rows...))

	writing, stop := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for i := 0; writing.Err() == nil; i++ {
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
