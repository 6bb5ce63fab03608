package types_test

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
		require.ErrorIs(t, err, context.DeadlineExceeded, "who leaves spoils nothing for others")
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
		"Set":    func(ctx context.Context, c *intCache) { _ = c.Set(ctx, 0, 2, 0) },
		"Delete": func(ctx context.Context, c *intCache) { _, _ = c.Delete(ctx, 0) },
		"Clear":  func(ctx context.Context, c *intCache) { _ = c.Clear(ctx) },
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
