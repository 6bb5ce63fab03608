package bridge_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

func TestInRejectsOtherStoreOrDatabase(t *testing.T) {
	home := store.New(store.Options{})
	defer func() { require.NoError(t, home.Close()) }()
	other := store.New(store.Options{})
	defer func() { require.NoError(t, other.Close()) }()
	orders, err := table.Open[int, string](t.Context(), home, "orders")
	require.NoError(t, err)
	count := types.NewCounter(home, "count")
	jobs := queue.New[int](home, "jobs", queue.Options{})
	errOf := func(_ any, err error) error { return err }

	inOneDB := map[string]store.TxFunc{
		"handle":      func(ctx context.Context, tx *store.Tx) error { return count.In(tx).Set(ctx, 1) },
		"table write": func(ctx context.Context, tx *store.Tx) error { return orders.In(tx).Set(ctx, 1, "tea") },
		"table read":  func(ctx context.Context, tx *store.Tx) error { return errOf(orders.In(tx).Len(ctx)) },
		"group": func(ctx context.Context, tx *store.Tx) error {
			return errOf(types.NewStream[int](home, "stream").Group("group").In(tx).Delete(ctx))
		},
	}
	inAnyDB := map[string]store.TxFunc{
		"topic": func(ctx context.Context, tx *store.Tx) error {
			return errOf(types.NewTopic[int](home, "topic").In(tx).Publish(ctx, 1))
		},
		"job": func(ctx context.Context, tx *store.Tx) error { return errOf(jobs.In(tx).Add(ctx, 1)) },
		"unique job": func(ctx context.Context, tx *store.Tx) error {
			return errOf(jobs.In(tx).AddWith(ctx, 1, queue.JobOptions{UniqueID: "one"}))
		},
	}
	for name, call := range inOneDB {
		require.ErrorIs(t, other.Update(t.Context(), call), store.ErrOtherStore, name)
		require.ErrorContains(t, home.Select(1).Update(t.Context(), call), "pass tx.Select(0) to In", name)
	}
	for name, call := range inAnyDB {
		require.ErrorIs(t, other.Update(t.Context(), call), store.ErrOtherStore, name)
		require.NoError(t, home.Select(1).Update(t.Context(), call), name)
	}
	require.Zero(t, other.Position())
	n, err := home.Select(1).Len(t.Context())
	require.NoError(t, err)
	require.Zero(t, n)

	// A store and the result of Select are explicit choices.
	require.NoError(t, count.In(other).Set(t.Context(), 1))
	require.NoError(t, other.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		return count.In(tx.Select(5)).Set(ctx, 1)
	}))
	require.EqualValues(t, 2, other.Position())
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
