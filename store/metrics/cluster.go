package metrics

import (
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

// cluster summarizes the status of a cluster as one node knows it.
type cluster struct {
	sharding.Status
	self sharding.NodeStatus

	unreachable                  int // nodes
	leaderless, degraded, moving int // shards
	keys                         int64
	ownLag, maxLag               uint64
	featureLevel                 int
	versions                     map[string]bool // of the reachable nodes
}

// clusterOf returns the summary for the node that s belongs to. ok is false if there is none, or if s is closed.
func clusterOf(s *store.Store) (c cluster, ok bool) {
	node := bridge.Node(s)
	if node == nil || !isOpen(s) {
		return c, false
	}
	c.Status = node.Status()
	c.versions = map[string]bool{}
	for _, n := range c.Nodes {
		if n.ID == c.Self {
			c.self = n
		}
		if n.State == "unreachable" {
			c.unreachable++
		} else if n.State != "closed" {
			c.versions[n.Version] = true
		}
	}
	for _, shard := range c.Shards {
		c.add(shard)
	}
	return c, true
}

func (c *cluster) add(shard sharding.ShardStatus) {
	c.keys += shard.Keys
	c.featureLevel = max(c.featureLevel, shard.FeatureLevel)
	if shard.Leader == "" {
		c.leaderless++
	}
	if shard.MovingTo != "" {
		c.moving++
	}
	degraded := false
	for _, m := range shard.Members {
		if m.Voter && !m.CaughtUp {
			degraded = true
		}
		c.maxLag = max(c.maxLag, m.Lag)
		if m.Node == c.Self {
			c.ownLag = max(c.ownLag, m.Lag)
		}
	}
	if degraded {
		c.degraded++
	}
}

var clusterMetrics = []metricDef[cluster]{
	{Metric{"reside.cluster.ready", Gauge, "", "1 if this node is ready."},
		func(c cluster) float64 { return boolValue(c.Ready) }},
	{Metric{"reside.cluster.problems", Gauge, "{problem}", "Conditions that need an operator's attention."},
		func(c cluster) float64 { return float64(len(c.Problems)) }},
	{Metric{"reside.cluster.nodes", Gauge, "{node}", "Nodes of the cluster."},
		func(c cluster) float64 { return float64(len(c.Nodes)) }},
	{Metric{"reside.cluster.unreachable_nodes", Gauge, "{node}", "Nodes that this node cannot reach."},
		func(c cluster) float64 { return float64(c.unreachable) }},
	{Metric{"reside.cluster.shards", Gauge, "{shard}", "Shards of the cluster."},
		func(c cluster) float64 { return float64(len(c.Shards)) }},
	{Metric{"reside.cluster.leaderless_shards", Gauge, "{shard}", "Shards that have no leader."},
		func(c cluster) float64 { return float64(c.leaderless) }},
	{Metric{"reside.cluster.degraded_shards", Gauge, "{shard}", "Shards with a voter that is unreachable or behind."},
		func(c cluster) float64 { return float64(c.degraded) }},
	{Metric{"reside.cluster.moving_shards", Gauge, "{shard}", "Shards of which a copy is moving to another node."},
		func(c cluster) float64 { return float64(c.moving) }},
	{Metric{"reside.cluster.keys", Gauge, "{key}", "Keys in all shards."},
		func(c cluster) float64 { return float64(c.keys) }},
	{Metric{"reside.cluster.max_lag", Gauge, "{entry}", "Committed log entries that the cluster's slowest copy lacks."},
		func(c cluster) float64 { return float64(c.maxLag) }},
	{Metric{"reside.cluster.versions", Gauge, "{version}", "Different versions of Reside among the reachable nodes."},
		func(c cluster) float64 { return float64(len(c.versions)) }},
	{Metric{"reside.cluster.feature_level", Gauge, "{level}", "The highest feature level of any shard."},
		func(c cluster) float64 { return float64(c.featureLevel) }},
	{Metric{"reside.cluster.node.max_feature_level", Gauge, "{level}", "The highest feature level that this node supports."},
		func(c cluster) float64 { return float64(c.self.MaxFeatureLevel) }},
	{Metric{"reside.cluster.node.copies", Gauge, "{shard}", "Shards that this node stores."},
		func(c cluster) float64 { return float64(c.self.Copies) }},
	{Metric{"reside.cluster.node.led_shards", Gauge, "{shard}", "Shards that this node leads."},
		func(c cluster) float64 { return float64(c.self.Leads) }},
	{Metric{"reside.cluster.node.lag", Gauge, "{entry}", "Committed log entries that this node's slowest copy lacks."},
		func(c cluster) float64 { return float64(c.ownLag) }},
	{Metric{"reside.cluster.leader_changes", Counter, "{change}", "Changes of leader that this node has observed."},
		func(c cluster) float64 { return float64(c.LeaderChanges) }},
	{Metric{"reside.cluster.snapshots_sent", Counter, "{snapshot}", "Copies of shards that this node has sent."},
		func(c cluster) float64 { return float64(c.SnapshotsSent) }},
	{Metric{"reside.cluster.snapshots_received", Counter, "{snapshot}", "Copies of shards that this node has received."},
		func(c cluster) float64 { return float64(c.SnapshotsReceived) }},
}
