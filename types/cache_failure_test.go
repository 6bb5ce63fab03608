package types_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// loggedBy returns the text that a store logs while f runs.
func loggedBy(t *testing.T, f func(*testing.T, *store.Store)) string {
	var log oracle.LogBuffer
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{Logger: log.Logger()})
		f(t, s)
		synctest.Wait()
		require.NoError(t, s.Close())
	})
	return log.String()
}

func TestCacheLogsUnseenLoadFailures(t *testing.T) {
	log := loggedBy(t, func(t *testing.T, s *store.Store) {
		load := func(_ context.Context, key int) (int, bool, error) {
			if time.Sleep(time.Second); key == -3 {
				return 1000, true, nil
			}
			return 0, false, io.ErrClosedPipe
		}
		c := cacheOn(t, s, intOptions{Name: "users", Load: load, Stale: time.Hour, Weigh: weighValue, MaxWeight: 500})
		_, _, err := c.Get(t.Context(), -1) // not logged, because the caller has the error
		require.Error(t, err)
		brief, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, _, _ = c.Get(brief, -2)
		_, _, _ = c.Get(t.Context(), -3)
		for key := range 100 {
			require.NoError(t, c.Set(t.Context(), key, 1, time.Millisecond))
			time.Sleep(time.Millisecond)
			_, _, _ = c.Get(t.Context(), key)
		}
		time.Sleep(10 * time.Second)
	})
	require.Equal(t, 11, strings.Count(log, `background refresh failed" cache=users keys=1 error="io: read/write`), log)
	require.Equal(t, 1, strings.Count(log, `after its caller had returned" cache=users`))
	require.Contains(t, log, `exceeds MaxWeight" cache=users weight=1000`)
}

// A fragilePart of a key panics when 1 is decoded for the second time, which is by the receiver of the invalidation.
type fragilePart struct{ n byte }

var fragileDecodings int

func (k fragilePart) MarshalBinary() ([]byte, error) { return []byte{k.n}, nil }

func (k *fragilePart) UnmarshalBinary(b []byte) error {
	if k.n = b[0]; k.n == 1 {
		if fragileDecodings++; fragileDecodings%2 == 0 {
			panic("secret")
		}
	}
	return nil
}

func TestCacheInvalidationSurvivesPanic(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	log := loggedBy(t, func(t *testing.T, s *store.Store) {
		o := compositeOptions{Name: "users", InvalidationTopic: "users"}
		sender, peer := cacheOn(t, s, o), cacheOn(t, s, o)
		for _, key := range []compositeKey{{fragile: fragilePart{1}}, {fragile: fragilePart{2}}} {
			_, _, _ = peer.SetIfAbsent(t.Context(), key, nil, 0)
			require.NoError(t, sender.Set(t.Context(), key, &employee{}, 0))
			synctest.Wait()
			require.Zero(t, peer.Stats().Entries)
		}
	})
	require.Contains(t, log, `task="cache invalidation (users)"`)
}

func TestCacheLogsDroppedInvalidations(t *testing.T) {
	log := loggedBy(t, func(t *testing.T, s *store.Store) {
		resume := make(chan struct{})
		wait := func(int, int, types.CacheEventKind) { <-resume }
		c := cacheOn(t, s, intOptions{Name: "users", InvalidationTopic: "users", OnRemove: wait})
		_, _, _ = c.SetIfAbsent(t.Context(), 1, 1, 0)
		for range 40 {
			_, err := types.NewTopic[string](s, "users").Publish(t.Context(), strings.Repeat("x", 1<<20))
			require.NoError(t, err)
			synctest.Wait()
		}
		close(resume)
	})
	require.Contains(t, log, `invalidations may have been missed" cache=users dropped=`)
}

func TestCacheRemovesExpiredEntriesBeforeEvicting(t *testing.T) {
	testenv.Sequential(t)
	const n = 20_000 // several shards, spans and policies
	for _, o := range []intOptions{{MaxEntries: n}, {MaxWeight: n, Weigh: weighValue}} {
		withCache(t, o, func(t *testing.T, c *intCache) {
			ctx := t.Context()
			require.NoError(t, c.Set(ctx, -1, 1, time.Millisecond))
			time.Sleep(2 * time.Millisecond) // the next sweep is a second away
			for i := range n {
				require.NoError(t, c.Set(ctx, i, 1, time.Duration(1+i%200)*time.Millisecond))
				_, _, _ = c.Get(ctx, i)
			}
			for i := range n / 2 {
				if i%(n/200) == 0 {
					time.Sleep(time.Millisecond)
				}
				require.NoError(t, c.Set(ctx, n+i, 1, time.Hour))
			}
			time.Sleep(100 * time.Millisecond)
			require.NoError(t, c.Resize(n/2, 0))
			require.Zero(t, c.Stats().Evictions)
			require.Equal(t, n/2, cachedKeys(c))
		})
	}
}

func TestCacheSpreadsRetriesOfRefreshes(t *testing.T) {
	const n = 400
	var loads atomic.Int64
	fail := func(context.Context, int) (int, bool, error) {
		loads.Add(1)
		return 0, false, io.ErrClosedPipe
	}
	o := intOptions{Load: fail, Stale: time.Hour, RefreshBackoff: time.Minute, Jitter: 0.5}
	withCache(t, o, func(t *testing.T, c *intCache) {
		loadsAfter := func(d time.Duration) int {
			time.Sleep(d)
			for key := range n {
				_, _, _ = c.Get(t.Context(), key)
			}
			synctest.Wait()
			return int(loads.Swap(0))
		}
		for key := range n {
			require.NoError(t, c.Set(t.Context(), key, 1, time.Second))
		}
		require.Equal(t, n, loadsAfter(time.Second))
		require.Zero(t, loadsAfter(30*time.Second))
		require.InDelta(t, n/2, loadsAfter(15*time.Second), n/4)
	})
}
