package remote_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// TestCacheInvalidation runs two caches on separate connections to a Redis server, and interrupts those connections.
func TestCacheInvalidation(t *testing.T) {
	ctx, addr := t.Context(), oracle.StartRedis(t)
	server, o := oracle.NodeAt(t, addr), types.CacheOptions[string, int]{InvalidationTopic: "users"}
	sender := must(types.NewCache(open(t, remote.Options{Patience: -1}, addr), o))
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
