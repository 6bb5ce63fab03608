package types_test

import (
	"context"
	"maps"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestCacheInvalidatesPeers(t *testing.T) {
	type call = func(context.Context, *store.Store, *intCache)
	both, other, none := map[int]int{1: 0, 2: 0}, map[int]int{2: 0}, map[int]int{}
	for name, tc := range map[string]struct {
		call call
		left map[int]int
	}{
		"Set":         {func(ctx context.Context, _ *store.Store, c *intCache) { _ = c.Set(ctx, 1, 1, 0) }, other},
		"Delete":      {func(ctx context.Context, _ *store.Store, c *intCache) { _, _ = c.Delete(ctx, 1) }, other},
		"Compute":     {func(ctx context.Context, _ *store.Store, c *intCache) { _, _, _ = c.Compute(ctx, 1, 0, increment) }, other},
		"Refresh":     {func(ctx context.Context, _ *store.Store, c *intCache) { _, _, _ = c.Refresh(ctx, 1) }, other},
		"Clear":       {func(ctx context.Context, _ *store.Store, c *intCache) { _ = c.Clear(ctx) }, none},
		"DeleteFunc":  {func(ctx context.Context, _ *store.Store, c *intCache) { _, _ = c.DeleteFunc(ctx, matchNone) }, none},
		"Get":         {func(ctx context.Context, _ *store.Store, c *intCache) { _, _, _ = c.Get(ctx, 1) }, both},
		"SetIfAbsent": {func(ctx context.Context, _ *store.Store, c *intCache) { _, _, _ = c.SetIfAbsent(ctx, 1, 1, 0) }, both},
		"canceled": {func(_ context.Context, _ *store.Store, c *intCache) {
			_, err := c.Delete(canceledContext(), 1)
			require.NoError(t, err)
		}, other},
		"in a transaction": {func(ctx context.Context, s *store.Store, c *intCache) {
			require.NoError(t, s.Update(ctx, func(ctx context.Context, _ *store.Tx) error { return c.Set(ctx, 1, 1, 0) }))
		}, other},
		"foreign message": {func(ctx context.Context, s *store.Store, _ *intCache) {
			_, _ = types.NewTopic[string](s, "users").Publish(ctx, "flush")
		}, none},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, o := newStore(t), intOptions{InvalidationTopic: "users", LoadWithTTL: loadKeyAsTTL}
			sender, peer := cacheOn(t, s, o), cacheOn(t, s, o)
			for k := range both {
				_, _, _ = peer.SetIfAbsent(t.Context(), k, 0, 0)
			}
			tc.call(t.Context(), s, sender)
			own := maps.Collect(sender.All())
			synctest.Wait()
			require.Equal(t, tc.left, maps.Collect(peer.All()), name)
			require.Equal(t, own, maps.Collect(sender.All()), "%s: a cache must ignore its own invalidation messages", name)
		})
	}
}

func TestCacheClearsItselfAfterOverflow(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, s, resume := t.Context(), newStore(t), make(chan struct{})
		sender := cacheOn(t, s, intOptions{InvalidationTopic: "users"})
		peer := cacheOn(t, s, intOptions{InvalidationTopic: "users", OnRemove: func(int, int, types.CacheEventKind) { <-resume }})
		for k := range 2 {
			_, _, _ = peer.SetIfAbsent(ctx, k, k, 0)
		}
		for range 1<<16 + 2 {
			_, _ = sender.Delete(ctx, 0)
		}
		close(resume)
		synctest.Wait()
		require.Zero(t, peer.Stats().Entries)

		require.NoError(t, peer.Close())
		synctest.Wait()
		n, err := types.NewTopic[string](s, "users").Subscribers(ctx)
		require.NoError(t, err)
		require.EqualValues(t, 1, n, "Close must unsubscribe the cache")
	})
}

// requireInvalidated checks the number of entries that a peer with the keys a and b has after a is deleted.
func requireInvalidated[K comparable, V any](t *testing.T, a, b K, left int) {
	synctest.Test(t, func(t *testing.T) {
		s, o := newStore(t), types.CacheOptions[K, V]{InvalidationTopic: "t"}
		sender, peer := cacheOn(t, s, o), cacheOn(t, s, o)
		_, _, _ = peer.SetIfAbsent(t.Context(), a, *new(V), 0)
		_, _, _ = peer.SetIfAbsent(t.Context(), b, *new(V), 0)
		_, err := sender.Delete(t.Context(), a)
		require.NoError(t, err)
		synctest.Wait()
		entries := maps.Collect(peer.All())
		require.Len(t, entries, left)
		require.NotContains(t, entries, a)
	})
}

func TestCacheInvalidationKeys(t *testing.T) {
	requireInvalidated[string, int](t, "", "a", 1)

	a := compositeKey{"a", "bc", [2]int8{-1, 2}, netip.MustParseAddr("::1"), 0.1, true, time.Time{}, fragilePart{}}
	b := a
	b.tenant, b.name = "ab", "c"
	requireInvalidated[compositeKey, *employee](t, a, b, 1)
	a.since = time.Now() // the monotonic reading cannot be sent
	requireInvalidated[compositeKey, *employee](t, a, b, 0)

	_, err := types.NewCache(newStore(t), localOptions{InvalidationTopic: "t"})
	require.ErrorIs(t, err, store.ErrOptions)
	require.ErrorContains(t, err, "*int has no encoding")
}
