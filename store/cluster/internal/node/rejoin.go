package node

import (
	"fmt"
	"log/slog"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// A node without a directory leaves its cluster in two cases. For the cluster, that is the same as a crash.
//
//   - The cluster has ended before the node got any data. The node then searches again, as it would after a restart.
//   - With AutoRecover, the node meets an older cluster, which it then joins.

// rejoin leaves the cluster if one of these cases has lasted for yieldDelay. It reports whether one applies.
func (n *Node) rejoin(t *Topology) (leaving bool) {
	if n.identity.Phase != protocol.Active || n.bootstrapping.saving {
		return true
	}

	older := n.olderCluster()
	if n.state != protocol.Up || (older == nil && !n.stranded(t)) {
		n.bootstrapping.belonged = n.now
		return false
	}

	switch {
	case n.now-n.bootstrapping.belonged <= yieldDelay:
	case older != nil:
		n.log(slog.LevelWarn, "discarding data to join an older cluster, because of AutoRecover",
			"cluster", fmt.Sprintf("%016x", older.Cluster.ID), "peer", older.Addr)
		n.enter(protocol.Active, older.Cluster)
	default:
		n.log(slog.LevelWarn,
			"bootstrapping a new cluster, because the nodes with data have stopped and all others are empty")
		n.enter(protocol.Searching, n.cfg.searching(n.id).Cluster)
	}
	return true
}

// youngerCluster returns the value of protocol.Extension.Younger.
func (n *Node) youngerCluster() uint64 {
	if !n.cfg.AutoRecover {
		return 0
	}
	for _, seed := range n.peers.seeds {
		if r := n.reportOf(seed); r != nil && r.Phase == protocol.Active && n.identity.Cluster.Before(&r.Cluster) {
			return r.Cluster.ID
		}
	}
	return 0
}

// olderCluster returns the report of a peer whose cluster should absorb this node, or nil.
func (n *Node) olderCluster() (oldest *protocol.Report) {
	if !n.cfg.AutoRecover {
		return nil
	}

	best := &n.identity.Cluster
	for _, p := range n.peers.list {
		r := p.report
		if !p.reachable || r.Phase != protocol.Active || !r.AutoRecover || n.checkCompatible(r.Addr, r) != nil {
			continue
		}

		// One side must list the other. Otherwise a node of an unrelated cluster has the address of a former member.
		isSeed := slices.ContainsFunc(n.peers.seeds, func(seed transport.Probe) bool { return seed.Node == uint64(p.id) })
		if !isSeed && r.Younger != n.identity.Cluster.ID {
			continue
		}

		// A cluster that does not serve may be about to end, and would take the working one with it. The node keeps
		// its feature level, which would stop a peer that lacks it.
		serves := r.State == protocol.Up && !slices.ContainsFunc(r.Copies, func(c protocol.Copy) bool { return !c.Routed })
		if serves && r.Effects >= n.level() && r.Cluster.Before(best) {
			oldest = r
			best = &r.Cluster
		}
	}
	return oldest
}

// stranded reports whether a shard cannot serve, and the remaining nodes are all empty and could bootstrap a cluster.
func (n *Node) stranded(t *Topology) bool {
	if !t.self.Empty || len(t.selectShards(t.majorityLost)) == 0 {
		return false
	}

	// A member with data may only be cut off, or restarting.
	for _, p := range n.peers.list {
		hasData := n.inCluster(p) && p.report.Phase == protocol.Active && !p.report.Empty
		if hasData && (p.reachable || !n.gone(p)) {
			return false
		}
	}

	// Seeds that have left before this node count too, even if they have bootstrapped the next cluster by now.
	var voters []protocol.NodeID
	if !n.cfg.NonVoter {
		voters = append(voters, n.id)
	}
	for _, seed := range n.peers.seeds {
		r := n.reportOf(seed)
		switch {
		case r == nil && !n.mayIgnore(seed):
			return false
		case r == nil:
		case r.Phase == protocol.Active && r.Cluster.ID != n.identity.Cluster.ID && !r.Empty:
			return true
		case !r.NonVoter && !slices.Contains(voters, r.Node):
			voters = append(voters, r.Node)
		}
	}
	return n.peers.seedsErr == nil && len(voters) >= n.cfg.Size
}

// empty returns the value of protocol.Extension.Empty. A node that has been ready is never empty, because its program
// must not find that the cluster has silently lost its data.
func (n *Node) empty() bool {
	if n.cfg.Dir != nil || n.wasReady {
		return false
	}
	return n.restore.uncommitted || !slices.ContainsFunc(n.groups, (*group).hasData)
}

// hasData reports whether the member has keys or function libraries, or entries that may add some.
func (g *group) hasData() bool {
	hasRecords := func(e *pb.Entry) bool { return e.GetType() == pb.EntryNormal && len(e.GetData()) > 0 }
	eng := g.data.eng
	return g.suspended() || g.data.backlog.Load() > 0 || eng.Len(0) > 0 || len(eng.Libraries()) > 0 ||
		slices.ContainsFunc(g.log.unapplied(), hasRecords)
}

// leaveCluster deletes the node's copies and members.
func (n *Node) leaveCluster() {
	// The node may come back to this cluster, where its member IDs must not outlive their logs and votes.
	next := make([]uint64, len(n.groups))
	for shard, g := range n.groups {
		next[shard] = g.nextMember()
		g.endLeadership()
		g.data.discard()
		g.replaced = true
	}
	if n.bootstrapping.left == nil {
		n.bootstrapping.left = map[uint64][]uint64{}
	}
	n.bootstrapping.left[n.identity.Cluster.ID] = next

	// The unsent frames have the header of this cluster, so no message for the next one may be added to them.
	n.sendFrames()
	n.groups = nil
	n.restore.uncommitted = false
	n.cfg.OnGap() // caches may hold values that the next cluster lacks
}
