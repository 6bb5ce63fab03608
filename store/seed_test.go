package store_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestSeedRepeatsChoicesInEveryProcess compares the choices with those of an earlier process, whose hash tables had
// another order.
func TestSeedRepeatsChoicesInEveryProcess(t *testing.T) {
	ctx := t.Context()
	s := store.New(store.Options{Seed: 1})
	defer func() { require.NoError(t, s.Close()) }()
	set := types.NewSet[string](s, "set")
	hash := types.NewHash[string, int](s, "hash")
	zset := types.NewZSet[string](s, "zset")

	choices := xxhash.New()
	record := func(results ...any) {
		t.Helper()
		require.Nil(t, results[len(results)-1])
		_, _ = fmt.Fprintln(choices, results...)
	}
	for i := range 1000 {
		name := fmt.Sprint("name", i)
		record(set.Add(ctx, name))
		record(hash.Set(ctx, name, i))
		record(zset.Add(ctx, name, float64(i)))
		record(types.NewCounter(s, name).Incr(ctx))
	}
	for range 5 {
		record(s.RandomKey(ctx))
		record(set.Pop(ctx))
		record(set.PopN(ctx, 3))
		record(set.Sample(ctx, 600))
		record(set.SampleRepeating(ctx, 3))
		record(hash.Sample(ctx, 3))
		record(zset.Sample(ctx, 3))
	}
	require.Equal(t, uint64(0xef9c365fadda35e5), choices.Sum64())
}

func TestLargeChoiceDoesNotShiftLaterOnes(t *testing.T) {
	ctx := t.Context()
	popAfterLargeChoice := func(prefix string) []string {
		s := store.New(store.Options{Seed: 1})
		defer func() { require.NoError(t, s.Close()) }()
		members := make([]string, 20_000)
		for i := range members {
			members[i] = fmt.Sprint(prefix, i) // other names occupy other slots, as in another process
		}
		set := types.NewSet[string](s, "set")
		_, err := set.Add(ctx, members...)
		require.NoError(t, err)
		_, err = set.PopN(ctx, 1000)
		require.NoError(t, err)

		_, err = s.Delete(ctx, "set")
		require.NoError(t, err)
		_, err = set.Add(ctx, strings.Split("abcdefghijklmnopqrstuvwxyz", "")...)
		require.NoError(t, err)
		popped, err := set.PopN(ctx, 8)
		require.NoError(t, err)
		return popped
	}
	require.Equal(t, popAfterLargeChoice("first"), popAfterLargeChoice("second"))
}

func TestSeededChoicesAreUniform(t *testing.T) {
	testenv.Sequential(t)
	const members, rounds = 200, 20_000
	s := store.New(store.Options{Seed: 1})
	defer func() { require.NoError(t, s.Close()) }()
	set := types.NewSet[string](s, "set")
	for i := range members {
		_, err := set.Add(t.Context(), fmt.Sprint("name", i))
		require.NoError(t, err)
	}

	counts := map[string]int{}
	for range rounds {
		member, _, err := set.Random(t.Context())
		require.NoError(t, err)
		counts[member]++
	}
	require.Len(t, counts, members)
	for _, n := range counts {
		require.InDelta(t, rounds/members, n, 40, "expected at most four standard deviations")
	}
}
