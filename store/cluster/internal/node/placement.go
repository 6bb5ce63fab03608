package node

import (
	"slices"

	"github.com/residedb/reside/store/cluster/internal/plan"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// wantedVoters returns the number of voters that a shard needs to be complete.
func (t *Topology) wantedVoters() int {
	return min(t.self.Cluster.Copies, max(t.self.Cluster.Size, t.countNodes((*nodeInfo).eligible)))
}

// complete reports whether every shard has a leader and its full number of voters, all of which are caught up and
// staying. With three or more, any one node can then be lost.
func (t *Topology) complete() bool {
	wanted := t.wantedVoters()
	lacksVoters := func(s shardInfo) bool { return len(s.config.GetVoters()) < wanted }
	return t.intact() && !slices.ContainsFunc(t.shards, lacksVoters)
}

// repaired is like complete, but accepts a shard with fewer voters if no node can be given a vote now, as after the
// cluster was scaled down.
func (t *Topology) repaired() bool {
	if t.starting() || !t.intact() {
		return t.complete()
	}
	possible := min(t.self.Cluster.Copies, t.countNodes((*nodeInfo).eligible))
	if t.self.Durable {
		// A vote on a disk stays with a node that restarts, so a rolling restart would stop a shard that has shrunk.
		possible = t.wantedVoters()
	}
	for shard := range t.shards {
		s := &t.shards[shard]
		voters := len(s.config.GetVoters())
		if voters >= possible {
			continue
		}

		// A newcomer waits for the end of a probation only if the shard will then survive the loss of more nodes.
		gainsTolerance := (possible-1)/2 > (voters-1)/2
		newcomer := !isVoter(s.config, t.self.Copies[shard].Member)
		if !s.leader.Probation || (newcomer && gainsTolerance) {
			return false
		}
	}
	return true
}

// intact reports whether every shard has a leader, and all of its voters are caught up and staying.
func (t *Topology) intact() bool {
	for shard := range t.shards {
		s := &t.shards[shard]
		voters := s.config.GetVoters()
		joint := len(s.config.GetVotersOutgoing()) > 0
		if s.leader == nil || joint || t.count(shard, voters, (*nodeInfo).up) < len(voters) {
			return false
		}

		// The count above has shown that every voter has a report, so c is not nil.
		for _, member := range voters {
			if _, c := t.copyOf(shard, member); !s.leader.ProgressOf(member).CaughtUp || !knowsVoters(c, s.config) {
				return false
			}
		}
	}
	return len(t.shards) > 0
}

// settled reports whether the cluster is complete, no move is in progress, and all nodes reach each other. Balancing
// waits for that, so that all leaders plan from the same facts.
func (t *Topology) settled() bool {
	// complete comes first, because it ensures that every shard has a leader.
	return t.complete() && t.fullMesh() &&
		!slices.ContainsFunc(t.shards, func(s shardInfo) bool {
			return s.leader.Incoming != 0 || len(s.config.GetVoters()) > t.self.Cluster.Copies
		})
}

// fullMesh reports whether the reachable nodes seem to reach each other.
func (t *Topology) fullMesh() bool {
	return !slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool { return n.reachable && len(n.Peers) != len(t.self.Peers) })
}

// selectNodes returns the sorted IDs of the nodes that satisfy ok.
func (t *Topology) selectNodes(ok func(*nodeInfo) bool) (ids []protocol.NodeID) {
	for _, node := range t.nodes {
		if ok(node) {
			ids = append(ids, node.Node)
		}
	}
	return ids
}

func (t *Topology) newPlacement() *plan.Placement {
	placement := &plan.Placement{
		Copies:     t.self.Cluster.Copies,
		Shards:     make([]plan.Shard, len(t.shards)),
		Nodes:      t.selectNodes((*nodeInfo).eligible),
		InMemory:   t.selectNodes(func(n *nodeInfo) bool { return !n.Durable }),
		Young:      t.selectNodes(func(n *nodeInfo) bool { return n.Young }),
		Unreliable: t.selectNodes(func(n *nodeInfo) bool { return n.Unreliable || n.Added }),
	}

	for shard := range t.shards {
		s := &t.shards[shard]
		placed := &placement.Shards[shard]
		placed.Voters = t.staying(shard, s.config.GetVoters())
		placed.Learners = t.staying(shard, s.config.GetLearners())
		placed.Excluded = t.selectNodes(func(n *nodeInfo) bool {
			return n.reachable && (t.memberOn(shard, n.Node) == 0 || n.Copies[shard].Diverged)
		})
		for _, member := range s.config.GetVoters() {
			if t.node(protocol.NodeOf(member)).Durable {
				placed.Disks++
			}
		}

		if s.leader == nil {
			continue
		}
		placed.Leader = protocol.NodeOf(s.leader.Member)
		if !isVoter(s.config, s.leader.Incoming) {
			placed.Incoming = protocol.NodeOf(s.leader.Incoming)
		}
	}
	return placement
}

// staying returns the nodes of those members that need no replacement.
func (t *Topology) staying(shard int, members []uint64) []protocol.NodeID {
	ids := make([]protocol.NodeID, 0, len(members))
	for _, member := range members {
		if !t.lost(shard, member) {
			ids = append(ids, protocol.NodeOf(member))
		}
	}
	return ids
}

func (t *Topology) nextMove() plan.Step {
	if t.now-t.unsettled <= balanceDelay {
		return plan.Step{}
	}
	return t.placement().NextMove()
}

func (t *Topology) nextTransfer() plan.Step {
	if t.now-t.unsettled <= balanceDelay || t.move().To != 0 {
		return plan.Step{}
	}
	return t.placement().NextTransfer()
}
