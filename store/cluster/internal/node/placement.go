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
	for shard := range t.shards {
		s := &t.shards[shard]
		voters := s.config.Voters
		if s.leader == nil || len(s.config.VotersOutgoing) > 0 || len(voters) < wanted ||
			t.count(shard, voters, (*nodeInfo).eligible) < len(voters) {
			return false
		}
		for _, member := range voters {
			if _, c := t.copyOf(shard, member); !s.leader.ProgressOf(member).CaughtUp || !knowsVoters(c, &s.config) {
				return false
			}
		}
	}
	return len(t.shards) > 0
}

// settled reports whether the cluster is complete, no move is in progress, and all nodes reach each other. Balancing
// waits for that, so that all leaders plan from the same facts.
func (t *Topology) settled() bool {
	return t.complete() &&
		!slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool { return n.reachable && len(n.Peers) != len(t.self.Peers) }) &&
		!slices.ContainsFunc(t.shards, func(s shardInfo) bool {
			return s.leader.Incoming != 0 || len(s.config.Voters) > t.self.Cluster.Copies
		})
}

func (t *Topology) newPlacement() *plan.Placement {
	p := &plan.Placement{Copies: t.self.Cluster.Copies, Shards: make([]plan.Shard, len(t.shards))}
	for _, node := range t.nodes {
		if node.eligible() {
			p.Nodes = append(p.Nodes, node.Node)
		}
	}
	for shard := range t.shards {
		s, placed := &t.shards[shard], &p.Shards[shard]
		placed.Voters, placed.Learners = t.staying(shard, s.config.Voters), t.staying(shard, s.config.Learners)
		if s.leader == nil {
			continue
		}
		if placed.Leader = protocol.NodeOf(s.leader.Member); !isVoter(&s.config, s.leader.Incoming) {
			placed.Incoming = protocol.NodeOf(s.leader.Incoming)
		}
	}
	return p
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

// Ready reports whether the node is up, and the cluster has been complete at some time since the node started.
func (t *Topology) Ready() bool { return t.wasReady && t.self.State == protocol.Up }

// State returns the state that the node has announced.
func (t *Topology) State() protocol.State { return t.self.State }

// Copies returns the number of shards of which the node is a member or still has data.
func (t *Topology) Copies() (count int) {
	for shard, c := range t.self.Copies {
		if c.Applied > 0 || isMember(&t.shards[shard].config, c.Member) {
			count++
		}
	}
	return count
}

// Others returns the number of other nodes that can take copies.
func (t *Topology) Others() int {
	return t.countNodes(func(n *nodeInfo) bool { return n.eligible() && n.Report != t.self })
}

// mustShrink reports whether a shard would lose its majority to voters that have announced their departure.
func (t *Topology) mustShrink(shard int) bool {
	voters := t.shards[shard].config.Voters
	staying := t.count(shard, voters, (*nodeInfo).eligible)
	departing := t.count(shard, voters, func(n *nodeInfo) bool {
		return n.reachable && n.State == protocol.Leaving || n.State == protocol.Closed && !n.Durable
	})
	return staying > 0 && departing >= staying && staying+departing == len(voters)
}

// HandingOver reports whether a node that is closing or leaving still has a role that another node can take.
func (t *Topology) HandingOver() bool {
	for shard := range t.shards {
		s, own := &t.shards[shard], t.self.Copies[shard].Member
		successors := t.count(shard, s.config.Voters, (*nodeInfo).eligible)
		switch {
		case !isMember(&s.config, own) || !t.hasMajority(shard, (*nodeInfo).healthy) || t.Others() == 0:
		case successors > 0 && (s.leader == nil || s.leader.Member == own), len(s.config.VotersOutgoing) > 0:
			return true
		case t.self.State == protocol.Leaving &&
			(t.Others() > successors || successors >= t.self.Cluster.Copies || !isVoter(&s.config, own) || t.mustShrink(shard)):
			return true
		}
	}
	return false
}
