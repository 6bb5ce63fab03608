package types_test

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A blob is a cached value. Each of its fields prevents a cache from saving it without a codec.
type blob struct {
	Extra any
	text  string
}

type blobOptions = types.CacheOptions[int, *blob]

// dropCache creates a cache with one value and drops it. It returns a weak pointer to the value. The cache's loader
// refers to the cache, as the method of a service that owns a cache does.
func dropCache(t *testing.T, s *store.Store, o blobOptions, ttl time.Duration) weak.Pointer[blob] {
	var c *types.Cache[int, *blob]
	if o.OnRemove == nil {
		o.Load = func(ctx context.Context, key int) (*blob, bool, error) { return c.Peek(ctx, key) }
	}
	c, err := types.NewCache(s, o)
	require.NoError(t, err)
	v := new(blob)
	require.NoError(t, c.Set(t.Context(), 1, v, ttl))
	return weak.Make(v)
}

// collectUntil runs the garbage collector until done reports true.
func collectUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	require.Eventually(t, func() bool {
		runtime.GC()
		return done()
	}, testenv.HangTimeout, time.Millisecond, what)
}

func TestDroppedCacheIsCollected(t *testing.T) {
	for name, c := range map[string]struct {
		options blobOptions
		ttl     time.Duration
	}{
		"plain": {},
		"TTL":   {ttl: time.Hour},
		"peers": {options: blobOptions{InvalidationTopic: "users"}},

		"background": {options: blobOptions{InvalidationTopic: "users", SubscribeInBackground: true}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			v := dropCache(t, s, c.options, c.ttl)
			collectUntil(t, "the value must be collected", func() bool { return v.Value() == nil })
			require.Empty(t, bridge.Handles(s).Caches.All())
			collectUntil(t, "the subscription must end", func() bool {
				n, err := types.NewTopic[string](s, "users").Subscribers(t.Context())
				return err == nil && n == 0
			})
		})
	}
}

// TestDroppedCacheCallsOnRemove checks that collection neither skips the callback nor brings an expiration forward.
func TestDroppedCacheCallsOnRemove(t *testing.T) {
	for ttl, want := range map[time.Duration]types.CacheEventKind{
		0:                      types.CacheDeleted,
		100 * time.Millisecond: types.CacheExpired,
	} {
		var reasons atomic.Int64
		s := newStore(t)
		onRemove := func(_ int, _ *blob, reason types.CacheEventKind) { reasons.Add(int64(reason)) }
		v := dropCache(t, s, blobOptions{OnRemove: onRemove}, ttl)
		collectUntil(t, "the value and the cache must be collected", func() bool {
			return v.Value() == nil && len(bridge.Handles(s).Caches.All()) == 0
		})
		require.EqualValues(t, want, reasons.Load())
	}
}

// TestDroppedCacheInBubble would crash if the garbage collector's goroutines used the channels or timers of the bubble.
func TestDroppedCacheInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var removed atomic.Int64
		s := newStore(t)
		v := dropCache(t, s, blobOptions{InvalidationTopic: "users"}, time.Hour)
		dropCache(t, s, blobOptions{OnRemove: func(int, *blob, types.CacheEventKind) { removed.Add(1) }}, 0)
		synctest.Wait()
		for range 5 {
			runtime.GC()
		}
		require.Nil(t, v.Value())

		_, err := types.NewTopic[string](s, "users").Publish(t.Context(), "flush")
		require.NoError(t, err)
		time.Sleep(2 * time.Hour)
		require.NoError(t, s.Close())
		synctest.Wait()
		require.EqualValues(t, 1, removed.Load())
	})
}

func TestEventsKeepDroppedCacheOpen(t *testing.T) {
	s := newStore(t)
	c, err := types.NewCache(s, intOptions{InvalidationTopic: "users"})
	require.NoError(t, err)
	require.NoError(t, c.Set(t.Context(), 1, 1, 0))
	events := c.Events(t.Context())
	for range 5 {
		runtime.GC()
	}

	_, err = types.NewTopic[string](s, "users").Publish(t.Context(), "flush")
	require.NoError(t, err)
	for e, err := range events {
		require.NoError(t, err)
		require.Equal(t, types.CacheDeleted, e.Kind)
		break
	}
}

func TestOnRemoveMayCloseCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *types.Cache[int, *blob]
		removed := 0
		c, err := types.NewCache(newStore(t), blobOptions{OnRemove: func(int, *blob, types.CacheEventKind) {
			require.NoError(t, c.Close())
			removed++
		}})
		require.NoError(t, err)
		for key := range 3 {
			require.NoError(t, c.Set(t.Context(), key, nil, 0))
		}
		_, err = c.Delete(t.Context(), 0)
		require.NoError(t, err)
		require.Equal(t, 3, removed)
	})
}

func TestCacheOfClosedStoreIsClosed(t *testing.T) {
	s := newStore(t)
	require.NoError(t, s.Close())
	for range 100 {
		require.ErrorIs(t, cacheOn(t, s, intOptions{}).Set(t.Context(), 0, 0, 0), store.ErrClosed)
	}
	collectUntil(t, "the caches must leave the store's list", func() bool { return len(bridge.Handles(s).Caches.All()) == 0 })
}
