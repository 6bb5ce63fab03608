package types_test

import (
	"context"
	"fmt"
	"iter"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// tied creates a sorted set of n members with two distinct scores, and returns it with its members in order.
func tied(t *testing.T, db store.DB, n int) (types.ZSet[string], []scored) {
	list := make([]scored, n)
	for i := range list {
		list[i] = scored{fmt.Sprintf("m%04d", i), float64(i / (n/2 + 1))}
	}
	return newZSet(t, db, "z", list...), list
}

func TestZSetIterators(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	for _, n := range []int{0, 1, 127, 128, 129, 1000} {
		z, list := tied(t, s, n)
		have, err := collect(z.All(ctx))
		require.NoError(t, err)
		require.True(t, slices.Equal(list, have), "%d", n)
		again, at := z.All(ctx), 0
		for _, err := range again {
			require.NoError(t, err)
			if at++; at == 200 {
				break
			}
		}
		have, err = collect(again)
		require.NoError(t, err)
		require.Len(t, have, n, "ranging over an iterator again must start from the beginning")
		have, err = collect(z.Scan(ctx, ""))
		require.NoError(t, err)
		require.ElementsMatch(t, list, have)
		have, err = collect(z.Scan(ctx, "m000[0-4]"))
		require.NoError(t, err)
		require.Len(t, have, min(n, 5))
		have, err = collect(z.Backward(ctx))
		require.NoError(t, err)
		slices.Reverse(have)
		require.True(t, slices.Equal(list, have), "%d", n)
	}
}

// TestZSetIteratorsWithWrites modifies the set in the loop body. Members whose score is unchanged must be yielded
// exactly once, in order.
func TestZSetIteratorsWithWrites(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	for _, walk := range []func(types.ZSet[string], context.Context) iter.Seq2[scored, error]{types.ZSet[string].All, types.ZSet[string].Backward} {
		z, list := tied(t, s, 1000)
		var have []scored
		at := 0
		for m, err := range walk(z, ctx) {
			require.NoError(t, err)
			if len(m.Member) > len("m0000") { // a temporary member
				continue
			}
			have = append(have, m)
			at++
			// Add and remove members before, at and after the iterator's position.
			for _, place := range []string{"m0000", m.Member, "m0999"} {
				name := fmt.Sprintf("%s %d", place, at)
				_, err = z.Add(ctx, name, m.Score)
				require.NoError(t, err)
				if at > 2 {
					_, err = z.Remove(ctx, fmt.Sprintf("%s %d", place, at-2))
					require.NoError(t, err)
				}
			}
		}
		if have[0] != list[0] {
			slices.Reverse(have)
		}
		require.True(t, slices.Equal(list, have), "%v", have)
		_, err := z.Delete(ctx)
		require.NoError(t, err)
	}
}

// TestZSetIterationThatRemoves removes each member as it is yielded.
func TestZSetIterationThatRemoves(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	for _, walk := range []func(types.ZSet[string]) iter.Seq2[scored, error]{
		func(z types.ZSet[string]) iter.Seq2[scored, error] { return z.All(ctx) },
		func(z types.ZSet[string]) iter.Seq2[scored, error] { return z.Backward(ctx) },
		func(z types.ZSet[string]) iter.Seq2[scored, error] { return z.Scan(ctx, "") },
	} {
		z, list := tied(t, s, 1000)
		for m, err := range walk(z) {
			require.NoError(t, err)
			n, err := z.Remove(ctx, m.Member)
			require.NoError(t, err)
			require.EqualValues(t, 1, n)
			list = list[1:]
		}
		require.Empty(t, list)
	}
}

// TestZSetIterationEnds checks that a break, cancellation or a decoding error ends the iteration.
func TestZSetIterationEnds(t *testing.T) {
	s := newStore(t)
	z, _ := tied(t, s, 1000)
	for _, walk := range []func(types.ZSet[string], context.Context) iter.Seq2[scored, error]{
		types.ZSet[string].All, types.ZSet[string].Backward,
		func(z types.ZSet[string], ctx context.Context) iter.Seq2[scored, error] { return z.Scan(ctx, "") },
	} {
		iterationEnds(t, 1000, func(ctx context.Context) iter.Seq2[scored, error] { return walk(z, ctx) })
		_, err := collect(walk(types.NewZSetCodec[string](s, "z", reentrantCodec{s, "z", new(int)}), t.Context()))
		require.ErrorIs(t, err, errNo, "the iterator must yield the codec's decoding error")
	}
}

// TestZSetIterationInATransaction removes members while iterating in a transaction, and rolls back.
func TestZSetIterationInATransaction(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	z, list := tied(t, s, 300)
	require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		n := 0
		for m, err := range z.In(tx).All(ctx) {
			require.NoError(t, err)
			_, err := z.In(tx).Remove(ctx, m.Member)
			require.NoError(t, err)
			n++
		}
		require.Equal(t, 300, n)
		return errNo
	}), errNo)
	requireScored(t, z, list...)
}

// TestZSetLoopForgetsRemovedMembers checks that members that come and go do not make a waiting loop grow.
func TestZSetLoopForgetsRemovedMembers(t *testing.T) {
	const visitors, size = 2000, 4 << 10
	s, ctx := newStore(t), t.Context()
	z, members := tied(t, s, 300)
	finish := openLoops(t, 1, z.All(ctx))
	heapSize := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}

	before := heapSize()
	for i := range visitors {
		member := fmt.Sprintf("%0*d", size, i)
		_, err := z.Add(ctx, member, 9)
		require.NoError(t, err)
		if i%2 == 0 {
			_, err = z.Remove(ctx, member)
		} else {
			_, _, err = z.PopMax(ctx)
		}
		require.NoError(t, err)
	}
	require.Less(t, heapSize()-before, int64(visitors*size/4))
	require.Equal(t, members, finish()[0])
}
