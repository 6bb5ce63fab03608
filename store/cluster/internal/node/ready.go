package node

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// Ready reports whether the node is up, has finished starting, and is not cut off from a shard that others can use.
func (t *Topology) Ready() bool {
	return t.self.WasReady && t.self.State == protocol.Up && t.now-t.attached <= ElectionTimeout
}

// updateReadiness completes the parts of t and of the node's own report that Ready depends on.
func (n *Node) updateReadiness(t *Topology) {
	// Routed is set first, because cutOff and hasOwnCopies read it.
	for shard, s := range t.shards {
		t.self.Copies[shard].Routed = s.leader != nil && t.node(protocol.NodeOf(s.leader.Member)).connected
	}
	if t.cutOff() < 0 {
		t.attached = t.now
	}

	// The two changes below are independent. The report in t has already been built, so each is made there too.
	if n.bootstrapping.joining && t.repaired() {
		n.bootstrapping.joining = false
		t.self.Joining = false
		n.changed = true
	}
	if !n.wasReady && t.hasOwnCopies() && n.mayBecomeReady(t) {
		n.wasReady = true
		t.self.WasReady = true
		t.self.Empty = false
		n.changed = true
		if !t.self.Durable && !t.self.NonVoter && t.placement().Shards[0].Disks >= n.cfg.Copies {
			n.log(slog.LevelWarn, "this node has no directory, so it cannot take the votes of the others; set Dir or NonVoter")
		}
	}
}

// logUnready periodically logs the problems of a node that has joined, but does not become ready.
func (n *Node) logUnready(t *Topology) {
	if n.wasReady || len(t.shards) == 0 || (t.now-t.joined)%(6*stallTimeout) != stallTimeout {
		return
	}
	if problems := t.problems(); len(problems) > 0 {
		n.log(slog.LevelWarn, "node is not ready yet", "problems", strings.Join(problems, "; "))
	}

	// The node cannot tell crashed peers from a partition, so it must not end that wait by claiming to be ready.
	if t.self.Durable && t.restore == nil && len(t.selectShards(t.majorityLost)) > 0 {
		n.log(slog.LevelWarn, "node cannot become ready without a majority; if the other pods of a StatefulSet keep "+
			"crashing after a rollback, delete them, because Kubernetes waits for this one before it replaces them",
			"command", "kubectl delete pods -l app=NAME")
	}
}

// mayBecomeReady reports false while readiness would let a rolling restart go on although a voter is missing. If no
// peer was ready before this node started, the whole cluster has restarted, and its majority must get requests.
func (n *Node) mayBecomeReady(t *Topology) bool {
	if n.cfg.NonVoter || t.repaired() {
		return true
	}

	rolling := slices.ContainsFunc(n.peers.list, func(p *peer) bool { return p.readyFirst && p.reachable && n.inCluster(p) })
	if rolling || t.starting() {
		return false
	}

	// The caller has checked hasOwnCopies, so every shard has the leader that straggler needs.
	for shard := range t.shards {
		if t.straggler(shard) != nil || t.placement().Repair(shard) != 0 {
			return false
		}
	}
	return true
}

// hasOwnCopies reports whether the node reaches all leaders, and has the copies that it is meant to have.
func (t *Topology) hasOwnCopies() bool {
	for shard, own := range t.self.Copies {
		s := &t.shards[shard]

		// Routed implies that s.leader is not nil.
		if !own.Routed || own.Corruption != "" || (s.leader.Incoming == own.Member && !s.leader.Probation) {
			return false
		}
		needsCopy := t.self.Everywhere || isMember(s.config, own.Member)
		if needsCopy && !s.leader.ProgressOf(own.Member).CaughtUp {
			return false
		}
	}

	balancing := t.joined > 0 && t.complete() && t.now-t.meshed < stallTimeout
	return len(t.shards) > 0 && (!balancing || !t.placement().Underloaded(t.self.Node))
}

// cutOff returns the first shard that this node cannot use although other nodes can, or -1.
//
// Silent voters may be dead, or may serve behind a partition. The node assumes the latter unless it reaches most nodes
// and some shards, so that the loss of one shard does not take the whole service offline.
func (t *Topology) cutOff() int {
	silent := func(n *nodeInfo) bool { return !n.reachable && n.State != protocol.Closed }
	routed := func(c protocol.Copy) bool { return c.Routed }
	for shard, own := range t.self.Copies {
		if own.Routed {
			continue
		}

		voters := t.shards[shard].config.GetVoters()
		missing := 0
		for _, member := range voters {
			if silent(t.node(protocol.NodeOf(member))) {
				missing++
			}
		}

		silentMembers := t.countNodes(func(n *nodeInfo) bool { return silent(n) && t.copiesOn(n.Node) > 0 })
		minority := t.countNodes(isReachable) < silentMembers
		partitioned := 2*missing > len(voters) && (minority || !slices.ContainsFunc(t.self.Copies, routed))
		if t.servedElsewhere(shard) || partitioned {
			return shard
		}
	}
	return -1
}

// servedElsewhere reports whether a peer has just reported that it reaches a leader of the shard.
func (t *Topology) servedElsewhere(shard int) bool {
	return slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool {
		return n.reachable && t.now-n.seen <= 2*reportInterval && t.memberOn(shard, n.Node) != 0 && n.Copies[shard].Routed
	})
}
