package types_test

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func requireExpire(t *testing.T, c *intCache, key int, ttl time.Duration, want bool) {
	t.Helper()
	ok, err := c.Expire(canceledContext(), key, ttl)
	require.NoError(t, err)
	require.Equal(t, want, ok)
}

// cachedTTL returns the TTL of the key 0, or 0 if it has none.
func cachedTTL(t *testing.T, c *intCache) time.Duration {
	d, _, err := c.TTL(t.Context(), 0)
	require.NoError(t, err)
	return d
}

func TestCacheExpireKeepsValue(t *testing.T) {
	removals := make(chan types.CacheEventKind, 4)
	o := intOptions{OnRemove: func(_, _ int, reason types.CacheEventKind) { removals <- reason }, Weigh: weighValue}
	withCache(t, o, func(t *testing.T, c *intCache) {
		require.NoError(t, c.Set(t.Context(), 0, 7, time.Hour))
		events := c.Events(t.Context())
		_, err := c.Expire(t.Context(), 0, -1)
		require.ErrorIs(t, err, store.ErrExpiry)
		requireExpire(t, c, 0, 0, true)
		time.Sleep(2 * time.Hour)
		requireExpire(t, c, 0, time.Minute, true)
		require.Empty(t, removals)

		restored := cacheOn(t, newStore(t), intOptions{})
		restoreInto(t, restored, saveCache(t, c), 0)
		require.Equal(t, time.Minute, cachedTTL(t, restored))

		time.Sleep(time.Minute)
		synctest.Wait()
		require.Len(t, removals, 1, "the value must be removed without being read")
		require.Zero(t, c.Stats().Weight)
		for e, err := range events {
			require.NoError(t, err)
			require.Equal(t, types.CacheEvent[int, int]{Kind: types.CacheExpired, V: 7}, e)
			break
		}
	})
}

func TestCacheExpireWithLoader(t *testing.T) {
	withSource(t, time.Hour, func(t *testing.T, c *intCache, src *slowSource) {
		requireExpire(t, c, 0, time.Second, false)
		requireLookup(t, c, 1, "miss")
		requireExpire(t, c, 0, time.Second, true)
		time.Sleep(time.Second)
		requireLookup(t, c, 1, "stale")
		synctest.Wait()
		requireExpire(t, c, 0, time.Hour, true)
		requireLookup(t, c, 1, "fresh")
		time.Sleep(2 * time.Second)
		requireLookup(t, c, 2, "fresh")
		require.Equal(t, time.Minute-time.Second, cachedTTL(t, c), "the refreshed value must have its own TTL")

		src.empty.Store(true)
		require.False(t, cacheHas(t, c, 1))
		requireExpire(t, c, 1, time.Second, false)
	})
}

func TestCacheExpireFollowsRunningCompute(t *testing.T) {
	withCache(t, intOptions{}, func(t *testing.T, c *intCache) {
		require.NoError(t, c.Set(t.Context(), 0, 1, time.Hour))
		_, _, err := c.Compute(t.Context(), 0, 0, func(old int, ok bool) (int, types.ComputeOp) {
			requireExpire(t, c, 0, time.Second, true)
			return increment(old, ok)
		})
		require.NoError(t, err)
		requireLookup(t, c, 2, "fresh")
		require.Equal(t, time.Second, cachedTTL(t, c))
	})
}

func TestCacheExpireFollowsOptions(t *testing.T) {
	withCache(t, intOptions{IdleTTL: time.Minute}, func(t *testing.T, c *intCache) {
		require.NoError(t, c.Set(t.Context(), 0, 1, 0))
		time.Sleep(time.Minute / 2)
		requireExpire(t, c, 0, time.Hour, true)
		require.Equal(t, time.Minute, cachedTTL(t, c))
		time.Sleep(time.Minute)
		requireExpire(t, c, 0, time.Hour, false)
	})
	withCache(t, intOptions{Jitter: 0.5}, func(t *testing.T, c *intCache) {
		require.NoError(t, c.Set(t.Context(), 0, 1, 0))
		seen := map[time.Duration]bool{}
		for range 10 {
			requireExpire(t, c, 0, time.Hour, true)
			seen[cachedTTL(t, c)] = true
		}
		require.Greater(t, len(seen), 1)
	})
	withCache(t, intOptions{MaxEntries: 2, LRU: true}, func(t *testing.T, c *intCache) {
		for key := range 3 {
			require.NoError(t, c.Set(t.Context(), key, key, 0))
			requireExpire(t, c, 0, time.Hour, true)
		}
		require.Equal(t, map[int]int{0: 0, 2: 2}, maps.Collect(c.All()))
	})
}
