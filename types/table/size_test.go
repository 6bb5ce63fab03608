package table_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

func TestIndexEntriesCountTowardRecordSize(t *testing.T) {
	byNumber := table.NewMultiIndex("number", func(n int64) (numbers []int64) {
		for i := range n {
			numbers = append(numbers, i)
		}
		return numbers
	})
	key := strings.Repeat("k", 4000)
	for _, tc := range []struct {
		options store.Options
		entries int64
		want    error
	}{
		{store.Options{MaxMemory: 8 << 20, Eviction: store.AllKeysLRU}, 5000, store.ErrNoMemory},
		{store.Options{}, 20_000, store.ErrTooLong},
	} {
		ctx := t.Context()
		s := store.New(tc.options)
		t.Cleanup(func() { _ = s.Close() })
		indexed, err := table.Open[string, int64](ctx, s, "indexed", byNumber)
		require.NoError(t, err)
		require.NoError(t, indexed.Set(ctx, key, 100))
		require.ErrorIs(t, indexed.Set(ctx, key, tc.entries), tc.want)

		plain, err := table.Open[string, int64](ctx, s, "plain")
		require.NoError(t, err)
		require.NoError(t, plain.Set(ctx, key, tc.entries))
		_, err = table.Open[string, int64](ctx, s, "plain", byNumber)
		require.ErrorIs(t, err, tc.want)
		require.Less(t, s.Stats().Memory, int64(1<<20))
	}
}
