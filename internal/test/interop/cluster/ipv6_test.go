//go:build linux

package cluster

import (
	"context"
	"io"
	"net"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

func TestIPv6(t *testing.T) {
	testenv.SkipShort(t, "runs a cluster")
	ctx, cancel := context.WithTimeout(t.Context(), testenv.HangTimeout)
	defer cancel()
	var listeners []net.Listener
	var addrs []string
	for range 3 {
		l, err := net.Listen("tcp", "[::1]:0")
		if err != nil {
			t.Skipf("this machine has no IPv6 loopback address: %v", err)
		}
		listeners = append(listeners, l)
		addrs = append(addrs, l.Addr().String())
	}

	nodes := make([]*cluster.Node, len(addrs))
	t.Cleanup(func() {
		for _, node := range nodes {
			if node != nil {
				_ = node.Shutdown(ctx) // ctx is done, so there is no wait for a handover
			}
		}
	})
	require.NoError(t, forEach(len(nodes), func(i int) (err error) {
		nodes[i], err = cluster.Open(ctx, cluster.Options{
			Addr: addrs[i], Listener: listeners[i], Peers: cluster.List(addrs...), Secret: "secret", Shards: 3,
		})
		return err
	}))

	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs[:1]})
	defer func() { _ = client.Close() }()
	outside := remote.New(remote.Options{Addresses: addrs[:1]})
	defer func() { _ = outside.Close() }()

	// This client believes that one node leads all shards, so it depends on the addresses in redirections.
	redirected := redis.NewClusterClient(&redis.ClusterOptions{
		ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
			return []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: addrs[0]}}}}, nil
		},
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if "[::1]"+addr == addrs[0] { // go-redis removes a loopback host from the result of ClusterSlots
				addr = addrs[0]
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
	})
	defer func() { _ = redirected.Close() }()

	for _, key := range shardTags {
		for _, node := range nodes {
			_, err := types.NewCounter(node.Store(), key).Incr(ctx)
			require.NoError(t, err)
		}
	}
	for _, key := range shardTags {
		require.NoError(t, client.Incr(ctx, key).Err())
		require.NoError(t, redirected.Incr(ctx, key).Err())
		n, err := types.NewCounter(outside, key).Incr(ctx)
		require.NoError(t, err)
		require.EqualValues(t, 6, n)
	}
	require.NoError(t, nodes[0].Backup(ctx, io.Discard))
}
