package bridge_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

func TestInWarnsOfOtherStoreOrDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := oracle.DefaultLog(t)
		home := store.New(store.Options{})
		defer func() { require.NoError(t, home.Close()) }()
		orders, err := table.Open[int, string](t.Context(), home, "orders")
		require.NoError(t, err)
		count := types.NewCounter(home, "count")
		join := func(ctx context.Context, tx *store.Tx) error {
			// These never warn.
			count.In(tx.Select(5))
			count.In(home.Select(5))
			types.NewCounter(tx, "count").In(tx)
			types.Message[int]{}.In(tx)

			// These do not depend on the transaction's database.
			types.NewTopic[int](home, "topic").In(tx)
			queue.New[int](home, "jobs", queue.Options{}).In(tx)

			orders.In(tx)
			types.NewStream[int](home, "stream").Group("group").In(tx)
			_, err := count.In(tx).Incr(ctx)
			return err
		}

		require.NoError(t, home.Select(0).Update(t.Context(), join))
		require.Empty(t, log.String())

		for _, s := range []*store.Store{home.Select(1), store.New(store.Options{})} {
			require.NoError(t, s.Update(t.Context(), join))
			require.NoError(t, s.Update(t.Context(), join))
			n, _, err := count.In(s).Get(t.Context())
			require.NoError(t, err)
			require.EqualValues(t, 2, n, "the handle must follow the transaction")
		}
		require.Equal(t, 3, log.Count("another database"))
		require.Equal(t, 5, log.Count("another store"))
		require.Equal(t, 8, log.Count("join_test.go:"))
	})
}

func TestInDoesNotAllocate(t *testing.T) {
	home := store.New(store.Options{})
	defer func() { require.NoError(t, home.Close()) }()
	orders, err := table.Open[int, string](t.Context(), home, "orders")
	require.NoError(t, err)
	count := types.NewCounter(home, "count")
	require.NoError(t, home.Update(t.Context(), func(_ context.Context, tx *store.Tx) error {
		require.Zero(t, testing.AllocsPerRun(10, func() {
			count.In(tx)
			orders.In(tx)
		}))
		return nil
	}))
}
