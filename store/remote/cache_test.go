package remote_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// TestCacheInvalidation runs two caches on separate connections to a Redis server, and interrupts those connections.
func TestCacheInvalidation(t *testing.T) {
	ctx, addr := t.Context(), oracle.StartRedis(t)
	server, o := oracle.NodeAt(t, addr), types.CacheOptions[string, int]{InvalidationTopic: "users"}
	sender := must(types.NewCache(open(t, remote.Options{RetryTimeout: -1}, addr), o))
	peer := must(types.NewCache(open(t, remote.Options{}, addr), o))
	for _, key := range []string{"a", "b", "c", "d"} {
		value(peer.SetIfAbsent(ctx, key, 1, 0))
	}
	awaitEntries := func(n int64) { until(t, func() bool { return peer.Stats().Entries == n }) }

	canceled, cancel := context.WithCancel(ctx)
	cancel()
	_ = sender.Set(canceled, "a", 2, 0) // fails, but is retried, if the machine stalls for a second
	awaitEntries(3)

	server.Must("ACL SETUSER default -publish")
	for _, key := range []string{"b", "c"} {
		_, err := sender.Delete(ctx, key)
		require.ErrorIs(t, err, types.ErrInvalidation)
	}
	server.Must("ACL SETUSER default +publish")
	awaitEntries(1)

	server.Must("CLIENT KILL TYPE pubsub")
	awaitEntries(0)

	server.Must("ACL SETUSER default -publish")
	require.ErrorIs(t, sender.Clear(ctx), types.ErrInvalidation)
	require.ErrorIs(t, sender.Close(), types.ErrInvalidation)
}

// TestLateInvalidationIsNoContextError checks that a write that has changed the cache cannot pass for one without effect.
func TestLateInvalidationIsNoContextError(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t)
	o := types.CacheOptions[int, int]{InvalidationTopic: "topic"}
	c := must(types.NewCache(open(t, remote.Options{}, addr), o))
	server := oracle.NodeAt(t, addr)
	server.Must("CLIENT PAUSE 600000 WRITE")
	defer server.Must("CLIENT UNPAUSE")

	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	err := c.Set(ctx, 1, 1, 0)
	require.ErrorIs(t, err, types.ErrInvalidation)
	require.NotErrorIs(t, err, ctx.Err())
}

func TestCacheLogsUnpublishedInvalidation(t *testing.T) {
	t.Parallel()
	var log oracle.LogBuffer
	addr := served(t)
	s := open(t, remote.Options{Logger: log.Logger()}, addr)
	c := must(types.NewCache(s, types.CacheOptions[int, int]{Name: "users", InvalidationTopic: "topic"}))
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, _ *store.Tx) error { return c.Set(ctx, 1, 1, 0) }))
	oracle.NodeAt(t, addr).Must("ACL SETUSER default -publish")
	require.ErrorIs(t, c.Set(t.Context(), 1, 1, 0), types.ErrInvalidation)
	until(t, func() bool { return log.Count(`retrying" cache=users error=NOPERM`) > 1 })
	require.ErrorIs(t, c.Close(), types.ErrInvalidation)
	require.NoError(t, s.Close())
	require.Equal(t, 1, log.Count(`closed with unpublished invalidations`), log.String())
}

func TestFollowStartsAtTheCall(t *testing.T) {
	x := types.NewStream[int](open(t, remote.Options{}, served(t)), "replies")
	for i := range 2 {
		entries := x.Follow(t.Context(), types.LastID)
		must(x.Add(t.Context(), i))
		require.Equal(t, i, must(firstOf(entries)).V)
	}
}
