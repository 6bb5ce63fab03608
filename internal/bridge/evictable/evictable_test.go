package evictable

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/store"
)

// servers answers INFO with the policy of the request's key.
type servers struct {
	command.Remote
	cluster  int
	policies map[string]string
	requests int
}

func (s *servers) Do(_ context.Context, q *command.Request) (reply.Value, error) {
	s.requests++
	const format = "maxmemory:1\r\nmaxmemory_policy:%s\r\ncluster_enabled:%d\r\n"
	return reply.Value{Text: fmt.Appendf(nil, format, s.policies[string(q.Keys[0].B)], s.cluster)}, nil
}

func checker(t *testing.T, remote *servers) func(key string) error {
	client := store.New(store.Options{})
	t.Cleanup(func() { _ = client.Close() })
	target := &command.Target{Engine: bridge.Engine(client), Handles: bridge.Handles(client), Remote: remote}
	return func(key string) error { return Check(t.Context(), target, key) }
}

func TestCheckFollowsThePolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &servers{policies: map[string]string{}}
		check := checker(t, server)
		require.NoError(t, check("a"))
		require.NoError(t, check("b"))
		require.Equal(t, 1, server.requests)

		server.policies["a"] = "allkeys-lru"
		time.Sleep(maxAge)
		require.ErrorIs(t, check("a"), store.ErrOptions)
		server.policies["a"] = "volatile-lru"
		require.NoError(t, check("a"))
	})
}

func TestCheckAsksEachSlotOfACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := &servers{cluster: 1, policies: map[string]string{"b": "allkeys-lfu"}}
		check := checker(t, nodes)
		require.NoError(t, check("a"))
		require.NoError(t, check("{a}2"))
		require.Equal(t, 1, nodes.requests)
		require.ErrorIs(t, check("b"), store.ErrOptions)
	})
}
