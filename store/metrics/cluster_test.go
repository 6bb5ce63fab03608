package metrics_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics"
	"github.com/residedb/reside/types"
)

// fixedNode is a stub for a cluster node and its client.
type fixedNode struct {
	fixedStats
	sharding.Client
	data *engine.Engine
}

func (n fixedNode) Node() sharding.Node     { return n }
func (n fixedNode) Copy(int) *engine.Engine { return n.data }
func (fixedNode) View() *sharding.View      { return &sharding.View{Shards: make([]sharding.Route, 3)} }

func (fixedNode) Status() sharding.Status {
	return sharding.Status{
		Self: "a", Ready: true, Problems: []string{"x", "y"}, LeaderChanges: 4, SnapshotsSent: 5, SnapshotsReceived: 6,
		Nodes: []sharding.NodeStatus{
			{ID: "a", State: "up", Copies: 3, Leads: 2, Version: "v2", MaxFeatureLevel: 3},
			{ID: "b", State: "unreachable", Version: "v1"},
			{ID: "c", State: "up"},
		},
		Shards: []sharding.ShardStatus{
			{Leader: "a", Keys: 10, FeatureLevel: 2, MovingTo: "b", Members: []sharding.MemberStatus{{Node: "b", Lag: 9}}},
			{Leader: "a", Keys: 20, Members: []sharding.MemberStatus{{Node: "a", Voter: true, CaughtUp: true, Lag: 7}}},
			{Members: []sharding.MemberStatus{{Node: "a", Voter: true}, {Node: "b", Voter: true}}},
		},
	}
}

func TestCluster(t *testing.T) {
	data, single := newStore(t, store.Options{})
	require.NoError(t, types.NewString[int](data, "k").Set(t.Context(), 1))
	require.NotContains(t, read(single), "cluster.ready")
	s := store.New(bridge.WithRemote(store.Options{}, command.Target{Engine: engine.New(engine.Options{}), Remote: fixedNode{data: bridge.Engine(data)}}))
	source := metrics.Store("s", s)
	require.Subset(t, read(source), values{
		"keyspace.keys": 3, "remote.calls": 1, "cluster.ready": 1, "cluster.problems": 2, "cluster.nodes": 3,
		"cluster.unreachable_nodes": 1, "cluster.shards": 3, "cluster.leaderless_shards": 1,
		"cluster.degraded_shards": 1, "cluster.moving_shards": 1, "cluster.keys": 30, "cluster.max_lag": 9,
		"cluster.node.copies": 3, "cluster.node.led_shards": 2, "cluster.node.lag": 7, "cluster.leader_changes": 4,
		"cluster.snapshots_sent": 5, "cluster.snapshots_received": 6,
		"cluster.versions": 2, "cluster.feature_level": 2, "cluster.node.max_feature_level": 3,
	})
	require.NoError(t, s.Close())
	require.Equal(t, values{"up": 0}, read(source))
}
