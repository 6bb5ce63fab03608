package table_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table"
)

func TestUpsert(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		counts := release(t, s, table.Options[int64]{})
		errs := make([]error, 100)
		increment := func(n *int64, exists bool) error {
			*n++
			if !exists && *n != 1 {
				return errors.New("a new record is not zero")
			}
			return nil
		}
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { errs[i] = counts.Upsert(ctx, 1, increment) })
		}
		wg.Wait()
		require.NoError(t, errors.Join(errs...))
		require.EqualValues(t, len(errs), get(t, counts))

		require.NoError(t, errorOf(counts.Expire(ctx, 1, time.Second)))
		require.NoError(t, counts.Upsert(ctx, 1, increment))
		pass(time.Second)
		require.NoError(t, counts.Upsert(ctx, 1, increment))
		pass(time.Hour)
		require.EqualValues(t, 1, get(t, counts), "an update keeps the TTL, and an insertion has none")
	})
}

func TestUpsertRunsAgainAfterAnInsertionOrRemoval(t *testing.T) {
	ctx := t.Context()
	texts := release(t, newStore(t, store.Options{}), table.Options[string]{})
	interferences := []func(context.Context) error{
		func(ctx context.Context) error { return texts.Set(ctx, 1, "") }, // as empty as a missing record
		func(ctx context.Context) error { return errorOf(texts.Remove(ctx, 1)) },
		func(context.Context) error { return nil },
	}
	var seen []bool
	require.NoError(t, texts.Upsert(ctx, 1, func(_ *string, exists bool) error {
		seen = append(seen, exists)
		return interferences[len(seen)-1](ctx)
	}))
	require.Equal(t, []bool{false, true, false}, seen)
}
