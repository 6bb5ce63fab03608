package types_test

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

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
		requireExpire(t, c, 0, 3*time.Hour, true)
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

func TestCacheExpireWithoutTimeDeletes(t *testing.T) {
	for _, o := range []intOptions{{}, {TTL: time.Hour, Stale: time.Hour}} {
		withCache(t, o, func(t *testing.T, c *intCache) {
			for _, ttl := range []time.Duration{0, -time.Second} {
				require.NoError(t, c.Set(t.Context(), 0, 1, time.Minute))
				requireExpire(t, c, 0, ttl, true)
				require.False(t, cacheHas(t, c, 0))
				requireExpire(t, c, 0, ttl, false)
			}
		})
	}
}

// TestCacheExpireInvalidatesShorterTTLs gives the sender a value with the TTL left, unless that is 0.
func TestCacheExpireInvalidatesShorterTTLs(t *testing.T) {
	for name, tc := range map[string]struct {
		option, left, ttl time.Duration
		invalidates       bool
	}{
		"shorter":                   {time.Hour, time.Hour, time.Nanosecond, true},
		"the same, before jitter":   {time.Hour, time.Hour, time.Hour, false},
		"longer":                    {time.Hour, time.Minute, 2 * time.Minute, false},
		"deleted":                   {time.Hour, time.Hour, 0, true},
		"absent, below the default": {time.Hour, 0, time.Minute, true},
		"absent, the default":       {time.Hour, 0, time.Hour, false},
		"absent, no default":        {0, 0, time.Hour, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStore(t)
			o := intOptions{InvalidationTopic: "users", TTL: tc.option, Jitter: 0.5}
			sender, peer := cacheOn(t, s, o), cacheOn(t, s, o)
			for range 10 {
				_, _, _ = peer.SetIfAbsent(t.Context(), 0, 1, 0)
				if tc.left > 0 {
					_, _, _ = sender.SetIfAbsent(t.Context(), 0, 1, tc.left)
				}
				requireExpire(t, sender, 0, tc.ttl, tc.left > 0)
				synctest.Wait()
				require.Equal(t, tc.invalidates, !cacheHas(t, peer, 0), name)
				if tc.ttl != tc.left {
					break
				}
			}
		})
	}
}

func TestCacheTTLIsNeverZero(t *testing.T) {
	withCache(t, intOptions{TTL: time.Second, Stale: time.Hour}, func(t *testing.T, c *intCache) {
		require.NoError(t, c.Set(t.Context(), 0, 1, 0))
		time.Sleep(time.Second - time.Nanosecond)
		require.Equal(t, time.Millisecond, cachedTTL(t, c))
		time.Sleep(time.Nanosecond)
		require.Equal(t, -time.Millisecond, cachedTTL(t, c))
		time.Sleep(time.Minute)
		require.Equal(t, -time.Minute, cachedTTL(t, c))
	})
}
