package remote_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// TestCompareAndSwapOnOldServer checks the comparing writes on a server that lacks SET IFEQ and DELIFEQ, inside and
// outside a transaction, with values below and above the size that a transaction downloads at once.
func TestCompareAndSwapOnOldServer(t *testing.T) {
	s := open(t, remote.Options{}, oracle.StartRedis(t))
	type step = func(context.Context, store.DB)
	for name, run := range map[string]func(step){
		"direct": func(f step) { f(t.Context(), s) },
		"Update": func(f step) {
			require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				f(ctx, tx)
				return nil
			}))
		},
	} {
		for _, old := range []string{"", "KEEPTTL", strings.Repeat("large", 10_000)} {
			h, l := types.NewString[string](s, "k"), types.NewList[string](s, "list")
			require.NoError(t, s.Flush(t.Context()))
			must(l.PushBack(t.Context(), old))
			run(func(ctx context.Context, db store.DB) {
				require.False(t, must(h.In(db).CompareAndSwap(ctx, old, "new")), name)
				require.False(t, must(h.In(db).CompareAndDelete(ctx, old)), name)
				_, err := h.In(db).CompareAndSwapExpire(ctx, old, "new", types.After(0))
				require.ErrorIs(t, err, store.ErrExpiry, name)
				_, err = types.NewString[string](db, "list").CompareAndSwap(ctx, old, "new")
				require.ErrorIs(t, err, store.ErrWrongType, name)
				_, err = types.NewString[string](db, "list").CompareAndDelete(ctx, old)
				require.ErrorIs(t, err, store.ErrWrongType, name)
			})
			require.NoError(t, h.Set(t.Context(), old))
			run(func(ctx context.Context, db store.DB) {
				require.False(t, must(h.In(db).CompareAndSwap(ctx, "other", "new")), name)
				require.True(t, must(h.In(db).CompareAndSwapExpire(ctx, old, old+"2", types.After(time.Hour))), name)
			})
			run(func(ctx context.Context, db store.DB) {
				require.True(t, must(h.In(db).CompareAndSwapExpire(ctx, old+"2", old, types.KeepTTL())), name)
			})
			require.Greater(t, value(h.TTL(t.Context())), time.Minute, name)
			run(func(ctx context.Context, db store.DB) {
				require.True(t, must(h.In(db).CompareAndDelete(ctx, old)), name)
			})
			require.False(t, must(h.Exists(t.Context())), name)
		}
	}
}

// TestCompareAndSwapWatchesKey checks that a transaction is retried if the compared value changes before the commit.
func TestCompareAndSwapWatchesKey(t *testing.T) {
	s := open(t, remote.Options{}, oracle.StartRedis(t))
	h := types.NewString[string](s, "k")
	require.NoError(t, h.Set(t.Context(), "old"))
	var swapped []bool
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		if swapped = append(swapped, must(h.In(tx).CompareAndSwap(ctx, "old", "mine"))); len(swapped) == 1 {
			return h.Set(t.Context(), "theirs")
		}
		return nil
	}))
	require.Equal(t, []bool{true, false}, swapped)
	require.Equal(t, "theirs", value(h.Get(t.Context())))
}
