package node

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A node other than the initial ones is young until it has run for the time of its probation. All young nodes may
// belong to one bad release and crash together, so a shard lets its majority depend on them only to replace a voter.

// risksMajority reports whether a vote for the incoming member would let young nodes stop a shard that can do without
// them now.
func (l *leadership) risksMajority(t *Topology) bool {
	id := protocol.NodeOf(l.incoming)
	voters := len(l.config.GetVoters())
	switch {
	case voters >= l.node.cfg.Copies:
		return t.placement().Risky(l.shard, id)
	case !t.node(id).Young:
		return false
	case voters%2 == 0:
		return false // one more voter needs no larger majority
	case l.epoch != 0 && l.node.peer(id).since < t.shards[l.shard].began:
		return false // the node was waiting for the recovery, and takes the place of a lost voter
	}

	proven := t.count(l.shard, l.config.GetVoters(), func(n *nodeInfo) bool { return n.up() && !n.Young })
	return 2*proven <= voters+1
}

// checkProbation holds back the vote of the incoming member if it is risky, and is not for a handover or a repair.
func (l *leadership) checkProbation(t *Topology) {
	lost := func(member uint64) bool { return t.lost(l.shard, member) }
	hold := l.incoming != 0 && !slices.ContainsFunc(l.config.GetVoters(), lost) && l.risksMajority(t)
	if hold && len(l.config.GetVoters()) >= l.node.cfg.Copies {
		// The voter that the member was to replace has returned.
		l.incoming = 0
		l.node.changed = true
	}

	waiting := hold && l.caughtUp(l.incoming)
	if waiting && !l.probation {
		l.node.log(slog.LevelInfo, "node gets its vote after its probation of 30 election timeouts",
			"shard", l.shard, "node", protocol.NodeOf(l.incoming).String())
	}
	if waiting != l.probation {
		l.probation = waiting
		l.node.changed = true
	}
}

// dependsOnYoung reports whether a shard would lose its majority for good if its young voters crashed.
func (t *Topology) dependsOnYoung(shard int) bool {
	voters := t.shards[shard].config.GetVoters()
	young := t.count(shard, voters, func(n *nodeInfo) bool { return n.reachable && n.Young && !n.Durable })
	return young > 0 && 2*young >= len(voters)
}

// logYoungMajority logs a warning when shards begin to depend on young nodes. Every node does so, because the log of
// the leader that has handed over is often deleted with its pod.
func (n *Node) logYoungMajority(t *Topology) {
	shards := t.selectShards(t.dependsOnYoung)
	if len(shards) > 0 && !n.youngMajority {
		n.log(slog.LevelWarn, "data in memory depends on nodes that have just started, and is lost if they crash; "+
			"let new nodes run for 30 election timeouts before old ones stop (on Kubernetes, set minReadySeconds)",
			"shards", fmt.Sprint(shards))
	}
	n.youngMajority = len(shards) > 0
}
