package types_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

type purse struct {
	Owner string
	cents int64
}

func TestEveryWriteRejectsLossyType(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	var v purse
	errs := map[string]error{
		"String":      types.NewString[purse](s, "string").Set(ctx, v),
		"Strict":      types.NewStringCodec(s, "strict", types.Strict[purse]{}).Set(ctx, v),
		"List":        errorOf(types.NewList[purse](s, "list").PushBack(ctx, v)),
		"Set":         errorOf(types.NewSet[purse](s, "set").Add(ctx, v)),
		"ZSet":        errorOf(types.NewZSet[purse](s, "zset").Incr(ctx, v, 1)),
		"Hash field":  errorOf(types.NewHash[purse, int](s, "fields").Add(ctx, v, 1)),
		"Stream":      errorOf(types.NewStream[any](s, "stream").Add(ctx, v)),
		"Topic":       errorOf(types.NewTopic[purse](s, "topic").Publish(ctx, v)),
		"BloomFilter": errorOf(types.NewBloomFilter[purse](s, "bloom").Add(ctx, v)),
	}
	for name, err := range errs {
		require.ErrorIs(t, err, types.ErrEncode, name)
		require.ErrorContains(t, err, "the field cents ", name)
	}
	n, err := s.Len(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
}

func TestLossyTypeStillReadsFindsAndRemoves(t *testing.T) {
	stored := "\x81\xa5Owner\xa3ada"
	s, ctx := newStore(t), t.Context()
	ada := purse{"ada", 500}
	require.NoError(t, types.NewString[string](s, "string").Set(ctx, stored))
	require.NoError(t, errorOf(types.NewSet[string](s, "set").Add(ctx, stored)))
	require.NoError(t, errorOf(types.NewList[string](s, "list").PushBack(ctx, stored)))
	require.NoError(t, errorOf(types.NewHash[string, int](s, "hash").Set(ctx, stored, 1)))

	got, _, err := types.NewString[purse](s, "string").Get(ctx)
	require.NoError(t, err)
	require.Equal(t, purse{Owner: "ada"}, got)
	found, err := types.NewSet[purse](s, "set").Contains(ctx, ada)
	require.NoError(t, err)
	require.True(t, found)

	require.NoError(t, errors.Join(
		errorOf(types.NewString[purse](s, "string").CompareAndDelete(ctx, ada)),
		errorOf(types.NewSet[purse](s, "set").Remove(ctx, ada)),
		errorOf(types.NewList[purse](s, "list").Remove(ctx, 0, ada)),
		errorOf(types.NewHash[purse, int](s, "hash").Remove(ctx, ada)),
	))
	n, err := s.Len(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
}

func TestComparingValueWithRenamedFieldFails(t *testing.T) {
	s := newStore(t)
	require.NoError(t, putValue(t, s, nil, "k", "\x81\xa4Name\xa3ada"))
	_, err := types.NewString[purse](s, "k").CompareAndDelete(t.Context(), purse{Owner: "ada"})
	require.ErrorIs(t, err, types.ErrDecode)
}
