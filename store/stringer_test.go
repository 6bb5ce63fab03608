package store_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// TestStoreFormatting checks that formatting a store or a transaction describes it without revealing its contents.
func TestStoreFormatting(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	s := newStore(t)
	put(t, s, "key")
	kept, err := store.Open(dir, store.Options{Follower: true})
	require.NoError(t, err)
	defer func() { require.NoError(t, kept.Close()) }()
	placed, err := store.OpenBackend(ctx, store.Options{Durability: store.Durability{Log: new(persist.MemoryLog)}})
	require.NoError(t, err)
	defer func() { require.NoError(t, placed.Close()) }()
	for want, v := range map[string]any{
		"store.Store in memory":                  s,
		"store.Store in memory, database 3":      s.Select(3),
		"store.Store in " + dir + ", a follower": kept,
		"store.Store in a custom backend":        placed,
	} {
		require.Equal(t, want, fmt.Sprintf("%v", v))
		require.Equal(t, want, fmt.Sprintf("%+v", v))
	}
	require.NoError(t, s.Update(ctx, func(_ context.Context, tx *store.Tx) error {
		require.Equal(t, "store.Tx store.TxView, database 1", fmt.Sprintf("%v %+v", tx, tx.Select(1)))
		return nil
	}))
}
