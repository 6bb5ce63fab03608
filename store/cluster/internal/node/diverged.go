package node

import (
	"log/slog"

	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// This file ends the quarantine of diverged copies at an operator's request.

// DivergedShards returns the shards of which this node has a diverged copy.
func (t *Topology) DivergedShards() []int {
	return t.selectShards(func(shard int) bool { return t.self.Copies[shard].Diverged })
}

// A Divergence describes a diverged copy of a shard that works without it.
type Divergence struct {
	Shard         int
	Leader        protocol.NodeID
	member, epoch uint64
}

// working reports whether a shard has a leader and a reachable majority.
func (t *Topology) working(shard int) bool {
	return t.shards[shard].leader != nil && t.hasMajority(shard, isReachable)
}

// Divergences returns the reachable diverged copies of the working shards.
func (t *Topology) Divergences() (list []Divergence) {
	for shard, s := range t.shards {
		for _, node := range t.nodes {
			member := t.memberOn(shard, node.Node)
			if node.reachable && member != 0 && node.Copies[shard].Diverged && t.working(shard) {
				list = append(list, Divergence{shard, protocol.NodeOf(s.leader.Member), member, s.epoch})
			}
		}
	}
	return list
}

// Discarded reports whether a diverged copy has been deleted.
func (t *Topology) Discarded(d Divergence) bool {
	copies := t.node(protocol.NodeOf(d.member)).Copies
	return len(copies) > 0 && copies[d.Shard].Member > d.member && !copies[d.Shard].Busy
}

// Discard asks the nodes of diverged copies to delete them. The requests may be lost, and are safe to repeat. The
// caller must not change list afterwards.
func (n *Node) Discard(list []Divergence) {
	n.post(func() {
		for _, d := range list {
			if id := protocol.NodeOf(d.member); id != n.id {
				m := protocol.Message{Kind: protocol.KindDiscard, Shard: d.Shard, Epoch: d.epoch, Member: d.member}
				n.send(n.peer(id), transport.Control, &m)
			} else if d.Shard < len(n.groups) {
				n.groups[d.Shard].discardDiverged(d.member)
			}
		}
	})
}

// discardDiverged deletes the diverged copy of the given member, if this node, too, finds the shard working.
func (g *group) discardDiverged(member uint64) {
	n := g.node
	if g.member != member || g.corruption != diverged || g.recovering || !n.Topology().working(g.shard) {
		return
	}
	n.log(slog.LevelWarn, "discarding a quarantined copy for a recovery", "shard", g.shard)
	g.discard(g.epoch)

	// This makes the new member busy until a restart can no longer bring the quarantine back.
	n.groups[g.shard].storeCommit()
}
