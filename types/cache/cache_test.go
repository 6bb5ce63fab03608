package cache

import (
	"context"
	"encoding/json"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/internal/test/testenv"
)

// The tests of package types cover the behavior that does not depend on whether a cache has a store.

func newCache[K comparable, V any](t testing.TB, o Options[K, V]) *Cache[K, V] {
	t.Helper()
	c, err := New(o)
	require.NoError(t, err)
	return c
}

func loadKeyItself(_ context.Context, key int) (int, bool, error) { return key, true, nil }

func TestNewRefusesInvalidationTopic(t *testing.T) {
	_, err := New(Options[int, int]{InvalidationTopic: "users"})
	require.ErrorIs(t, err, ErrOptions)
	require.ErrorContains(t, err, "types.NewCache")
}

func TestUnclosedCacheLeavesNothingBehind(t *testing.T) {
	c := newCache(t, Options[int, int]{TTL: time.Hour, Load: loadKeyItself})
	_, _, err := c.Get(t.Context(), 1)
	require.NoError(t, err)
	goleak.VerifyNone(t)

	ref := weak.Make(c)
	require.Eventually(t, func() bool {
		runtime.GC()
		return ref.Value() == nil
	}, testenv.HangTimeout, time.Millisecond)
}

func TestCacheFollowsItsBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache(t, Options[int, int]{TTL: time.Hour})
		require.NoError(t, c.Set(t.Context(), 1, 1, 0))
		time.Sleep(time.Hour)
		synctest.Wait()
		require.EqualValues(t, 1, c.Stats().Expirations)
	})
}

// TestCacheOutlivesBubbles uses a cache as a program's tests would use a global one. Stopping a timer outside its bubble
// is a fatal error.
func TestCacheOutlivesBubbles(t *testing.T) {
	c := newCache(t, Options[int, int]{Load: func(_ context.Context, key int) (int, bool, error) {
		time.Sleep(time.Duration(key) * time.Minute)
		return 0, false, nil
	}})
	for _, ttl := range []time.Duration{time.Hour, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			require.NoError(t, c.Set(t.Context(), 1, 1, ttl))
			_, _, err := c.Get(t.Context(), 2)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			time.Sleep(time.Minute) // until the loader has returned
			_, _, err = c.Get(t.Context(), 0)
			require.NoError(t, err)
		})
	}
	require.NoError(t, c.Close())
}

// TestLoadsShareOneTimer runs on the system clock, because a load in a bubble has a timer of its own.
func TestLoadsShareOneTimer(t *testing.T) {
	const loads = 3
	release := make(chan struct{})
	defer close(release)
	causes := make(chan error, loads)
	c := newCache(t, Options[int, int]{
		LoadTimeout: 10 * time.Millisecond,
		Load: func(ctx context.Context, _ int) (int, bool, error) {
			derived, cancel := context.WithCancel(ctx)
			defer cancel()
			<-derived.Done()
			causes <- context.Cause(derived)
			<-release
			return 0, true, nil
		},
	})

	// The second load begins while the timer is set for the first, and the third after it has fired.
	first, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
	defer cancel()
	_, _, _ = c.Refresh(first, 0)
	for key := 1; key < loads; key++ {
		_, _, err := c.Get(t.Context(), key)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	}
	for range loads {
		require.ErrorIs(t, <-causes, context.DeadlineExceeded)
	}
}

func TestLoaderContextEndsWithItsLoad(t *testing.T) {
	type valueKey struct{}
	var loaders []context.Context
	c := newCache(t, Options[int, int]{Load: func(ctx context.Context, key int) (int, bool, error) {
		loaders = append(loaders, ctx)
		if key == 0 {
			return 0, true, ctx.Err()
		}
		return 0, true, nil
	}})
	for key := range 2 {
		_, _, err := c.Get(context.WithValue(t.Context(), valueKey{}, key), key)
		require.NoError(t, err)
		require.ErrorIs(t, loaders[key].Err(), context.Canceled)
		require.Equal(t, key, loaders[key].Value(valueKey{}))
	}
}

func TestStringIsJSONOfStats(t *testing.T) {
	s := Stats{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	want, err := json.Marshal(s)
	require.NoError(t, err)
	require.JSONEq(t, string(want), s.json())
}

// TestHashesDependOnEveryByte also checks that similar keys spread over the shards, tags and groups.
func TestHashesDependOnEveryByte(t *testing.T) {
	c := newCache(t, Options[string, string]{})
	seen := map[uint64]bool{}
	shards, tags, groups := map[int]bool{}, map[uint64]bool{}, map[uint64]bool{}
	for n := range 2 * maxShortString {
		for changed := range n + 1 {
			key := []byte(strings.Repeat("\x00", n+1))
			key[changed] = 1
			hash := hashKey(&c.core.hasher, string(key[:n]))
			require.False(t, seen[hash], "byte %d of %d", changed, n)
			seen[hash] = true
			shards[c.core.shardIndex(hash)] = true
			tags[tagOf(hash)] = true
			groups[hash&255] = true
		}
	}
	require.Equal(t, []int{maxShards, 128, 256}, []int{len(shards), len(tags), len(groups)})
}

func TestEstimateBytesLimitsTheHeap(t *testing.T) {
	const limit = 4 << 20
	liveHeap := func() float64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	for _, size := range []int{0, 100, 3000} {
		before := liveHeap()
		c := newCache(t, Options[string, string]{MaxWeight: limit, Weigh: EstimateBytes[string, string], TTL: time.Hour})
		for i := range 2 * limit / (100 + size) {
			_ = c.Set(t.Context(), "customer:profile:"+strconv.Itoa(i), strings.Repeat("v", size), 0)
		}
		require.InEpsilon(t, limit, liveHeap()-before, 0.25, "values of %d bytes", size)
		require.NoError(t, c.Close())
	}
}

func TestCloseFromOutsideBubbleOfLoad(t *testing.T) {
	// These channels are created outside the bubble, so both sides can use them.
	loading, closed := make(chan struct{}), make(chan struct{})
	c := newCache(t, Options[int, int]{Load: func(context.Context, int) (int, bool, error) {
		close(loading)
		<-closed
		return 1, true, nil
	}})
	go func() {
		<-loading
		_ = c.Close()
		close(closed)
	}()
	synctest.Test(t, func(t *testing.T) { _, _, _ = c.Get(t.Context(), 0) })
	require.Zero(t, c.Stats().Entries)
}
