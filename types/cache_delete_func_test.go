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

func matchAll(int, int) bool  { return true }
func matchNone(int, int) bool { return false }

func requireDeleteFunc(t *testing.T, c *intCache, want int, del func(k, v int) bool) {
	t.Helper()
	deleted, err := c.DeleteFunc(canceledContext(), del)
	require.NoError(t, err)
	require.Equal(t, want, deleted)
}

func TestCacheDeleteFuncRemovesStaleAndNegativeEntries(t *testing.T) {
	withSource(t, time.Hour, func(t *testing.T, c *intCache, src *slowSource) {
		requireLookup(t, c, 1, "miss")
		time.Sleep(time.Minute)
		requireDeleteFunc(t, c, 1, matchAll)
		src.empty.Store(true)
		requireLookup(t, c, 0, "miss")
		requireDeleteFunc(t, c, 0, func(int, int) bool { panic("a negative entry has no value") })
		requireLookup(t, c, 0, "miss")
	})
}

func TestCacheDeleteFuncDuringRefreshLeavesNeitherValue(t *testing.T) {
	withSource(t, 0, func(t *testing.T, c *intCache, _ *slowSource) {
		requireLookup(t, c, 1, "miss")
		go func() { _, _, _ = c.Refresh(t.Context(), 0) }()
		synctest.Wait()
		requireDeleteFunc(t, c, 0, matchNone)
		requireLookup(t, c, 1, "fresh")
		time.Sleep(2 * time.Second)
		requireLookup(t, c, 3, "miss")
	})
}

func TestCacheDeleteFuncTestsReplacements(t *testing.T) {
	ctx := t.Context()
	for name, tc := range map[string]struct {
		write   func(c *intCache)
		deleted int
	}{
		"other value": {func(c *intCache) { _ = c.Set(ctx, 0, 2, 0) }, 0},
		"same value":  {func(c *intCache) { _ = c.Set(ctx, 0, 1, 0) }, 1},
		"new TTL":     {func(c *intCache) { _, _ = c.Expire(ctx, 0, time.Hour) }, 1},
	} {
		c := cacheOn(t, newStore(t), intOptions{})
		require.NoError(t, c.Set(ctx, 0, 1, 0))
		requireDeleteFunc(t, c, tc.deleted, func(_, v int) bool {
			tc.write(c)
			return v == 1
		})
		require.Equal(t, 1-tc.deleted, cachedKeys(c), name)
	}
}

func TestCacheDeleteFuncSupersedesOnlyMatchingComputes(t *testing.T) {
	for want, del := range []func(int, int) bool{matchAll, matchNone} {
		c := cacheOn(t, newStore(t), intOptions{})
		require.NoError(t, c.Set(t.Context(), 1, 7, 0))
		_, _, err := c.Compute(t.Context(), 1, 0, func(int, bool) (int, types.ComputeOp) {
			requireDeleteFunc(t, c, 1-want, del)
			return 1, types.ComputeSet
		})
		require.NoError(t, err)
		require.Equal(t, want, peeked(t, c))
	}
}

func TestCacheDeleteFuncSurvivesPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		c := cacheOn(t, s, intOptions{InvalidationTopic: "users"})
		peer := cacheOn(t, s, intOptions{InvalidationTopic: "users"})
		_, _, _ = c.SetIfAbsent(t.Context(), 1, 1, 0)
		_, _, _ = peer.SetIfAbsent(t.Context(), 1, 1, 0)
		require.Panics(t, func() { _, _ = c.DeleteFunc(t.Context(), func(int, int) bool { panic(errNo) }) })
		synctest.Wait()
		require.Zero(t, cachedKeys(peer))
		require.Equal(t, map[int]int{1: 1}, maps.Collect(c.All()))
		requireDeleteFunc(t, c, 1, matchAll)

		_, err := c.DeleteFunc(t.Context(), nil)
		require.ErrorIs(t, err, store.ErrOptions)
		require.NoError(t, c.Close())
		_, err = c.DeleteFunc(t.Context(), matchAll)
		require.ErrorIs(t, err, store.ErrClosed)
	})
}
