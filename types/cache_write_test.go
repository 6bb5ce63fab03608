package types_test

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/types"
)

func increment(old int, _ bool) (int, types.ComputeOp) { return old + 1, types.ComputeSet }

func canceledContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestCacheWritesIgnoreCanceledContext(t *testing.T) {
	withSource(t, 0, func(t *testing.T, c *intCache, _ *slowSource) {
		ctx := canceledContext()
		for k := range 4 {
			require.NoError(t, c.Set(ctx, k, 7, 0))
		}
		deleted, err := c.Delete(ctx, 0)
		require.True(t, deleted && err == nil)
		_, _, err = c.Compute(ctx, 1, 0, increment)
		require.NoError(t, err)
		_, _, err = c.Refresh(ctx, 2)
		require.ErrorIs(t, err, context.Canceled)
		time.Sleep(2 * time.Second)
		require.Equal(t, map[int]int{1: 8, 2: 1, 3: 7}, maps.Collect(c.All()))
		require.NoError(t, c.Clear(ctx))
		require.Zero(t, c.Stats().Entries)
	})
}

func TestCacheComputeIsAtomic(t *testing.T) {
	c := cacheOn(t, newStore(t), intOptions{})
	var all sync.WaitGroup
	var winners atomic.Int64
	for range 8 {
		all.Go(func() {
			for k := range 2000 {
				_, _, err := c.Compute(t.Context(), -1, 0, increment)
				assert.NoError(t, err)
				if _, set, _ := c.SetIfAbsent(t.Context(), k, k, 0); set {
					winners.Add(1)
				}
			}
		})
	}
	all.Wait()
	v, _, _ := c.Get(t.Context(), -1)
	require.Equal(t, 16_000, v)
	require.EqualValues(t, 2000, winners.Load())
}

func TestCacheCompute(t *testing.T) {
	withCache(t, intOptions{}, func(t *testing.T, c *intCache) {
		ctx := t.Context()
		apply := func(op types.ComputeOp, during func()) (int, bool) {
			v, ok, err := c.Compute(ctx, 0, 0, func(old int, _ bool) (int, types.ComputeOp) { during(); return old + 1, op })
			require.NoError(t, err)
			return v, ok
		}
		apply(types.ComputeSet, func() {})
		require.Panics(t, func() { apply(types.ComputeSet, func() { panic(errNo) }) })
		v, ok := apply(types.ComputeKeep, func() {
			_, _, err := c.SetIfAbsent(canceledContext(), 0, 5, 0)
			require.ErrorIs(t, err, context.Canceled, "SetIfAbsent must wait for Compute until its context is done")
		})
		require.True(t, v == 1 && ok)

		apply(types.ComputeSet, func() { require.NoError(t, c.Set(ctx, 0, 9, 0)) })
		actual, set, err := c.SetIfAbsent(ctx, 0, 5, 0)
		require.True(t, actual == 9 && !set && err == nil, "a Set during Compute must count as the later write")
		apply(types.ComputeSet, func() { require.NoError(t, c.Clear(ctx)) })
		require.False(t, cacheHas(t, c, 0))

		apply(types.ComputeSet, func() {})
		_, ok = apply(types.ComputeDelete, func() {})
		require.False(t, ok || cacheHas(t, c, 0))
	})
}

func TestCacheComputeKeepsTTL(t *testing.T) {
	withCache(t, intOptions{TTL: time.Hour}, func(t *testing.T, c *intCache) {
		for _, step := range [][2]time.Duration{{0, time.Hour}, {time.Minute, time.Minute}, {0, 59 * time.Second}} {
			_, _, _ = c.Compute(t.Context(), 0, step[0], increment)
			left, _, _ := c.TTL(t.Context(), 0)
			require.Equal(t, step[1], left)
			time.Sleep(time.Second)
		}
	})
}

func TestCacheIdleTTL(t *testing.T) {
	withCache(t, intOptions{IdleTTL: time.Minute, TTL: time.Hour}, func(t *testing.T, c *intCache) {
		for k := range 2 {
			require.NoError(t, c.Set(t.Context(), k, k, 0))
		}
		for range 61 {
			time.Sleep(59 * time.Second)
			require.True(t, cacheHas(t, c, 0))
			_, _, _ = c.Peek(t.Context(), 1)
		}
		require.EqualValues(t, 1, c.Stats().Entries)
		left, _, _ := c.TTL(t.Context(), 0)
		require.Equal(t, time.Second, left)
		time.Sleep(time.Second)
		require.False(t, cacheHas(t, c, 0), "reads must not extend the TTL")
	})
}

func TestCacheJitter(t *testing.T) {
	withCache(t, intOptions{Jitter: 0.25}, func(t *testing.T, c *intCache) {
		shortest, longest := time.Hour, time.Duration(0)
		for k := range 1000 {
			require.NoError(t, c.Set(t.Context(), k, k, 100*time.Second))
			left, _, _ := c.TTL(t.Context(), k)
			shortest, longest = min(shortest, left), max(longest, left)
		}
		require.InDelta(t, 76, shortest.Seconds(), 1)
		require.InDelta(t, 99, longest.Seconds(), 1)
	})
}

func TestCacheResize(t *testing.T) {
	const large = 40_000 // has several eviction policies
	c := cacheOn(t, newStore(t), intOptions{MaxEntries: large})
	for _, limit := range []int{large, 1000, 1, 5000, 0} {
		before := c.Stats().Entries
		require.NoError(t, c.Resize(limit, 0))

		// The short form has just enough writes to exceed the current limit, or the first one if there is none.
		writes := testenv.Short(2*large, min(2*cmp.Or(limit, large)+1000, large+large/4))
		want := int64(limit)
		if limit == 0 {
			want = before + int64(writes)
		}
		require.Equal(t, min(before, want), c.Stats().Entries)
		var all sync.WaitGroup
		for g := range 4 {
			all.Go(func() {
				for k := range writes / 4 {
					_ = c.Set(t.Context(), (limit*large+k)*4+g, 0, 0)
				}
			})
		}
		all.Wait()
		require.LessOrEqual(t, c.Stats().Entries, want)
		require.InDelta(t, want, c.Stats().Entries, 4,
			"expected a nearly full cache; concurrent writers may each evict for the same entry")
		require.Len(t, maps.Collect(c.All()), int(c.Stats().Entries))
	}
}

// TestCacheResizeAccountsForExpiredEntries shrinks a cache that needs no eviction once its expired entries are gone.
func TestCacheResizeAccountsForExpiredEntries(t *testing.T) {
	for _, lru := range []bool{false, true} {
		removed := map[int]types.CacheEventKind{}
		options := intOptions{
			MaxEntries: 4, MaxWeight: 100, Weigh: weighValue, LRU: lru,
			OnRemove: func(key, _ int, reason types.CacheEventKind) { removed[key] = reason },
		}
		withCache(t, options, func(t *testing.T, c *intCache) {
			// Sweeps are a second apart, so the one that removes key 1 leaves key 2 to Resize.
			require.NoError(t, c.Set(t.Context(), 1, 10, 100*time.Millisecond))
			require.NoError(t, c.Set(t.Context(), 2, 20, 200*time.Millisecond))
			setKeys(t, c, 3, 4)
			time.Sleep(300 * time.Millisecond)
			synctest.Wait()
			require.EqualValues(t, 3, c.Stats().Entries)

			require.NoError(t, c.Resize(2, 100))
			assert.Equal(t, map[int]types.CacheEventKind{1: types.CacheExpired, 2: types.CacheExpired}, removed)
			assert.EqualValues(t, 2, c.Stats().Entries)
			assert.EqualValues(t, 2, c.Stats().Weight)

			setKeys(t, c, 5)
			assert.Len(t, sortedKeys(c), 2, "the cache must keep its capacity")
		})
	}
}

// TestCacheOnRemoveIsCalledOnce gives a cache values in every possible way, also while it is being closed, and checks
// that each one is released exactly once.
func TestCacheOnRemoveIsCalledOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *intCache
		var last atomic.Int64
		var open sync.Map
		r := testenv.Rand(t, 0)
		create := func() int {
			v := int(last.Add(1))
			open.Store(v, true)
			return v
		}
		release := func(v int) {
			_, was := open.LoadAndDelete(v)
			assert.True(t, was, "OnRemove must not be called twice for a value")
		}
		c = cacheOn(t, newStore(t), intOptions{
			MaxWeight: 60, Weigh: func(_, v int) int64 { return int64(1 + v%50/49*100) },
			TTL: time.Second, Stale: time.Second, LoadTimeout: 8 * time.Millisecond,
			LoadMany: func(_ context.Context, keys []int) (_ map[int]types.Loaded[int], err error) {
				time.Sleep(time.Duration(r.IntN(10000)) * time.Microsecond)
				found := map[int]types.Loaded[int]{}
				for _, k := range append(keys, -1) {
					found[k] = types.Loaded[int]{V: create(), TTL: time.Duration(r.IntN(1000))*time.Millisecond - 100*time.Millisecond}
				}
				if r.IntN(10) == 0 {
					err = errNo
				}
				return found, err
			},
			OnRemove: func(k, v int, _ types.CacheEventKind) {
				_, _, _ = c.Peek(t.Context(), k)
				c.Stats() // takes the locks
				release(v)
			},
		})
		calls := testenv.Short(2000, 800)
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range calls {
					time.Sleep(time.Duration(r.IntN(2000)) * time.Microsecond)
					randomCacheCall(t.Context(), r, c, create, release)
				}
			})
		}
		time.Sleep(time.Duration(calls) * 2 * time.Millisecond)
		require.NoError(t, c.Close())
		all.Wait()
		time.Sleep(time.Second)
		open.Range(func(v, _ any) bool { return assert.Fail(t, "OnRemove was never called", "value %d", v) })
	})
}

// randomCacheCall makes one call on c. It releases a new value itself if the cache does not accept it.
func randomCacheCall(ctx context.Context, r *rand.Rand, c *intCache, create func() int, release func(int)) {
	k, v, accepted := r.IntN(100), create(), false
	switch op := r.IntN(600); {
	case op == 0:
		_ = c.Clear(ctx)
	case op < 10:
		_, _ = c.DeleteFunc(ctx, func(_, v int) bool { return v%3 == 0 })
	case op < 40:
		_, _ = c.Expire(ctx, k, time.Duration(op)*time.Millisecond)
	case op < 100:
		accepted = c.Set(ctx, k, v, 0) == nil
	case op < 200:
		_, accepted, _ = c.SetIfAbsent(ctx, k, v, 0)
	case op < 300:
		_, accepted, _ = c.Compute(ctx, k, 0, func(int, bool) (int, types.ComputeOp) {
			time.Sleep(time.Millisecond)
			return v, types.ComputeSet
		})
	case op < 350:
		_, _ = c.Delete(ctx, k)
	case op < 400:
		_, _, _ = c.Refresh(ctx, k)
	default:
		_, _ = c.GetMany(ctx, k, r.IntN(100))
	}
	if !accepted {
		release(v)
	}
}

func TestCacheOnRemoveReasons(t *testing.T) {
	got := make(chan types.CacheEventKind, 10)
	o := intOptions{MaxEntries: 1, OnRemove: func(_, _ int, reason types.CacheEventKind) { got <- reason }}
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		c := cacheOn(t, s, o)
		for _, k := range []int{1, 1, 2} {
			require.NoError(t, c.Set(t.Context(), k, k, time.Second))
		}
		time.Sleep(time.Minute)
		require.NoError(t, c.Set(t.Context(), 3, 3, 0))
		require.NoError(t, s.Close())
		synctest.Wait()
	})
	for _, want := range []types.CacheEventKind{types.CacheReplaced, types.CacheEvicted, types.CacheExpired, types.CacheDeleted} {
		require.Equal(t, want, <-got)
	}
}

func TestCacheRetainsKeysThatAreReadLater(t *testing.T) {
	c, hits := cacheOn(t, newStore(t), intOptions{MaxEntries: 1000}), 0
	for k := range 10_000 {
		_ = c.Set(t.Context(), k, k, 0)
		if _, ok, _ := c.Get(t.Context(), k-20); ok && k >= 5000 {
			hits++
		}
	}
	require.Greater(t, hits, 4900)
}

func TestCacheHeavyEntryMustEarnItsSpace(t *testing.T) {
	ctx, c := t.Context(), cacheOn(t, newStore(t), intOptions{MaxWeight: 1000, Weigh: weighValue})
	misses := 0
	for round := range 20 {
		for k := range 1000 {
			if !cacheHas(t, c, k) {
				require.NoError(t, c.Set(ctx, k, 1, 0))
				misses += min(round/5, 1)
			}
		}
		require.NoError(t, c.Set(ctx, 1000+round, 100, 0))
	}
	require.Less(t, misses, 100, "entries that are never read must not displace the others")
	for range 20 {
		if !cacheHas(t, c, -1) {
			require.NoError(t, c.Set(ctx, -1, 100, 0))
		}
	}
	require.True(t, cacheHas(t, c, -1))
}
