package types_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestCallRejectsHandleOfOtherStore(t *testing.T) {
	home, other, ctx := newStore(t), newStore(t), t.Context()
	set := func(db store.DB) types.Set[string] { return types.NewSet[string](db, "set") }
	zset := func(db store.DB) types.ZSet[string] { return types.NewZSet[string](db, "zset") }
	list := func(db store.DB) types.List[string] { return types.NewList[string](db, "list") }
	bitmap := func(db store.DB) types.Bitmap { return types.NewBitmap(db, "bitmap") }
	log := func(db store.DB) types.HyperLogLog[string] { return types.NewHyperLogLog[string](db, "log") }
	geo := func(db store.DB) types.Geo[string] { return types.NewGeo[string](db, "geo") }
	text := func(db store.DB) types.String[string] { return types.NewString[string](db, "text") }
	last := func(results ...any) error {
		err, _ := results[len(results)-1].(error)
		return err
	}
	require.NoError(t, last(set(home).Add(ctx, "a")))
	require.NoError(t, last(zset(home).Add(ctx, "a", 1)))
	require.NoError(t, last(list(home).PushBack(ctx, "a")))
	before := home.Position()

	var sum types.CombineOptions
	for name, err := range map[string]error{
		"Set.Move":           last(set(home).Move(ctx, set(other), "a")),
		"Set.Diff":           last(set(home).Diff(ctx, set(other), set(home))),
		"Set.InterLen":       last(set(home).InterLen(ctx, 0, set(other))),
		"Set.StoreUnion":     last(set(home).StoreUnion(ctx, set(other))),
		"ZSet.Union":         last(zset(home).Union(ctx, sum, set(other))),
		"ZSet.InterLen":      last(zset(home).InterLen(ctx, 0, zset(other))),
		"ZSet.StoreUnion":    last(zset(home).StoreUnion(ctx, sum, zset(other))),
		"ZSet.StoreRange":    last(zset(home).StoreRange(ctx, zset(other), types.ByRank(0, -1))),
		"PopFirstScored":     last(types.PopFirstScored(ctx, types.Lowest, 1, zset(home), zset(other))),
		"WaitPopFirstScored": last(types.WaitPopFirstScored(ctx, types.Lowest, 1, zset(home), zset(other))),
		"List.Move":          last(list(home).Move(ctx, list(other), types.Front, types.Back)),
		"List.WaitMove":      last(list(home).WaitMove(ctx, list(other), types.Front, types.Back)),
		"PopFirst":           last(types.PopFirst(ctx, types.Front, 1, list(home), list(other))),
		"WaitPopFirst":       last(types.WaitPopFirst(ctx, types.Front, 1, list(home), list(other))),
		"Bitmap.Or":          bitmap(home).Or(ctx, bitmap(other)),
		"CountUnion":         last(log(home).CountUnion(ctx, log(other))),
		"Merge":              log(home).Merge(ctx, log(other)),
		"Geo.StoreSearch":    last(geo(home).StoreSearch(ctx, geo(other), types.Point{}, types.Circle(1))),
		"LCS":                last(types.LCS(ctx, text(home), text(other))),
		"zero handle":        last(list(home).Move(ctx, types.List[string]{}, types.Front, types.Back)),
	} {
		require.ErrorIs(t, err, store.ErrOtherStore, name)
	}
	require.Equal(t, before, home.Position())
	require.Zero(t, other.Position())
}

func TestArgumentMustNotBeInOtherTransaction(t *testing.T) {
	s, outside := newStore(t), t.Context()
	todo, done := types.NewList[string](s, "todo"), types.NewList[string](s.Select(2), "done")
	_, err := todo.PushBack(outside, "a")
	require.NoError(t, err)
	require.NoError(t, s.Update(outside, func(ctx context.Context, tx *store.Tx) error {
		_, _, err := todo.Move(outside, done.In(tx.Select(2)), types.Front, types.Back)
		require.ErrorIs(t, err, store.ErrOtherStore)
		_, _, err = todo.In(tx).Move(ctx, done, types.Front, types.Back)
		return err
	}))
	n, err := done.Len(outside)
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
}
