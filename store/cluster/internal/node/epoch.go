package node

import (
	"log/slog"
	"slices"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// Each recovery of a shard begins an epoch, with a Raft group of its own:
//
//	number of recoveries (32 bits), the group began empty (1 bit), random (31 bits)
//
// A node sees only the group of its own epoch. This file decides when it yields: deletes its copy and joins another.
//
// A member with data yields only to a later epoch that one of its fellow members is in, and never after it has seen its
// own group with a majority beside that epoch. Two epochs with the same number come from recoveries that did not know
// of each other, and their nodes treat each other as different clusters. In all these conflicts either group may have
// acknowledged writes, so an operator must choose.
//
// With AutoRecover, the lowest epoch that has a majority wins instead.
const (
	epochCountShift = 32
	epochEmpty      = 1 << 31
)

// yieldDelay is how long a member waits for the other voters of its own epoch before it yields.
const yieldDelay = 2 * ElectionTimeout

// nextEpoch returns the epoch for a recovery from g.
func (g *group) nextEpoch() uint64 {
	epoch := (g.epoch>>epochCountShift+1)<<epochCountShift | g.node.cfg.Rand.Uint64N(epochEmpty)
	if g.last.index == 0 {
		// With AutoRecover the lowest epoch wins, so this group loses to a concurrent recovery that has data.
		epoch |= epochEmpty
	}
	return epoch
}

// divergedShard returns the first shard that this node and the sender of r have recovered separately, or -1.
func (n *Node) divergedShard(r *protocol.Report) int {
	if n.cfg.AutoRecover && r.AutoRecover {
		return -1
	}
	for shard := range min(len(n.groups), len(r.Copies)) {
		own := n.groups[shard].epoch
		other := r.Copies[shard].Epoch
		if own != other && own>>epochCountShift == other>>epochCountShift {
			return shard
		}
	}
	return -1
}

// otherEpochs returns the sorted epochs of a shard on reachable nodes, except for this node's.
func (t *Topology) otherEpochs(shard int) (epochs []uint64) {
	for _, node := range t.nodes {
		if node.reachable && t.memberOn(shard, node.Node) == 0 {
			epochs = append(epochs, node.Copies[shard].Epoch)
		}
	}
	slices.Sort(epochs)
	return slices.Compact(epochs)
}

// alive reports whether the group of an epoch has a majority, whether or not it has elected a leader.
func (t *Topology) alive(shard int, epoch uint64) bool {
	side := Topology{now: t.now, nodes: t.nodes, shards: make([]shardInfo, shard+1)}
	side.shards[shard] = t.summarize(shard, epoch)
	return side.hasMajority(shard, isReachable) || side.servedElsewhere(shard)
}

// conflicting returns a reachable node that has data of a shard from another epoch, or nil.
func (t *Topology) conflicting(shard int) *nodeInfo {
	for _, node := range t.nodes {
		if node.reachable && node.Copies[shard].Epoch != t.shards[shard].epoch && node.Copies[shard].Applied > 0 {
			return node
		}
	}
	return nil
}

// yield moves the node to another epoch if it should. It reports whether it did.
func (g *group) yield(topo *Topology) bool {
	others := topo.otherEpochs(g.shard)
	if len(others) == 0 {
		g.unchallenged = topo.now
		return false
	}

	latest := slices.Max(others)
	lowestAlive := slices.IndexFunc(others, func(e uint64) bool { return topo.alive(g.shard, e) })
	alive := topo.alive(g.shard, g.epoch)
	auto := topo.autoRecover()

	// A group with a majority may be acknowledging writes that the other epochs lack. All of them are refused, not
	// only the latest, so that the member yields to none if its majority is later interrupted.
	if alive {
		g.unchallenged = topo.now
	}
	if alive && !auto {
		for _, epoch := range others {
			g.refuse(epoch)
		}
	}

	waited := topo.now-g.unchallenged > yieldDelay
	empty := g.last.index == 0
	otherAlive := lowestAlive >= 0
	lowerAlive := otherAlive && others[lowestAlive] < g.epoch
	switch {
	case lowerAlive && (auto || empty), otherAlive && auto && waited:
		g.discard(others[lowestAlive])
	case latest < g.epoch || !waited:
		return false
	case empty:
		g.discard(latest)
	case !slices.Contains(g.node.refused, latest) && topo.now > stallTimeout && g.hasFellowIn(topo, latest):
		// This deletes data. A node that has just started waits longer, because the rest of its majority may be
		// starting too. Without a fellow member in it, the epoch may have begun without any of this group's data.
		g.discard(latest)
	default:
		return false
	}
	return true
}

// refuse records that the member's group has a majority beside the given epoch. The record is durable, because the
// nodes of that majority may restart one by one.
func (g *group) refuse(epoch uint64) {
	n := g.node
	if epoch < g.epoch || slices.Contains(n.refused, epoch) {
		return
	}

	n.refused = append(n.refused, epoch)
	n.log(slog.LevelError, "shard was recovered elsewhere, but still has its majority here; both keep their data", "shard", g.shard)
	if n.cfg.Dir == nil {
		return
	}
	n.spawn(func() error {
		if err := n.cfg.Dir.AddConflict(epoch); err != nil {
			n.log(slog.LevelError, "cannot record the conflict; resolve it before this node restarts", "shard", g.shard, "error", err)
		}
		return nil
	})
}

// hasFellowIn reports whether the node of another member of g's group is in the given epoch.
func (g *group) hasFellowIn(t *Topology, epoch uint64) bool {
	for member := range members(t.shards[g.shard].config) {
		if copies := t.node(protocol.NodeOf(member)).Copies; len(copies) > 0 && copies[g.shard].Epoch == epoch {
			return true
		}
	}
	return false
}
