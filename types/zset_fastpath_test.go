package types_test

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestZSetFastPathMatchesTx compares random direct calls with the same calls inside transactions.
func TestZSetFastPathMatchesTx(t *testing.T) {
	ctx, r := t.Context(), rand.New(rand.NewPCG(1, 2))
	quick, plain := store.New(store.Options{}), store.New(store.Options{})
	defer func() { _ = quick.Close() }()
	defer func() { _ = plain.Close() }()
	a := types.NewZSet[int](quick, "z")
	for range 3000 {
		member, score := r.IntN(400), float64(r.IntN(100))
		b := types.NewZSet[int](plain, "z")
		require.NoError(t, plain.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			b = b.In(tx)
			switch r.IntN(8) {
			case 0:
				want, err := b.Remove(ctx, member)
				got, gotErr := a.Remove(ctx, member)
				require.Equal(t, []any{want, err}, []any{got, gotErr})
			case 1:
				want, err := b.Incr(ctx, member, score)
				got, gotErr := a.Incr(ctx, member, score)
				require.Equal(t, []any{want, err}, []any{got, gotErr})
			default:
				want, err := b.Add(ctx, member, score)
				got, gotErr := a.Add(ctx, member, score)
				require.Equal(t, []any{want, err}, []any{got, gotErr})
			}
			return nil
		}))
	}
	b := types.NewZSet[int](plain, "z")
	require.NoError(t, plain.View(ctx, func(ctx context.Context, tx *store.Tx) error {
		b = b.In(tx)
		for range 1000 {
			lo, hi, first, n := float64(r.IntN(102)-1), float64(r.IntN(102)-1), r.Int64N(500)-250, r.Int64N(40)-1
			bounds := []types.Bound{types.Incl(lo), types.Excl(lo), types.Incl(hi), types.Excl(hi)}
			by := types.ByScore(bounds[r.IntN(2)], bounds[2+r.IntN(2)])
			ranks := types.ByRank(first, first+n)
			if r.IntN(2) == 0 {
				by, ranks = by.Reverse(), ranks.Reverse()
			}
			for _, part := range []types.ZRange{by, by.Limit(0, n), by.Limit(r.Int64N(4), n), ranks} {
				want, err := b.Range(ctx, part)
				require.NoError(t, err)
				got, err := a.Range(ctx, part)
				require.NoError(t, err)
				require.Equal(t, want, got, part)
			}
		}
		return nil
	}))
}

// TestRangesOfStrings reads members of all lengths, some of which share memory.
func TestRangesOfStrings(t *testing.T) {
	ctx, db := t.Context(), store.New(store.Options{})
	defer func() { _ = db.Close() }()
	z := types.NewZSet[string](db, "z")
	var want []types.Scored[string]
	for i := range 200 {
		m := types.Scored[string]{Member: strconv.Itoa(i) + string(make([]byte, i*i%700)), Score: float64(i % 50)}
		want = append(want, m)
		_, err := z.Add(ctx, m.Member, m.Score)
		require.NoError(t, err)
	}
	slices.SortFunc(want, func(a, b types.Scored[string]) int {
		return cmp.Or(cmp.Compare(a.Score, b.Score), cmp.Compare(a.Member, b.Member))
	})
	for first := range 200 {
		for _, n := range []int{1, 10, 32, 33, 200} {
			got, err := z.Range(ctx, types.ByRank(int64(first), int64(first+n-1)))
			require.NoError(t, err)
			require.Equal(t, want[first:min(200, first+n)], got)
		}
	}
}
