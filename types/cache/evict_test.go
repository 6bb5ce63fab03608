package cache

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
)

// hotMisses requests 20 keys in turn, each followed by a write of a new key. It returns how often the 20 were missing
// after a warm-up.
func hotMisses(t *testing.T, c *Cache[any, int], cold func(i int) any) (misses int) {
	const hot, warmUp, requests = 20, 10_000, 20_000
	for i := range requests {
		if _, ok, _ := c.Get(t.Context(), i%hot); !ok {
			require.NoError(t, c.Set(t.Context(), i%hot, 0, 0))
			if i >= warmUp {
				misses++
			}
		}
		_ = c.Set(t.Context(), cold(i), 0, 0)
	}
	return misses
}

func TestHotKeysSurviveInResizedCache(t *testing.T) {
	c := newCache(t, Options[any, int]{MaxEntries: 100_000})
	require.NoError(t, c.Resize(50, 0))
	require.Less(t, hotMisses(t, c, func(i int) any { return -1 - i }), 500)
	require.EqualValues(t, 50, c.Stats().Entries)
}

// A twin has the same hash in an interface as an int.
type twin int

func TestEvictionTellsEqualHashesApart(t *testing.T) {
	for _, o := range []Options[any, int]{{MaxEntries: 2}, {MaxEntries: 2, LRU: true}} {
		for _, order := range [][]any{{7, twin(7)}, {twin(7), 7}} {
			c := newCache(t, o)
			for _, key := range order {
				require.NoError(t, c.Set(t.Context(), key, 0, 0))
			}
			for range 5 {
				_, _, _ = c.Get(t.Context(), 7)
			}
			require.NoError(t, c.Set(t.Context(), 8, 0, 0))
			require.Equal(t, map[any]int{7: 0, 8: 0}, maps.Collect(c.All()))
		}
	}
}
