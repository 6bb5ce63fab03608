package table

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

// The entries of a removed record count toward the limit even if they are in a later batch.
func TestRemoveRangeStopsAtLimit(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	s := closeLater(t, store.New(store.Options{}))
	twice := table.NewMultiIndex("twice", func(n int) []int { return []int{2 * n, 2*n + 3} })
	for _, q := range []table.Query{twice.Limit(overBatch), twice.Reverse().Limit(overBatch)} {
		numbers := must(table.Open[int](ctx, s, "numbers", twice))
		for n := range overBatch {
			require.NoError(t, numbers.Set(ctx, n, n))
		}
		selected := map[int]bool{}
		for r, err := range numbers.Range(ctx, q) {
			selected[must(r, err).Key] = true
		}
		require.EqualValues(t, len(selected), must(numbers.RemoveRange(ctx, q)))
	}
}
