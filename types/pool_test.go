package types_test

import (
	"fmt"
	"runtime"
	"testing"
	"unsafe"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

func numberedPairs(n int) (names []string, pairs []types.Pair[string, string]) {
	for i := range n {
		names = append(names, fmt.Sprintf("name:%011d", i))
		pairs = append(pairs, types.Pair[string, string]{Key: names[i], Value: "sixteen bytes at"})
	}
	return names, pairs
}

// TestBatchAllocations checks that a batch allocates only its result, whatever its size.
func TestBatchAllocations(t *testing.T) {
	for _, n := range []int{16, 96, 2112} {
		s, ctx := newStore(t), t.Context()
		names, pairs := numberedPairs(n)
		hash := types.NewHash[string, string](s, "hash")
		set := types.NewSet[string](s, "set")

		// The margin allows for the smaller last block of a page, and for refilling the pools after a collection.
		blocks := 1.1 * float64(n*len(names[0])/maxShared)
		requireMaxAllocs(t, 0, func() { _ = types.SetMany(ctx, s, pairs...) })
		requireMaxAllocs(t, 0, func() { _, _ = hash.SetMany(ctx, pairs...) })
		requireMaxAllocs(t, 0, func() { _, _ = set.Add(ctx, names...) })
		requireMaxAllocs(t, 1+blocks, func() { _, _ = types.GetMany[string](ctx, s, names...) })
		requireMaxAllocs(t, 2+blocks, func() { _, _ = set.Members(ctx) })
		requireMaxAllocs(t, 2+2*blocks, func() { _, _ = hash.Entries(ctx) })
		requireMaxAllocs(t, 4+2*blocks, func() {
			for _, err := range hash.All(ctx) {
				require.NoError(t, err)
			}
		})
	}
}

func TestBatchesDoNotRetainArguments(t *testing.T) {
	for _, n := range []int{10, 100, 3000} {
		s, ctx := newStore(t), t.Context()
		names, pairs := numberedPairs(n)
		last := weak.Make(unsafe.StringData(names[n-1]))
		require.NoError(t, types.SetMany(ctx, s, pairs...))
		okValue(types.GetMany[string](ctx, s, names...))
		okValue(types.NewSet[string](s, "set").Add(ctx, names...))
		runtime.GC() // pooled values survive one collection
		require.Nil(t, last.Value(), "%d elements", n)
	}
}

// TestLongRangeOfStructs reads more encoded values than one pooled buffer holds.
func TestLongRangeOfStructs(t *testing.T) {
	var want []job
	for i := range 300 {
		want = append(want, job{Name: fmt.Sprintf("%0*d", 100+i%100/99*10_000+i*3, i)})
	}
	list := types.NewList[job](newStore(t), "list")
	okValue(list.PushBack(t.Context(), want...))
	require.Equal(t, want, okValue(list.Range(t.Context(), 0, -1)))
}
