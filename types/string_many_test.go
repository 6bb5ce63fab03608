package types_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestSetManyWithCodecAndTTL(t *testing.T) {
	c := newClock()
	s, ctx, codec := openStore(t, store.Options{Clock: c}), t.Context(), types.JSON[job]{}
	pairs := []types.Pair[string, job]{{Key: "a", Value: job{ID: 1}}, {Key: "b", Value: job{ID: 2}}}
	require.ErrorIs(t, types.SetManyWith(ctx, s, codec, types.After(0), pairs...), store.ErrExpiry)
	returns[int64](t, 0)(s.Len(ctx))

	require.NoError(t, types.SetManyWith(ctx, s, codec, types.After(time.Minute), pairs...))
	require.NoError(t, types.SetManyWith(ctx, s, codec, types.KeepTTL(), pairs...))
	c.advance(time.Minute - time.Millisecond)
	returns(t, []types.Maybe[job]{{V: job{ID: 2}, OK: true}, {}})(types.GetManyWith(ctx, s, codec, "b", "c"))
	returns(t, []types.Maybe[string]{{V: `{"id":1,"name":""}`, OK: true}})(types.GetManyWith[string](ctx, s, nil, "a"))
	_, err := types.GetManyWith(ctx, s, types.JSON[string]{}, "c", "b")
	require.ErrorIs(t, err, types.ErrDecode)
	require.ErrorContains(t, err, `key "b"`)
	c.advance(time.Second)
	returns[int64](t, 0)(s.Exists(ctx, "a", "b"))
}

func TestSetFor(t *testing.T) {
	s, ctx := openStore(t, store.Options{Clock: newClock()}), t.Context()
	k := types.NewString[string](s, "k")
	require.ErrorIs(t, k.SetFor(ctx, "v", 0), store.ErrExpiry)
	require.NoError(t, k.SetFor(ctx, "v", time.Minute))
	ttl, _, err := k.TTL(ctx)
	returns(t, time.Minute)(ttl, err)
}

func TestNowFollowsClock(t *testing.T) {
	c := newClock()
	s := store.New(store.Options{Clock: c})
	c.advance(time.Hour)
	returns(t, c.Now())(s.Now(t.Context()))
	require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		returns(t, c.Now())(tx.Now(ctx))
		require.ErrorIs(t, errorOf(s.Now(ctx)), store.ErrInTx)
		return nil
	}))
	require.NoError(t, s.Close())
	require.ErrorIs(t, errorOf(s.Now(t.Context())), store.ErrClosed)
}
