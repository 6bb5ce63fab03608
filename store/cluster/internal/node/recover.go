package node

import (
	"cmp"
	"log/slog"
	"slices"

	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// A shard that has lost its majority is recovered by bootstrapping a new Raft group, in a higher epoch, whose only
// voter has the most advanced surviving copy. The other nodes yield to that epoch (see epoch.go), and the new leader
// adds voters as usual.

// A Loss describes a shard that has lost its majority.
type Loss struct {
	Shard    int
	Survivor protocol.NodeID // the reachable node with the most advanced copy
	Empty    bool            // no reachable node has a copy
	epoch    uint64
}

func (t *Topology) majorityLost(shard int) bool {
	// A recovery beside a working group splits the shard, so any sign of such a group counts against a loss.
	return !t.starting() && t.shards[shard].leader == nil && !t.canElect(shard) &&
		!t.servedElsewhere(shard) && !t.superseded(shard)
}

// canElect reports whether a majority of a shard's voters is reachable, and one of them has data. Voters lack data only
// during the start from a backup.
func (t *Topology) canElect(shard int) bool {
	hasLog := func(n *nodeInfo) bool { return n.reachable && n.Copies[shard].LastIndex > 0 }
	return t.hasMajority(shard, isReachable) && t.count(shard, t.shards[shard].config.GetVoters(), hasLog) > 0
}

// Losses returns the shards that have lost their majority.
func (t *Topology) Losses() (losses []Loss) {
	for shard := range t.shards {
		if !t.majorityLost(shard) {
			continue
		}

		var best *protocol.Copy
		for _, node := range t.nodes {
			if !node.reachable || t.memberOn(shard, node.Node) == 0 {
				continue
			}

			// The lengths of diverged logs do not show which is right.
			if node.Copies[shard].Diverged && t.hasIntactCopy(shard) {
				continue
			}

			// Logs are ranked as in an election, not by their applied index: a member may hold acknowledged writes
			// that it does not know to be committed.
			c := &node.Copies[shard]
			order := 1
			if best != nil {
				order = cmp.Or(cmp.Compare(c.LastTerm, best.LastTerm), cmp.Compare(c.LastIndex, best.LastIndex))
			}
			winsTie := order == 0 && node.eligible() && !t.node(protocol.NodeOf(best.Member)).eligible()
			if order > 0 || winsTie {
				best = c
			}
		}
		if best != nil {
			losses = append(losses, Loss{
				Shard:    shard,
				Survivor: protocol.NodeOf(best.Member),
				Empty:    best.LastIndex == 0,
				epoch:    best.Epoch,
			})
		}
	}
	return losses
}

// autoRecover reports whether all reachable nodes have the option AutoRecover.
func (t *Topology) autoRecover() bool {
	return !slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool { return n.reachable && !n.AutoRecover })
}

// autoRecover restarts the shards that have been without a majority for too long, and whose best copy is on this node.
func (n *Node) autoRecover(t *Topology) {
	if !t.autoRecover() || t.restore != nil || t.countNodes((*nodeInfo).eligible) == 0 {
		return
	}
	for _, l := range t.Losses() {
		// The member may have moved to another epoch in this tick, after t was built.
		g := n.groups[l.Shard]
		if l.Survivor == n.id && g.epoch == l.epoch && t.now-t.shards[l.Shard].quorate > n.cfg.ReplaceAfter(false) {
			g.beginRecovery()
		}
	}
}

// superseded reports whether a reachable node is in an epoch of the shard that this node should join instead of
// starting another.
func (t *Topology) superseded(shard int) bool {
	return slices.ContainsFunc(t.otherEpochs(shard), func(epoch uint64) bool { return t.alive(shard, epoch) })
}

// Recovered reports whether the shard of a loss is being served again, and whether that is due to a recovery.
func (t *Topology) Recovered(l Loss) (serving, recovered bool) {
	if len(t.shards) == 0 { // the node is bootstrapping another cluster
		return false, false
	}
	s := &t.shards[l.Shard]
	if other := t.conflicting(l.Shard); other != nil && t.now-s.united > stallTimeout+yieldDelay { // this node does not yield
		return true, true
	}
	return s.leader != nil, s.epoch > l.epoch
}

// Survives reports whether the survivor of a loss is still reachable.
func (t *Topology) Survives(l Loss) bool { return t.node(l.Survivor).reachable }

// Decided reports whether each shard either is being served or has lost its majority.
func (t *Topology) Decided() bool {
	for shard := range t.shards {
		if !t.working(shard) && !t.majorityLost(shard) {
			return false
		}
	}
	return len(t.shards) > 0
}

// Recover asks the survivor of each loss to restart the shard. The requests may be lost, and are safe to repeat.
// The caller must not change losses afterwards.
func (n *Node) Recover(losses []Loss) {
	n.post(func() {
		if len(n.groups) == 0 { // the node has left its cluster
			return
		}
		for _, l := range losses {
			if l.Survivor != n.id {
				m := protocol.Message{Kind: protocol.KindRecover, Shard: l.Shard, Epoch: l.epoch}
				n.send(n.peer(l.Survivor), transport.Control, &m)
			} else if g := n.groups[l.Shard]; g.epoch == l.epoch {
				g.beginRecovery()
			}
		}
	})
}

// beginRecovery stops the member and applies its whole log, because entries that it does not know to be committed may
// have been acknowledged. It does nothing unless this node, too, finds the majority lost.
func (g *group) beginRecovery() {
	// g.log has all entries only once Raft's output is handled and written. If writes are pending, a repetition of the
	// request begins the recovery.
	g.advance()
	if g.recovering || g.writes > 0 || !g.node.Topology().majorityLost(g.shard) {
		return
	}

	g.endLeadership()
	if g.corruption != "" {
		// The hidden data must be back before the entries are applied to it.
		g.data.unhide()
	}

	// From here on the copy may hold uncommitted entries, so this member must never take part in Raft again.
	g.recovering = true
	if g.applied.index == 0 {
		// A copy that has never had data rejects all keys until something is installed.
		g.data.install(g.data.eng.NewTemp())
	}
	if !g.appliedAll {
		g.appliedAll = true
		g.data.apply(g.log.unapplied())
	}
}

// continueRecovery saves the copy and then starts the new group. Only then do other nodes learn of the new epoch.
func (g *group) continueRecovery() {
	n := g.node
	restart := func(saved disk.Snapshot) {
		// The majority may have returned while the snapshot was saved.
		if !g.recovering || g.cancelRecovery() {
			n.discardFile(saved.File)
			return
		}

		// Unlike in discard, the new member starts only once the reset is durable. Peers delete their copies when they
		// yield to the new epoch, so a crash must not take this node back to the old one.
		s := &disk.Shard{Member: g.nextMember(), Epoch: g.nextEpoch(), Snapshot: saved}
		bootstrap(s, s.Member)
		n.persist(write{group: g, update: resetTo(g.shard, s), then: func() {
			n.log(slog.LevelWarn, "shard recovered from this node's copy", "shard", g.shard)
			g.replace(s)
		}})
	}

	if n.cfg.Dir == nil {
		restart(disk.Snapshot{})
		return
	}

	// A pending write may be the reset from an earlier tick, which must be neither repeated nor canceled.
	if g.writes > 0 {
		return
	}
	if canceled := g.cancelRecovery(); canceled {
		return
	}
	if g.canSave() {
		g.saveSnapshot(restart)
	}
}

// cancelRecovery reports whether the other voters have regained a majority, and so may acknowledge new writes. In that
// case it discards the copy, which has applied uncommitted entries. A diverged copy returns to its quarantine instead.
func (g *group) cancelRecovery() bool {
	t := g.node.Topology()

	// This member does not count, because it will never vote again.
	reachablePeer := func(n *nodeInfo) bool { return n.reachable && n.Report != t.self }
	if t.shards[g.shard].leader == nil && !t.hasMajority(g.shard, reachablePeer) {
		return false
	}
	if g.corruption == diverged {
		g.recovering = false
		g.data.hide()
		return true
	}
	g.discard(g.epoch)
	return true
}

// hasIntactCopy reports whether a reachable node has a copy of a shard that is not quarantined.
func (t *Topology) hasIntactCopy(shard int) bool {
	return slices.ContainsFunc(t.nodes, func(node *nodeInfo) bool {
		_, c := t.copyOf(shard, t.memberOn(shard, node.Node))
		return node.reachable && c != nil && c.Applied > 0
	})
}

// BestCopy returns the address of the reachable node that has applied the most of a shard's log, or the empty string
// if no reachable node has a copy. Quarantined copies count only if there are no others.
func (t *Topology) BestCopy(shard int) (addr string) {
	var applied uint64
	intact := t.hasIntactCopy(shard)
	for _, node := range t.nodes {
		if !node.reachable || t.memberOn(shard, node.Node) == 0 {
			continue
		}

		c := &node.Copies[shard]
		usable := c.Corruption == "" || !intact
		if usable && c.Applied > applied {
			addr = node.Addr
			applied = c.Applied
		}
	}
	return addr
}
