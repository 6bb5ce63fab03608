package storetest

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// CheckWritesWithTTLs checks Counter.AddFor, and the SetFor and SetWith of a Struct, outside and inside transactions.
func CheckWritesWithTTLs(t *testing.T, s *store.Store) {
	const key = "{k}expiring"
	for name, check := range map[string]func(context.Context, *testing.T, store.DB, string){
		"Counter": checkAddFor, "Struct": checkStructTTLs,
	} {
		t.Run("TTL of "+name, func(t *testing.T) {
			ctx := t.Context()
			must(s.Delete(ctx, key))
			check(ctx, t, s, key)

			must(s.Delete(ctx, key))
			require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
				check(ctx, t, tx, key)
				return nil
			}))
			require.Equal(t, 3*time.Hour, hoursOf(s.TTL(ctx, key)), "expected the commit to set the last TTL")
		})
	}
}

// hoursOf rounds the result of a TTL method to hours. It returns 0 if there is no TTL.
func hoursOf(d time.Duration, ok bool, err error) time.Duration {
	if !must(ok, err) {
		return 0
	}
	return d.Round(time.Hour)
}

func errorOf[T any](_ T, err error) error { return err }

func checkAddFor(ctx context.Context, t *testing.T, db store.DB, key string) {
	c := types.NewCounter(db, key)
	require.ErrorIs(t, errorOf(c.AddFor(ctx, 1, 0)), store.ErrExpiry)
	require.False(t, must(c.Exists(ctx)))

	require.EqualValues(t, 2, must(c.AddFor(ctx, 2, time.Hour)))
	require.EqualValues(t, -3, must(c.AddFor(ctx, -5, 2*time.Hour)))
	require.Equal(t, time.Hour, hoursOf(c.TTL(ctx)), "expected the window of the first call")

	require.NoError(t, types.NewString[string](db, key).Set(ctx, "text"))
	require.ErrorIs(t, errorOf(c.AddFor(ctx, 1, time.Hour)), store.ErrNotInteger)
	require.Zero(t, hoursOf(c.TTL(ctx)))
	require.NoError(t, c.Set(ctx, math.MaxInt64-2))
	require.ErrorIs(t, errorOf(c.AddFor(ctx, 3, time.Hour)), store.ErrOverflow)
	require.Zero(t, hoursOf(c.TTL(ctx)))

	require.EqualValues(t, int64(math.MaxInt64-1), must(c.AddFor(ctx, 1, 3*time.Hour)))
	require.Equal(t, 3*time.Hour, hoursOf(c.TTL(ctx)), "expected a TTL for an existing key without one")
}

func checkStructTTLs(ctx context.Context, t *testing.T, db store.DB, key string) {
	h := types.NewStruct[hashFields](db, key)
	full := hashFields{Text: "text", Count: 1, Score: 1}
	sparse := hashFields{Score: 2}
	requireState := func(want hashFields, ttl time.Duration) {
		t.Helper()
		require.Equal(t, want, value(h.Get(ctx)))
		require.Equal(t, ttl, hoursOf(h.TTL(ctx)))
	}

	require.ErrorIs(t, h.SetFor(ctx, full, 0), store.ErrExpiry)
	require.False(t, must(h.SetWith(ctx, full, types.SetOptions{If: types.IfPresent})))
	require.False(t, must(h.Exists(ctx)))

	require.True(t, must(h.SetWith(ctx, full, types.SetOptions{If: types.IfAbsent, Expiry: types.After(time.Hour)})))
	require.False(t, must(h.SetWith(ctx, sparse, types.SetOptions{If: types.IfAbsent})))
	requireState(full, time.Hour)
	require.NoError(t, h.SetFor(ctx, sparse, 2*time.Hour))
	requireState(sparse, 2*time.Hour)
	require.True(t, must(h.SetWith(ctx, full, types.SetOptions{If: types.IfPresent, Expiry: types.KeepTTL()})))
	requireState(full, 2*time.Hour)
	require.True(t, must(h.SetWith(ctx, sparse, types.SetOptions{})))
	requireState(sparse, 0)
	require.True(t, must(h.SetWith(ctx, full, types.SetOptions{Expiry: types.At(time.Unix(1, 0))})))
	require.False(t, must(h.Exists(ctx)))

	require.NoError(t, types.NewCounter(db, key).Set(ctx, 1))
	require.ErrorIs(t, h.SetFor(ctx, full, time.Hour), store.ErrWrongType)
	require.Zero(t, hoursOf(h.TTL(ctx)))
	must(h.Delete(ctx))
	require.NoError(t, h.SetFor(ctx, full, 3*time.Hour))
}
