package store_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestFullStoreWaitsForTransaction checks that writers wait, rather than fail, while a transaction holds every
// stripe and exceeds MaxMemory.
func TestFullStoreWaitsForTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 256 << 10
		ctx, s := t.Context(), store.New(store.Options{MaxMemory: limit, Eviction: store.AllKeysLRU})
		defer func() { _ = s.Close() }()
		value := strings.Repeat("x", 500)
		var keys []string
		for i := range 1000 {
			keys = append(keys, fmt.Sprint("batch:", i))
		}
		done := make(chan error, 2)
		require.NoError(t, s.Update(ctx, func(inner context.Context, tx *store.Tx) error {
			for _, key := range keys {
				if err := types.NewString[string](tx, key).Set(inner, value); err != nil {
					return err
				}
			}
			go func() { done <- types.NewString[int](s, "set").Set(ctx, 1) }()
			go func() {
				done <- s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
					return types.NewString[int](tx, "update").Set(ctx, 1)
				}, "update")
			}()
			synctest.Wait()
			return nil
		}, keys...))
		require.NoError(t, <-done)
		require.NoError(t, <-done)
		require.Less(t, s.Stats().Memory, int64(limit+limit/50))
	})
}
