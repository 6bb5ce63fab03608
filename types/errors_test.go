package types_test

import (
	"context"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func errorOf[T any](_ T, err error) error { return err }

func TestErrorsNameKeyAndCause(t *testing.T) {
	ctx, s := t.Context(), newStore(t)
	long := strings.Repeat("k", 1000)
	for _, key := range []string{"cart:7", "a\nb", long} {
		require.NoError(t, errorOf(types.NewList[string](s, key).PushBack(ctx, "secret")))
	}
	require.NoError(t, types.NewString[string](s, "name").Set(ctx, "secret"))
	require.NoError(t, types.NewString[int64](s, "max").Set(ctx, math.MaxInt64))
	require.NoError(t, errorOf(types.NewSet[string](s, "tags").Add(ctx, "secret")))
	const remedy = "; use a handle of the key's type, or delete the key"

	for _, c := range []struct {
		err, is error
		want    string
	}{
		{errorOf(types.NewHash[string, string](s, "cart:7").Len(ctx)), store.ErrWrongType,
			`key "cart:7" holds a list, not a hash` + remedy},
		{errorOf(types.NewZSet[string](s, "a\nb").Incr(ctx, "m", 1)), store.ErrWrongType,
			`key "a\nb" holds a list, not a sorted set` + remedy},
		{errorOf(types.NewCounter(s, long).Incr(ctx)), store.ErrWrongType,
			`key "` + long[:100] + `..." holds a list, not a string` + remedy},
		{errorOf(types.NewSet[string](s, "tags").Union(ctx, types.NewSet[string](s, "name"))), store.ErrWrongType,
			`key "name" holds a string, not a set` + remedy},
		{errorOf(s.Sort(ctx, "name", store.SortOptions{})), store.ErrWrongType,
			`key "name" holds a string, not a list or set or sorted set` + remedy},
		{errorOf(types.NewCounter(s, "name").Incr(ctx)), store.ErrNotInteger,
			`key "name": stored value is not a 64-bit integer`},
		{s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			return errorOf(types.NewCounter(tx, "max").Incr(ctx))
		}), store.ErrOverflow, `key "max": result would overflow the integer's range`},
		{s.Rename(ctx, "missing", "other"), store.ErrNoSuchKey, `key "missing": key does not exist`},
		{types.NewList[string](s, "cart:7").Set(ctx, 9, "x"), store.ErrIndex, `key "cart:7": index is outside the list`},
		{errorOf(types.NewStream[string](s, "orders").Group("mail").Pending(ctx, types.EntryID{}, types.EntryID{}, 1)), store.ErrNoGroup,
			`key "orders": consumer group "mail" does not exist; create it with Group.Create`},
	} {
		require.ErrorIs(t, c.err, c.is)
		require.EqualError(t, c.err, "reside: "+c.want)
	}
}

func TestSentinelErrorsAreNotRedisTexts(t *testing.T) {
	for _, err := range []error{
		store.ErrNotInteger, store.ErrNotFloat, store.ErrOverflow, store.ErrInfinite, store.ErrNaN, store.ErrNoSuchKey,
		store.ErrSameKey, store.ErrOldID, store.ErrNoGroup, store.ErrExpiry, store.ErrIndex, store.ErrKeyExists,
		store.ErrPayload, store.ErrBadPayload,
	} {
		require.Regexp(t, "^reside: [a-z]", err.Error())
	}
}

func TestArgumentErrorsPrecedeEncodingErrors(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	c := panickingCodec{}
	geo := types.NewGeoCodec(s, "k", c)
	require.ErrorIs(t, errorOf(geo.Add(ctx, types.Location[string]{At: types.Point{Lon: 999}})), store.ErrInvalidLocation)
	require.ErrorIs(t, errorOf(geo.SearchAround(ctx, "m", types.Circle(-1))), store.ErrInvalidLocation)
	list := types.NewListCodec(s, "k", c)
	require.ErrorIs(t, errorOf(list.Positions(ctx, "v", types.FindOptions{Count: -1})), store.ErrCount)
	require.ErrorIs(t, errorOf(types.NewZSetCodec(s, "k", c).Incr(ctx, "m", math.NaN())), store.ErrNaN)
	require.ErrorIs(t, errorOf(types.NewHashCodec(s, "k", c, c).AddFloat(ctx, "f", math.NaN())), store.ErrInfinite)
	require.ErrorIs(t, types.NewStreamCodec(s, "k", c).AddAs(ctx, types.EntryID{}, "v"), store.ErrOldID)
}
