package types_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

func sortedKeys(c *intCache) []int { return slices.Sorted(maps.Keys(maps.Collect(c.All()))) }

func setKeys(t *testing.T, c *intCache, keys ...int) {
	for _, key := range keys {
		require.NoError(t, c.Set(t.Context(), key, 1, 0))
	}
}

func TestCacheLRUHitsLatestKeys(t *testing.T) {
	testenv.Sequential(t)
	for _, size := range []int{10_000, 20_000} { // the default policy splits the larger cache
		c := cacheOn(t, newStore(t), intOptions{MaxEntries: size, LRU: true})
		random := testenv.Rand(t, size)
		misses := 0
		for key := range 5 * size {
			_ = c.Set(t.Context(), key, key, 0)
			if key >= 1000 && key%100 == 0 && !cacheHas(t, c, key-random.IntN(1000)) {
				misses++
			}
		}
		require.Zero(t, misses)
		require.Equal(t, size, cachedKeys(c))
	}
}

// An lruModel is the reference for the contents of a cache with LRU, whose values are their own weights.
type lruModel struct {
	order   []int // least recently used first
	weights map[int]int
}

func (m *lruModel) remove(key int) {
	m.order = slices.DeleteFunc(m.order, func(k int) bool { return k == key })
	delete(m.weights, key)
}

func (m *lruModel) use(key, weight int) {
	m.remove(key)
	m.order = append(m.order, key)
	m.weights[key] = weight
}

func (m *lruModel) evict(maxEntries, maxWeight int) {
	total := 0
	for _, weight := range m.weights {
		total += weight
	}
	for len(m.order) > maxEntries || total > maxWeight {
		total -= m.weights[m.order[0]]
		m.remove(m.order[0])
	}
}

func TestCacheLRUMatchesModel(t *testing.T) {
	testenv.Sequential(t)
	const loadedWeight = 2
	ctx := t.Context()
	maxEntries := 600 // enough for two shards
	maxWeight := 2000
	c := cacheOn(t, newStore(t), intOptions{
		MaxEntries: maxEntries, MaxWeight: int64(maxWeight), Weigh: weighValue, LRU: true,
		Load: func(context.Context, int) (int, bool, error) { return loadedWeight, true, nil },
	})
	model := lruModel{weights: map[int]int{}}
	random := testenv.Rand(t, 0)
	for step := 1; step <= 9000; step++ {
		key := random.IntN(1000)
		var err error
		switch op := random.IntN(100); {
		case step%4000 == 0:
			err = c.Clear(ctx)
			model.evict(0, 0)
		case step%1500 == 0:
			maxEntries = 300 + random.IntN(400)
			maxWeight = 1000 + random.IntN(2000)
			err = c.Resize(maxEntries, int64(maxWeight))
		case op < 5:
			_, err = c.Delete(ctx, key)
			model.remove(key)
		case op < 50:
			var weight int
			weight, _, err = c.Get(ctx, key)
			model.use(key, weight)
		default:
			weight := 1 + random.IntN(5)
			if op == 99 {
				weight = 200 // the default policy would reject it
			}
			err = c.Set(ctx, key, weight, 0)
			model.use(key, weight)
		}
		require.NoError(t, err)
		model.evict(maxEntries, maxWeight)
		if step%50 == 0 {
			require.Equal(t, model.weights, maps.Collect(c.All()), "contents after step %d", step)
		}
	}
}

func TestCacheLRURemovesExpiredEntriesFirst(t *testing.T) {
	clock := newClock()
	c := cacheOn(t, openStore(t, store.Options{Clock: clock}), intOptions{MaxEntries: 3, LRU: true})
	setKeys(t, c, 1, 2)
	require.NoError(t, c.Set(t.Context(), 3, 1, time.Second))
	clock.advance(time.Second)
	setKeys(t, c, 4)
	require.Equal(t, []int{1, 2, 4}, sortedKeys(c))
	setKeys(t, c, 5, 6, 7)
	require.Equal(t, []int{5, 6, 7}, sortedKeys(c))
}

func TestCacheLRURestoresOrder(t *testing.T) {
	s := newStore(t)
	saved := cacheOn(t, s, intOptions{LRU: true})
	setKeys(t, saved, 1, 2, 3, 4, 5)
	require.True(t, cacheHas(t, saved, 1))
	file := saveCache(t, saved)

	c := cacheOn(t, s, intOptions{MaxEntries: 4, LRU: true})
	setKeys(t, c, 6)
	require.Equal(t, 3, restoreInto(t, c, file, 0))
	for i, want := range [][]int{{1, 4, 5, 6}, {1, 5, 6, 10}, {1, 6, 10, 11}, {6, 10, 11, 12}} {
		require.Equal(t, want, sortedKeys(c))
		setKeys(t, c, 10+i)
	}

	require.Equal(t, 5, restoreInto(t, cacheOn(t, s, intOptions{}), file, 0))
	require.Equal(t, 5, restoreInto(t, cacheOn(t, s, intOptions{LRU: true}), savedInts(t, intOptions{}, 5), 0))
}

func TestCacheLRUIsInvalidatedByPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		o := intOptions{MaxEntries: 2, LRU: true, InvalidationTopic: "users"}
		sender := cacheOn(t, s, o)
		c := cacheOn(t, s, o)
		setKeys(t, c, 1, 2)
		setKeys(t, sender, 1)
		synctest.Wait()
		require.Equal(t, []int{2}, sortedKeys(c))
		setKeys(t, c, 3, 4)
		require.Equal(t, []int{3, 4}, sortedKeys(c))
	})
}

// Readers take no shard lock, so they use entries that other goroutines are removing.
func TestCacheLRUSurvivesConcurrentUse(t *testing.T) {
	const size = 600
	ctx := t.Context()
	c := cacheOn(t, newStore(t), intOptions{MaxEntries: size, LRU: true})
	var workers sync.WaitGroup
	for worker := range 4 {
		random := testenv.Rand(t, worker)
		workers.Go(func() {
			for step := 1; step <= 30_000; step++ {
				key := random.IntN(2 * size)
				switch {
				case step%10_000 == 5000:
					assert.NoError(t, c.Clear(ctx))
				case step%7 == 0:
					_, _ = c.Delete(ctx, key)
				case !cacheHas(t, c, key):
					_ = c.Set(ctx, key, key, 0)
				}
			}
		})
	}
	workers.Wait()

	var latest []int
	for i := range size {
		latest = append(latest, 2*size+i)
	}
	setKeys(t, c, latest...)
	require.Equal(t, latest, sortedKeys(c))
}
