package remote_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	lua "github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// awaitServerTime returns once the server's clock has advanced by d, and returns that time.
func awaitServerTime(t *testing.T, s *store.Store, d time.Duration) time.Time {
	end := must(s.Now(t.Context())).Add(d)
	until(t, func() bool { return must(s.Now(t.Context())).After(end) })
	return end.Truncate(time.Millisecond)
}

func TestTTLInSlowUpdateCountsFromItsCall(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{}, oracle.StartRedis(t))
	for name, set := range map[string]store.TxFunc{
		"set": func(ctx context.Context, tx *store.Tx) error {
			return types.NewString[int](tx, "k").SetFor(ctx, 1, time.Hour)
		},
		"expire": func(ctx context.Context, tx *store.Tx) error {
			_, err := tx.Expire(ctx, "k", time.Hour)
			return err
		},
		"script": func(ctx context.Context, tx *store.Tx) error {
			_, err := lua.New[int64](`return redis.call('expire', KEYS[1], 3600)`).Run(ctx, tx, []string{"k"})
			return err
		},
	} {
		require.NoError(t, types.NewString[int](s, "k").Set(t.Context(), 0))
		var called time.Time
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			called = awaitServerTime(t, s, 50*time.Millisecond)
			return set(ctx, tx)
		}, "k"))
		expires := must(lua.New[int64](`return redis.call('pexpiretime', KEYS[1])`).Run(t.Context(), s, []string{"k"}))
		require.GreaterOrEqual(t, expires, called.Add(time.Hour).UnixMilli(), name)
	}
}

// TestKeySetInSlowUpdateStaysUntilCommit goes on using a key and a field after the TTLs that it has set have elapsed.
func TestKeySetInSlowUpdateStaysUntilCommit(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{}, served(t))
	short := types.HSetOptions{Expiry: types.After(time.Millisecond)}
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		for _, key := range []string{"expires", "extended", "renamed"} {
			must(types.NewList[int](tx, key).PushBack(ctx, 1))
			must(tx.Expire(ctx, key, time.Millisecond))
		}
		h := types.NewHash[string, int](tx, "hash")
		must(h.SetWith(ctx, short, types.Pair[string, int]{Key: "expires"}, types.Pair[string, int]{Key: "extended"}))
		awaitServerTime(t, s, 50*time.Millisecond)

		must(tx.Expire(ctx, "extended", time.Hour))
		must(h.ExpireFields(ctx, time.Hour, store.Always, "extended"))
		require.NoError(t, tx.Rename(ctx, "renamed", "new"))
		require.EqualValues(t, 2, must(types.NewList[int](tx, "expires").PushBack(ctx, 2)))
		return nil
	}))
	require.ElementsMatch(t, []string{"extended", "hash"}, must(s.Keys(t.Context(), "*")))
	require.Equal(t, []string{"extended"}, must(types.NewHash[string, int](s, "hash").Fields(t.Context())))
}
