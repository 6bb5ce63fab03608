package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// This file chooses the cluster that a new node belongs to, before Raft starts.
//
// When all seeds answer, number at least Size and belong to no cluster, the node with the lowest ID proposes one, and
// the others accept it. A node commits to a cluster once Size nodes have accepted it, and the cluster becomes active
// once Size nodes have committed. A node commits only once, and Size is more than half of the nodes, so even nodes
// with different lists of seeds activate only one cluster.
//
// See restore.go for a cluster that starts from a backup, and rejoin.go for a node that changes its cluster.

// Errors for a node that cannot belong to the cluster of its peers.
var (
	ErrMismatch     = errors.New("cluster: options differ from those of the cluster")
	ErrOtherCluster = errors.New("cluster: the node's data belongs to another cluster")
)

type bootstrapState struct {
	since     Ticks  // the time of the last change of phase, or 0 if there was none
	abandoned uint64 // the last proposal that timed out
	saving    bool   // a new identity is being written
	joining   bool   // see protocol.Report
	belonged  Ticks  // the last time at which the node had no reason to leave its cluster

	// left holds, for each cluster that the node has left, its next member ID in each shard.
	left map[uint64][]uint64
}

// loadIdentity sets the node's identity from its stored form, or creates one if stored is empty.
func (n *Node) loadIdentity(stored []byte) (err error) {
	if len(stored) == 0 {
		n.identity = n.cfg.searching(protocol.NewNodeID(n.cfg.Rand, n.cfg.Dir != nil))
		if n.cfg.Dir == nil {
			return nil
		}
		return n.cfg.Dir.SetIdentity(n.identity.Encode())
	}

	if n.identity, err = protocol.DecodeIdentity(stored); err != nil {
		return fmt.Errorf("cluster: cannot read the node's identity: %w", err)
	}
	if n.identity.Phase == protocol.Searching {
		// The node has not committed to a cluster, so its options may differ from those of its last run.
		n.identity = n.cfg.searching(n.identity.Node)
	}
	return n.checkOptions("its directory", n.identity.Cluster)
}

// checkOptions returns ErrMismatch unless the node's options fit c, which comes from the named source.
func (n *Node) checkOptions(source string, c protocol.Cluster) error {
	if c.Shards == n.cfg.Shards && c.Copies == n.cfg.Copies {
		return nil
	}
	return fmt.Errorf("%w: this node has Shards %d and Copies %d, but %s has Shards %d and Copies %d",
		ErrMismatch, n.cfg.Shards, n.cfg.Copies, source, c.Shards, c.Copies)
}

// bootstrap takes the next step toward an active cluster, if one is possible.
func (n *Node) bootstrap() {
	own := n.identity
	best := n.bestOffer()
	switch {
	case n.bootstrapping.saving:
		// n.identity is about to change. A second step from the old one could commit the node to two clusters.
	case best != nil && best.Phase == protocol.Active:
		// Only one cluster becomes active, so even a node that has committed to another one joins it.
		n.enter(protocol.Active, best.Cluster)
	case n.cfg.NonVoter:
		// The node must not count toward Size, so it waits for an active cluster.
	case own.Phase == protocol.Committed && n.awaitsSource():
		// Until the source is Active, the shards would seem to have lost all of their copies.
	case own.Phase != protocol.Searching && n.countInPhase(own.Phase) >= own.Cluster.Size:
		n.enter(own.Phase+1, own.Cluster)
	case own.Phase == protocol.Committed:
		// Other nodes may have counted this commitment, so the cases below must not withdraw it.
	case best != nil && best.Cluster.ID != own.Cluster.ID && compareOffers(best.Identity, own) > 0:
		// All nodes rank the offers alike, so competing proposals converge on one.
		n.enter(protocol.Proposed, best.Cluster)
	case own.Phase == protocol.Searching:
		n.propose()
	case n.now-n.bootstrapping.since > stallTimeout:
		// Peers may still offer the proposal, and the node would accept it again at once.
		n.bootstrapping.abandoned = own.Cluster.ID
		n.enter(protocol.Searching, n.cfg.searching(n.id).Cluster)
	}
}

func compareOffers(a, b protocol.Identity) int {
	return cmp.Or(cmp.Compare(a.Phase, b.Phase), cmp.Compare(a.Cluster.ID, b.Cluster.ID))
}

// bestOffer returns the report of the seed whose cluster is the most advanced and, among active ones, the largest. It
// returns nil if no seed has a suitable cluster.
func (n *Node) bestOffer() (best *protocol.Report) {
	for _, seed := range n.peers.seeds {
		r, err := n.checkSeed(seed)
		switch {
		case err != nil, !n.acceptable(r):
		case best != nil && best.Phase == protocol.Active:
			if r.Phase == protocol.Active && len(r.Peers) > len(best.Peers) {
				best = r
			}
		case best == nil, compareOffers(r.Identity, best.Identity) > 0:
			best = r
		}
	}
	return best
}

// acceptable reports whether the sender of r offers a cluster that this node may join.
func (n *Node) acceptable(r *protocol.Report) bool {
	switch {
	case r.Phase == protocol.Searching, ending(r):
		return false
	case r.Empty && n.bootstrapping.left[r.Cluster.ID] != nil:
		return false // the sender is about to leave that cluster too
	case r.Phase == protocol.Proposed:
		skipsBackup := n.cfg.LoadBackup != nil && r.Cluster.Source() == 0
		return !skipsBackup && r.Cluster.ID != n.bootstrapping.abandoned
	}
	return true
}

// ending reports whether the sender of r and all members that it reaches are closing. They do not wait for a node that
// joins now, which would be left in a cluster without voters.
func ending(r *protocol.Report) bool {
	return r.State != protocol.Up && len(r.Departing) == len(r.Peers)
}

// countInPhase returns the number of nodes, including this one, that have reached a phase in this node's cluster.
func (n *Node) countInPhase(phase protocol.Phase) int {
	count := 1
	for _, p := range n.peers.list {
		if p.reachable && n.inCluster(p) && p.report.Phase >= phase {
			count++
		}
	}
	return count
}

// propose bootstraps a cluster if this node is the one to do so. If a member of a cluster has connected to it, the
// initial nodes have restarted without their data, and it joins that cluster instead.
func (n *Node) propose() {
	initial, err := n.initialNodes()
	if err != nil {
		return
	}

	for _, p := range n.peers.list {
		if p.reachable {
			if r, err := n.checkSeed(p.probe()); err == nil && r.Phase == protocol.Active && n.acceptable(r) {
				n.enter(protocol.Active, r.Cluster)
				return
			}
		}
	}

	// A cluster that knows this address gets time to connect, or the node would bootstrap an empty one beside it.
	if n.now < bootstrapDelay && !n.cfg.NewAddr {
		return
	}
	if proposer(initial).Node != n.id {
		return
	}

	// The first voters are chosen among the initial nodes, and should have disks if there are enough of those.
	durable := slices.DeleteFunc(slices.Clone(initial), func(r *protocol.Report) bool { return !r.Durable })
	if len(durable) >= n.cfg.Copies {
		initial = durable
	}

	c := n.identity.Cluster
	limit := protocol.MaxNodes
	var source protocol.NodeID
	if n.cfg.LoadBackup != nil {
		// The backup is loaded first, so that no node commits to a cluster that cannot start.
		if loaded := n.loadBackup(); !loaded {
			return
		}
		source = n.id
		c.Founders = []protocol.NodeID{source}
		limit = n.cfg.Copies
	}
	for _, r := range initial {
		if r.Node != source && len(c.Founders) < limit {
			c.Founders = append(c.Founders, r.Node)
		}
	}

	slices.Sort(c.Founders)
	c.SetNewID(n.cfg.Rand, n.cfg.Front.Clock().Now(), source)
	n.enter(protocol.Proposed, c)
}

// proposer returns the first of the initial nodes that has a backup, or else the first of all.
func proposer(initial []*protocol.Report) *protocol.Report {
	i := slices.IndexFunc(initial, func(r *protocol.Report) bool { return r.HasBackup })
	return initial[max(i, 0)]
}

// probe describes a peer that has reported as if it were a seed.
func (p *peer) probe() transport.Probe {
	return transport.Probe{Addr: p.report.Addr, Node: uint64(p.id)}
}

var errBootstrapping = errors.New("waiting for the other nodes to accept the new cluster")

// initialNodes returns the nodes that can bootstrap a cluster, sorted by ID, or the reason why they cannot yet.
func (n *Node) initialNodes() ([]*protocol.Report, error) {
	if n.cfg.NonVoter {
		return nil, n.awaitingVoters()
	}
	if n.now == 0 { // the seeds are read at the first tick
		return nil, errors.New("the node is starting, and has not read the list of peers yet")
	}

	initial := []*protocol.Report{n.Topology().self}
	errs := []error{n.peers.seedsErr}
	var ignored []error
	for _, seed := range n.peers.seeds {
		r, err := n.checkSeed(seed)
		switch {
		case err != nil && n.mayIgnore(seed):
			ignored = append(ignored, err)
		case err != nil:
			errs = append(errs, err)
		case ending(r):
			return nil, fmt.Errorf("waiting for peer %s to stop, because all nodes of its cluster are closing", seed.Addr)
		case r.Phase != protocol.Searching:
			return nil, errBootstrapping
		case r.NonVoter:
		case !slices.Contains(initial, r):
			initial = append(initial, r)
		}
	}

	// A silent seed may belong to an existing cluster, even if the other seeds are enough to bootstrap a new one.
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("%w: %w", errSilentPeer, err)
	}
	if len(initial) < n.cfg.Size {
		err := fmt.Errorf("a new cluster needs %d nodes (Size), but the list of peers has only %d that may vote, "+
			"including this one", n.cfg.Size, len(initial))
		return nil, errors.Join(err, errors.Join(ignored...))
	}

	slices.SortFunc(initial, func(a, b *protocol.Report) int { return cmp.Compare(a.Node, b.Node) })
	return initial, nil
}

var errSilentPeer = errors.New("a new cluster needs an answer from every peer")

// mayIgnore reports whether a cluster may be bootstrapped without an answer from seed. A peer that rejects the
// handshake is running and may have data, and the two clusters could never converge.
func (n *Node) mayIgnore(seed transport.Probe) bool {
	// The time does not count per address, because the pods of a bad release keep coming and going.
	return n.cfg.AutoRecover && seed.Err != nil && n.now-n.peers.rejectedAt > n.cfg.ReplaceAfter(false)
}

// enter changes the node's phase and cluster. A commitment is persisted before it is reported.
func (n *Node) enter(phase protocol.Phase, c protocol.Cluster) {
	var backup []*engine.Engine
	if phase == protocol.Active && c.Source() == n.id && n.bootstrapping.left[c.ID] == nil {
		if loaded := n.loadBackup(); !loaded {
			return
		}
		backup = n.restore.data
	}

	id := protocol.Identity{Node: n.id, Phase: phase, Cluster: c}
	n.bootstrapping.saving = true
	n.spawn(func() (err error) {
		// The data is saved first, because an Active node does not read the backup again.
		var restored map[int]*disk.Shard
		if backup != nil {
			if restored, err = n.saveBackup(c, backup); err != nil {
				return fmt.Errorf("cluster: cannot save the data of the backup: %w", err)
			}
		}

		// A node that forgot its commitment in a crash could commit to a second cluster. One that forgot that it was
		// Active would join again, and reset its logs and votes under the same member IDs.
		if n.cfg.Dir != nil && phase >= protocol.Committed {
			if err := n.cfg.Dir.SetIdentity(id.Encode()); err != nil {
				return err
			}
		}
		n.post(func() { n.setIdentity(id, restored) })
		return nil
	})
}

// setIdentity completes enter. restored is the result of saveBackup, or nil.
func (n *Node) setIdentity(id protocol.Identity, restored map[int]*disk.Shard) {
	if n.identity.Phase == protocol.Active {
		n.leaveCluster()
	}

	n.identity = id
	n.changed = true
	n.bootstrapping.saving = false
	n.bootstrapping.since = max(n.now, 1)
	n.bootstrapping.belonged = n.now

	if id.Phase == protocol.Active {
		n.bootstrapping.joining = true
		n.log(slog.LevelInfo, "joined the cluster", "cluster", fmt.Sprintf("%016x", id.Cluster.ID), "node", n.id.String())
		if restored == nil {
			n.restore.data = nil // the cluster has its own data
		}
		if err := n.startGroups(n.ctx, restored); err != nil {
			n.Fail(err)
		}
		n.restore.data = nil
	}

	// The new groups must not see the topology of the former cluster. It stays stale, so that bootstrapping goes on at
	// once.
	n.refresh()
	n.stale = true
}
