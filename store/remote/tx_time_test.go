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

func TestKeySetInSlowUpdateStaysUntilCommit(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{}, oracle.StartRedis(t))
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		list := types.NewList[int](tx, "k")
		must(list.PushBack(ctx, 1))
		must(tx.Expire(ctx, "k", time.Millisecond))
		awaitServerTime(t, s, 50*time.Millisecond)
		require.NoError(t, types.NewString[int](tx, "other").SetFor(ctx, 1, time.Hour))
		require.EqualValues(t, 2, must(list.PushBack(ctx, 2)))
		return nil
	}))
	require.Zero(t, must(s.Exists(t.Context(), "k")), "expected the key to have expired by the commit")
}
