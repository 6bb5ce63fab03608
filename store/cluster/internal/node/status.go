package node

import (
	"cmp"
	"fmt"
	"math"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// Status implements [sharding.Node].
func (n *Node) Status() sharding.Status {
	t := n.Topology()
	s := sharding.Status{
		Self:              n.id.String(),
		Ready:             t.Ready(),
		Problems:          t.problems(),
		Stopped:           t.stopped,
		LeaderChanges:     t.counters.leaderChanges,
		SnapshotsSent:     t.counters.snapshotsSent,
		SnapshotsReceived: t.counters.snapshotsReceived,
	}
	if t.self.Phase == protocol.Active {
		s.Cluster = fmt.Sprintf("%016x", t.ClusterID())
	}

	for _, node := range t.nodes {
		if node.reachable || node.Node == n.id || t.copiesOn(node.Node) > 0 {
			s.Nodes = append(s.Nodes, t.nodeStatus(node))
		}
	}
	for shard := range t.shards {
		s.Shards = append(s.Shards, t.shardStatus(shard))
	}
	return s
}

// ClusterID returns the ID of the node's cluster.
func (t *Topology) ClusterID() uint64 { return t.self.Cluster.ID }

func (n *nodeInfo) state() string {
	if !n.reachable && n.State != protocol.Closed {
		return "unreachable"
	}
	return n.State.String()
}

func (t *Topology) nodeStatus(node *nodeInfo) sharding.NodeStatus {
	s := sharding.NodeStatus{
		ID:      node.Node.String(),
		Addr:    node.Addr,
		State:   node.state(),
		Durable: node.Durable,
		Copies:  t.copiesOn(node.Node),

		Version:         node.Version,
		MaxFeatureLevel: int(min(node.Effects, math.MaxInt32)),
	}
	for shard := range t.shards[:min(len(t.shards), len(node.Copies))] {
		c := &node.Copies[shard]
		s.Keys += c.Keys
		s.Memory += c.Memory
		if t.shards[shard].leader == c {
			s.Leads++
		}
	}
	return s
}

func (t *Topology) shardStatus(shard int) sharding.ShardStatus {
	info := &t.shards[shard]
	slots := sharding.Slots(shard, len(t.shards))
	status := sharding.ShardStatus{FirstSlot: slots.First, LastSlot: slots.Last}
	leader := cmp.Or(info.leader, new(protocol.Copy))

	for member := range members(info.config) {
		node, c := t.copyOf(shard, member)
		bestWithoutLeader := info.leader == nil && c != nil && c.Applied == info.applied
		if c == leader || bestWithoutLeader {
			status.Term = c.Term
			status.Keys = c.Keys
		}

		// Nodes without a copy know the level only from the members.
		if c != nil && c.Level > 0 {
			status.FeatureLevel = int(t.level(shard))
		}
		p := leader.ProgressOf(member)
		status.Members = append(status.Members, sharding.MemberStatus{
			Node: node.Node.String(), Voter: isVoter(info.config, member), CaughtUp: p.CaughtUp, Lag: p.Lag,
		})
	}

	if info.leader != nil {
		status.Leader = protocol.NodeOf(leader.Member).String()
	}
	if leader.Incoming != 0 {
		status.MovingTo = protocol.NodeOf(leader.Incoming).String()
	}
	return status
}
