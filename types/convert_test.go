package types_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

// TestConvertedHandles checks that a handle that is converted to a type argument of another size uses the encoding of
// that type, and so stays within the bounds of its variables.
func TestConvertedHandles(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	requireConverts(t, types.String[int](types.NewString[string](s, "k")), 7)
	requireConverts(t, types.String[int](types.NewString[int8](s, "k")), 1000)
	requireConverts(t, types.String[int](types.NewString[time.Time](s, "k")), 7)
	requireConverts(t, types.String[string](types.NewBitmap(s, "k")), "text")
	requireConverts(t, types.String[string](types.NewString[int](s, "k")), "text")
	requireConverts(t, types.String[job](types.NewString[string](s, "k")), job{ID: 7})

	hash := types.Hash[string, int](types.NewHash[bool, shortID](s, "hash"))
	require.NoError(t, errorOf(hash.Set(ctx, "f", 7)))
	n, _, err := hash.Get(ctx, "f")
	require.NoError(t, err)
	require.Equal(t, 7, n)
	pairs, err := types.NewHash[string, string](s, "hash").Entries(ctx)
	require.NoError(t, err)
	require.Equal(t, []types.Pair[string, string]{{Key: "f", Value: "7"}}, pairs)
}

// requireConverts stores v through str and its conversions, reads it back, and leaves the key deleted.
func requireConverts[T any](t *testing.T, str types.String[T], v T) {
	ctx := t.Context()
	requireValue := func(got T, ok bool, err error) {
		t.Helper()
		require.NoError(t, err)
		require.True(t, ok)
		require.Equal(t, v, got)
	}

	require.NoError(t, str.Set(ctx, v))
	requireValue(str.Get(ctx))
	require.NoError(t, str.SetFor(ctx, v, time.Hour))
	requireValue(str.GetDelete(ctx))

	list := types.List[T](str)
	require.NoError(t, errorOf(list.PushBack(ctx, v)))
	elements, err := list.Range(ctx, 0, -1)
	require.NoError(t, err)
	require.Equal(t, []T{v}, elements)
	requireValue(list.PopFront(ctx))

	zset := types.ZSet[T](str)
	require.NoError(t, errorOf(zset.Add(ctx, v, 1)))
	members, err := zset.Range(ctx, types.ByRank(0, -1))
	require.NoError(t, err)
	require.Equal(t, []T{v}, ofScored(members))
	require.NoError(t, errorOf(zset.Remove(ctx, v)))
}
