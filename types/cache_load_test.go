package types_test

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// slowSource is a loader that takes one second and counts its calls.
type slowSource struct {
	asked, cancelled atomic.Int64
	fails, empty     atomic.Bool
}

func (s *slowSource) load(ctx context.Context, _ int) (int, bool, error) {
	n := int(s.asked.Add(1))
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
		s.cancelled.Add(1)
		return 0, false, ctx.Err()
	}
	if s.fails.Load() {
		return n, true, errNo
	}
	return n, !s.empty.Load(), nil
}

// withSource runs f with a cache whose values are fresh for a minute and stale for another hour.
func withSource(t *testing.T, negative time.Duration, f func(t *testing.T, c *intCache, src *slowSource)) {
	src := new(slowSource)
	o := intOptions{Load: src.load, TTL: time.Minute, Stale: time.Hour, NegativeTTL: negative}
	withCache(t, o, func(t *testing.T, c *intCache) { f(t, c, src) })
}

// requireLookup checks that looking up key 0 returns v, where 0 means not found, and that the lookup is a "miss",
// "stale" or "fresh" as given by how.
func requireLookup(t *testing.T, c *intCache, v int, how string) {
	t.Helper()
	began := time.Now()
	got, err := c.Lookup(t.Context(), 0)
	assert.NoError(t, err)
	assert.Equal(t, types.Cached[int]{V: v, OK: v != 0, Hit: how != "miss", Stale: how == "stale"}, got)
	assert.Equal(t, got.Hit, time.Since(began) == 0)
}

func TestCachedValuesAge(t *testing.T) {
	withSource(t, 0, func(t *testing.T, c *intCache, _ *slowSource) {
		requireLookup(t, c, 1, "miss")
		time.Sleep(time.Minute - 1)
		requireLookup(t, c, 1, "fresh")
		time.Sleep(time.Nanosecond)
		requireLookup(t, c, 1, "stale")
		time.Sleep(2 * time.Second)
		requireLookup(t, c, 2, "fresh")
		time.Sleep(time.Hour + time.Minute - time.Second)
		requireLookup(t, c, 3, "miss")
		require.Equal(t, types.CacheStats{Hits: 3, StaleHits: 1, Misses: 2, Loads: 3, LoadTime: 3 * time.Second, Expirations: 1, Entries: 1, Weight: 1}, c.Stats())
	})
}

func TestCacheCoalescesLoads(t *testing.T) {
	withSource(t, 0, func(t *testing.T, c *intCache, src *slowSource) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, _, err := c.Get(ctx, 0)
		require.ErrorIs(t, err, context.DeadlineExceeded, "the load must continue for the other callers")
		for i, how := range []string{"miss", "stale"} {
			for range 100 {
				go requireLookup(t, c, 1, how)
			}
			time.Sleep(2 * time.Minute)
			require.EqualValues(t, i+1, src.asked.Load())
		}
	})
}

func TestCacheDoesNotCacheErrors(t *testing.T) {
	withSource(t, time.Hour, func(t *testing.T, c *intCache, src *slowSource) {
		src.fails.Store(true)
		_, ok, err := c.Get(t.Context(), 0)
		require.ErrorIs(t, err, errNo)
		require.False(t, ok)
		src.fails.Store(false)
		requireLookup(t, c, 2, "miss")

		src.fails.Store(true)
		time.Sleep(time.Minute)
		requireLookup(t, c, 2, "stale")
		c.Events(t.Context())(func(e types.CacheEvent[int, int], _ error) bool {
			require.Equal(t, types.CacheEvent[int, int]{Kind: types.CacheLoadFailed, Err: errNo}, e)
			return false
		})
		requireLookup(t, c, 2, "stale")
		require.EqualValues(t, 2, c.Stats().LoadErrors)
	})
}

func TestCacheNegativeResults(t *testing.T) {
	for negative, how := range map[time.Duration]string{0: "miss", 10 * time.Second: "fresh"} {
		withSource(t, negative, func(t *testing.T, c *intCache, src *slowSource) {
			requireLookup(t, c, 1, "miss")
			src.empty.Store(true)
			time.Sleep(time.Minute)
			requireLookup(t, c, 1, "stale")
			time.Sleep(2 * time.Second)
			requireLookup(t, c, 0, how)
			time.Sleep(9 * time.Second)
			requireLookup(t, c, 0, "miss")
		})
	}
}

func TestCacheWritesWinOverLoads(t *testing.T) {
	for name, write := range map[string]func(ctx context.Context, c *intCache){
		"Set":         func(ctx context.Context, c *intCache) { _ = c.Set(ctx, 0, 2, 0) },
		"Delete":      func(ctx context.Context, c *intCache) { _, _ = c.Delete(ctx, 0) },
		"SetIfAbsent": func(ctx context.Context, c *intCache) { _, _, _ = c.SetIfAbsent(ctx, 0, 2, 0) },
		"Compute": func(ctx context.Context, c *intCache) {
			_, _, _ = c.Compute(ctx, 0, 0, func(int, bool) (int, types.ComputeOp) { return 2, types.ComputeSet })
		},
		"Refresh":    func(ctx context.Context, c *intCache) { _, _, _ = c.Refresh(ctx, 0) },
		"Clear":      func(ctx context.Context, c *intCache) { _ = c.Clear(ctx) },
		"DeleteFunc": func(ctx context.Context, c *intCache) { _, _ = c.DeleteFunc(ctx, matchNone) },
	} {
		withSource(t, 0, func(t *testing.T, c *intCache, _ *slowSource) {
			go requireLookup(t, c, 1, "miss")
			synctest.Wait()
			write(t.Context(), c)
			time.Sleep(2 * time.Second)
			v, _, _ := c.Get(t.Context(), 0)
			require.Equal(t, 2, v, name)
		})
	}
}

func TestCacheCloseEndsLoads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, src := newStore(t), new(slowSource)
		time.AfterFunc(time.Millisecond, func() { _ = s.Close() })
		_, _, err := cacheOn(t, s, intOptions{Load: src.load}).Get(t.Context(), 0)
		require.ErrorIs(t, err, store.ErrClosed)
		synctest.Wait()
		require.EqualValues(t, 1, src.cancelled.Load())
	})
}

func TestCacheSurvivesFaultyLoader(t *testing.T) {
	var once [3]sync.Once
	faults := []func(){func() { time.Sleep(time.Hour) }, runtime.Goexit, func() { panic(errNo) }}
	load := func(_ context.Context, k int) (int, bool, error) {
		fault := func() {}
		once[k].Do(func() { fault = faults[k] })
		fault()
		return 1, true, nil
	}
	withCache(t, intOptions{Load: load}, func(t *testing.T, c *intCache) {
		_, _, err := c.Get(t.Context(), 0)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		_, _, err = c.Get(t.Context(), 1)
		require.ErrorContains(t, err, "exited its goroutine")
		require.Panics(t, func() { cacheHas(t, c, 2) })
		for k := range faults {
			require.True(t, cacheHas(t, c, k))
		}
		time.Sleep(time.Hour)
	})
}

func TestCacheLogsPanicOfRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s := store.New(store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		load := func(context.Context, int) (int, bool, error) { panic("secret") }
		c, err := types.NewCache(s, intOptions{Load: load, Stale: time.Hour})
		require.NoError(t, err)
		require.NoError(t, c.Set(t.Context(), 1, 1, time.Second))
		time.Sleep(time.Minute)
		require.True(t, cacheHas(t, c, 1))
		synctest.Wait()
		require.NoError(t, s.Close())
		require.Contains(t, log.String(), "TestCacheLogsPanicOfRefresh")
		require.NotContains(t, log.String(), "secret")
	})
}

func TestCacheErrorNamesTheClosedObject(t *testing.T) {
	s := store.New(store.Options{})
	c, err := types.NewCache(s, intOptions{})
	require.NoError(t, err)
	require.NoError(t, c.Close())
	require.EqualError(t, c.Clear(t.Context()), "reside: the cache is closed")
	require.ErrorIs(t, c.Clear(t.Context()), store.ErrClosed)
	require.NoError(t, s.Close())
	require.Equal(t, store.ErrClosed, c.Clear(t.Context()))
}

// loadKeyAsTTL is a loader whose value is the key, with a TTL of that many seconds.
func loadKeyAsTTL(_ context.Context, key int) (int, time.Duration, bool, error) {
	return key, time.Duration(key) * time.Second, true, nil
}

func TestCacheLoaderChoosesTTL(t *testing.T) {
	withCache(t, intOptions{LoadWithTTL: loadKeyAsTTL, TTL: time.Hour}, func(t *testing.T, c *intCache) {
		for key, want := range map[int]time.Duration{5: 5 * time.Second, 0: time.Hour, -1: 0} {
			require.True(t, cacheHas(t, c, key))
			left, cached, err := c.TTL(t.Context(), key)
			require.NoError(t, err)
			require.Equal(t, want, left)
			require.Equal(t, key >= 0, cached)
		}
	})
}

func TestCacheGetOrLoad(t *testing.T) {
	withCache(t, intOptions{Stale: time.Hour}, func(t *testing.T, c *intCache) {
		src := new(slowSource)
		load := func(ctx context.Context, key int) (int, time.Duration, bool, error) {
			v, ok, err := src.load(ctx, key)
			return v, time.Minute, ok, err
		}
		for _, want := range []int{1, 1, 2} { // a miss, and then stale hits
			for range 10 {
				go func() {
					v, ok, err := c.GetOrLoad(t.Context(), 0, load)
					assert.True(t, v == want && ok && err == nil)
				}()
			}
			time.Sleep(2 * time.Minute)
		}
		require.EqualValues(t, 3, src.asked.Load())
		require.False(t, cacheHas(t, c, 1), "Get must not use the loader that was passed to GetOrLoad")
	})
}

func TestCacheReportsLoadCycles(t *testing.T) {
	for _, length := range []int{1, 2, 50} {
		synctest.Test(t, func(t *testing.T) {
			var caches [2]*intCache // the cycle alternates between them
			load := func(ctx context.Context, key int) (int, bool, error) {
				time.Sleep(time.Millisecond) // lets all loads start
				next := (key + 1) % length
				return caches[next%2].Get(ctx, next)
			}
			s := newStore(t)
			caches = [2]*intCache{cacheOn(t, s, intOptions{Load: load}), cacheOn(t, s, intOptions{Load: load})}
			var all sync.WaitGroup
			for key := range length {
				all.Go(func() {
					_, _, err := caches[key%2].Get(t.Context(), key)
					assert.ErrorIs(t, err, types.ErrLoadCycle)
				})
			}
			all.Wait()
		})
	}
}

func TestCacheLoaderMayReadOtherKeys(t *testing.T) {
	var c *intCache
	c = cacheOn(t, newStore(t), intOptions{Load: func(ctx context.Context, n int) (int, bool, error) {
		if n == 0 {
			return c.Refresh(ctx, 0)
		} else if n <= 2 {
			return 1, true, nil
		}
		before, err := c.GetMany(ctx, n-1, n-2)
		return before[n-1] + before[n-2], true, err
	}})
	v, _, err := c.Get(t.Context(), 40)
	require.NoError(t, err)
	require.Equal(t, 102334155, v)
	_, _, err = c.Get(t.Context(), 0)
	require.ErrorIs(t, err, types.ErrLoadCycle)
}

// TestCacheLoadIsIndependentOfTransaction checks that a reader in a transaction, whose loader may not use the store,
// causes no error for other readers or for a background refresh.
func TestCacheLoadIsIndependentOfTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		c := cacheOn(t, s, intOptions{Stale: time.Hour, Load: func(ctx context.Context, _ int) (int, bool, error) {
			time.Sleep(time.Second)
			n, err := types.NewCounter(s, "loads").Incr(ctx)
			return int(n), true, err
		}})
		require.NoError(t, c.Set(t.Context(), 1, -1, time.Second))
		time.Sleep(time.Second)
		time.AfterFunc(time.Millisecond, func() { assert.True(t, cacheHas(t, c, 0)) })
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, _ *store.Tx) error {
			_, _, err := c.Get(ctx, 0)
			require.ErrorIs(t, err, store.ErrInTx)
			_, _, err = c.Get(ctx, 1)
			time.Sleep(time.Minute)
			return err
		}))
		v, _, _ := c.Peek(t.Context(), 1)
		require.Equal(t, 2, v)
	})
}

// bulkSource is a bulk loader that takes one second and records its calls. It lacks the negative keys.
type bulkSource struct {
	sync.Mutex
	calls [][]int
}

func (s *bulkSource) load(_ context.Context, keys []int) (map[int]types.Loaded[int], error) {
	s.Lock()
	s.calls = append(s.calls, keys)
	s.Unlock()
	time.Sleep(time.Second)
	found := map[int]types.Loaded[int]{1000: {V: 1000}} // not requested
	for _, k := range keys {
		if k >= 0 {
			found[k] = types.Loaded[int]{V: 10 * k, TTL: time.Minute}
		}
	}
	return found, nil
}

func (s *bulkSource) taken() (calls [][]int) {
	s.Lock()
	defer s.Unlock()
	calls, s.calls = s.calls, nil
	return calls
}

func TestCacheGetMany(t *testing.T) {
	src := new(bulkSource)
	withCache(t, intOptions{LoadMany: src.load, Stale: time.Hour, NegativeTTL: time.Hour}, func(t *testing.T, c *intCache) {
		ctx := t.Context()
		require.NoError(t, c.Set(ctx, 1, 1, 0))
		go cacheHas(t, c, 2)
		synctest.Wait()
		time.AfterFunc(time.Millisecond, func() {
			assert.NoError(t, c.Set(ctx, 4, 4, 0))
			assert.True(t, cacheHas(t, c, 3))
		})
		got, err := c.GetMany(ctx, 1, 2, 3, 3, 4, -1)
		require.NoError(t, err)
		require.Equal(t, map[int]int{1: 1, 2: 20, 3: 30, 4: 40}, got)
		require.Equal(t, [][]int{{2}, {3, 4, -1}}, src.taken(), "GetMany must not load a key that is already being loaded")
		want := map[int]int{1: 1, 2: 20, 3: 30, 4: 4}
		require.Equal(t, want, maps.Collect(c.All()), "a concurrent write must take precedence over the loaded value")

		time.Sleep(time.Minute)
		got, _ = c.GetMany(ctx, 1, 2, 3, 4, -1)
		require.Equal(t, want, got)
		time.Sleep(2 * time.Second)
		require.Equal(t, [][]int{{2, 3}}, src.taken(), "stale keys must be refreshed in one batch")
	})
}

func TestCacheGetManyWithoutBulkLoader(t *testing.T) {
	withSource(t, 0, func(t *testing.T, c *intCache, src *slowSource) {
		began := time.Now()
		got, err := c.GetMany(t.Context(), testenv.Rand(t, 0).Perm(40)...)
		require.NoError(t, err)
		require.Len(t, got, 40)
		require.Equal(t, 3*time.Second, time.Since(began), "expected 16 concurrent loads")

		src.fails.Store(true)
		got, err = c.GetMany(t.Context(), 1, 50)
		require.ErrorIs(t, err, errNo)
		require.Len(t, got, 1)
	})
}

func TestCacheBacksOffAfterFailedRefresh(t *testing.T) {
	var loads atomic.Int64
	fail := func(context.Context, int) (int, bool, error) { return int(loads.Add(1)), false, errNo }
	withCache(t, intOptions{Load: fail, Stale: time.Hour}, func(t *testing.T, c *intCache) {
		for round := range int64(2) { // a new value starts afresh
			require.NoError(t, c.Set(t.Context(), 0, 1, time.Millisecond))
			for range 2000 {
				time.Sleep(100 * time.Millisecond)
				requireLookup(t, c, 1, "stale")
			}
			require.Equal(t, 9*(round+1), loads.Load(), "expected loads after 0, 1, 3, 7, 15, 31, 63, 127 and 191 seconds")
		}
	})
}

func TestCacheLimitsRefreshes(t *testing.T) {
	src := new(slowSource)
	withCache(t, intOptions{Load: src.load, Stale: time.Hour, MaxRefreshes: 5}, func(t *testing.T, c *intCache) {
		for k := range 100 {
			require.NoError(t, c.Set(t.Context(), k, -1, time.Second))
		}
		time.Sleep(time.Second)
		for k := range 300 {
			require.True(t, cacheHas(t, c, k%100))
		}
		synctest.Wait()
		require.EqualValues(t, 5, src.asked.Load())
		require.NoError(t, c.Set(t.Context(), 99, 1, 0))
		time.Sleep(time.Minute)
		require.EqualValues(t, 99, src.asked.Load(),
			"each key must be refreshed once, unless it was written in the meantime")
		require.NotContains(t, slices.Collect(maps.Values(maps.Collect(c.All()))), -1)
	})
}

func TestCacheRefresh(t *testing.T) {
	withSource(t, 0, func(t *testing.T, c *intCache, src *slowSource) {
		requireLookup(t, c, 1, "miss")
		time.AfterFunc(time.Millisecond, func() { requireLookup(t, c, 1, "fresh") })
		v, _, err := c.Refresh(t.Context(), 0)
		require.NoError(t, err)
		require.Equal(t, 2, v)
		src.fails.Store(true)
		_, _, err = c.Refresh(t.Context(), 0)
		require.ErrorIs(t, err, errNo)
		requireLookup(t, c, 2, "fresh")
	})
}

func TestCacheLoadDoesNotWaitForOnRemove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{})
		defer func() { require.NoError(t, s.Close()) }()
		removed := make(chan int)
		c, err := types.NewCache(s, types.CacheOptions[int, int]{
			LoadWithTTL: loadKeyAsTTL,
			OnRemove:    func(key, _ int, _ types.CacheEventKind) { removed <- key },
		})
		require.NoError(t, err)
		_, _, err = c.Get(t.Context(), -1) // a value with a negative TTL is not stored
		require.NoError(t, err)
		require.Equal(t, -1, <-removed)
	})
}

func TestCacheGetManyOrLoad(t *testing.T) {
	src := new(bulkSource)
	withCache(t, intOptions{Stale: time.Hour}, func(t *testing.T, c *intCache) {
		requireValues := func(keys ...int) {
			t.Helper()
			values, err := c.GetManyOrLoad(t.Context(), append(keys, -1), src.load)
			require.NoError(t, err)
			require.Len(t, values, len(keys))
			for _, key := range keys {
				require.Equal(t, 10*key, values[key])
			}
		}
		requireValues(1, 2)
		requireValues(1, 2)
		require.Equal(t, [][]int{{1, 2, -1}, {-1}}, src.taken())
		require.False(t, cacheHas(t, c, 3), "Get must not use the loader of another call")

		time.Sleep(time.Minute)
		requireValues(1, 2)
		synctest.Wait()
		require.ElementsMatch(t, [][]int{{1, 2}, {-1}}, src.taken(), "stale values must be refreshed together")
	})
}

func TestCacheLimitsLoadsWithoutCallers(t *testing.T) {
	const limit = 1024
	var running atomic.Int64
	o := intOptions{Load: func(ctx context.Context, key int) (int, bool, error) {
		running.Add(1)
		defer running.Add(-1)
		select {
		case <-ctx.Done():
			return 0, false, ctx.Err()
		case <-time.After(30 * time.Second):
			return key, true, nil
		}
	}}
	loggedBy(t, func(t *testing.T, s *store.Store) {
		c := cacheOn(t, s, o)
		giveUp := func(key int) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			var err error
			if key%2 == 0 {
				_, _, err = c.Get(ctx, key)
			} else {
				_, err = c.GetMany(ctx, key, key)
			}
			assert.ErrorIs(t, err, context.DeadlineExceeded)
		}
		for round := range 2 {
			first := round * 2 * limit
			for key := first; key < first+2*limit; key++ {
				giveUp(key)
			}
			synctest.Wait()
			require.EqualValues(t, limit, running.Load())

			// A load that still has a caller goes on, although its first caller has left.
			go giveUp(-2 - 2*round)
			synctest.Wait()
			require.True(t, cacheHas(t, c, -2-2*round))
			require.EqualValues(t, (round+1)*(limit+1), c.Stats().Entries)
		}
	})
}
