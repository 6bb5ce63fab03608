package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/types"
)

func TestHandlesFollowConvergingCaches(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ctx := t.Context()
	var peers atomic.Pointer[[]string]
	peers.Store(new([]string))

	var sides []*testcluster.Cluster
	for range 2 {
		c := testcluster.Start(t, 1, func(o *cluster.Options) {
			o.AutoRecover = true
			o.Peers = func(context.Context) ([]string, error) { return *peers.Load(), nil }
		})
		require.NoError(t, types.NewString[string](c.Nodes[0].Store(), "side").Set(ctx, c.Nodes[0].Status().Cluster))
		sides = append(sides, c)
	}

	peers.Store(&[]string{sides[0].Nodes[0].Addr(), sides[1].Nodes[0].Addr()})
	for _, c := range sides {
		c.Await(func(s cluster.Status) bool { return s.Ready && len(s.Shards[0].Members) == 2 })
		got, _, err := types.NewString[string](c.Nodes[0].Store(), "side").Get(ctx)
		require.NoError(t, err)
		require.Equal(t, sides[0].Nodes[0].Status().Cluster, got)
	}
}
