package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// This file chooses the cluster that a new node belongs to, before Raft starts.
//
// When all seeds answer, number at least Size and belong to no cluster, the node with the lowest ID proposes one, and
// the others accept it. A node commits to a cluster once Size nodes have accepted it, and the cluster becomes active
// once Size nodes have committed. A node commits only once, and Size is more than half of the nodes, so even nodes
// with different lists of seeds activate only one cluster.

// Errors for a node that cannot belong to the cluster of its peers.
var (
	ErrMismatch     = errors.New("cluster: options differ from those of the cluster")
	ErrOtherCluster = errors.New("cluster: the node's data belongs to another cluster")
)

type founding struct {
	since     Ticks  // the time of the last change of phase, or 0 if there was none
	abandoned uint64 // the last proposal that timed out
	saving    bool   // a new identity is being written
	joining   bool   // see protocol.Report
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

// found takes the next step toward an active cluster, if one is possible.
func (n *Node) found() {
	own := n.identity
	best := n.bestOffer()
	switch {
	case n.founding.saving:
		// n.identity is about to change. A second step from the old one could commit the node to two clusters.
	case best != nil && best.Phase == protocol.Active:
		// Only one cluster becomes active, so even a node that has committed to another one joins it.
		n.enter(protocol.Active, best.Cluster)
	case n.cfg.NonVoter:
		// The node must not count toward Size, so it waits for an active cluster.
	case own.Phase != protocol.Searching && n.countInPhase(own.Phase) >= own.Cluster.Size:
		n.enter(own.Phase+1, own.Cluster)
	case own.Phase == protocol.Committed:
		// Other nodes may have counted this commitment, so the cases below must not withdraw it.
	case best != nil && best.Cluster.ID != own.Cluster.ID && compareOffers(best.Identity, own) > 0:
		// All nodes rank the offers alike, so competing proposals converge on one.
		n.enter(protocol.Proposed, best.Cluster)
	case own.Phase == protocol.Searching:
		n.propose()
	case n.now-n.founding.since > stallTimeout:
		// Peers may still offer the proposal, and the node would accept it again at once.
		n.founding.abandoned = own.Cluster.ID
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
		case err != nil, r.Phase == protocol.Searching:
		case r.Phase == protocol.Proposed && r.Cluster.ID == n.founding.abandoned:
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

// propose founds a cluster if this node is the one to do so. If a member of a cluster has connected to it, the founders
// have restarted without their data, and it joins that cluster instead.
func (n *Node) propose() {
	founders, err := n.founders()
	if err != nil {
		return
	}

	for _, p := range n.peers.list {
		if p.reachable {
			if r, err := n.checkSeed(p.probe()); err == nil && r.Phase == protocol.Active {
				n.enter(protocol.Active, r.Cluster)
				return
			}
		}
	}

	if founders[0] != n.id {
		return
	}

	// A cluster that knows this address gets time to connect, or the node would found an empty one beside it.
	if n.now < foundingDelay && !n.cfg.NewAddr {
		return
	}

	// The first voters are chosen among the founders, and should have disks if there are enough of those.
	durable := slices.DeleteFunc(slices.Clone(founders), func(id protocol.NodeID) bool {
		if id == n.id {
			return n.cfg.Dir == nil
		}
		return !n.peer(id).report.Durable
	})
	if len(durable) >= n.cfg.Copies {
		founders = durable
	}

	c := n.identity.Cluster
	c.ID = n.cfg.Rand.Uint64() | 1 // 0 means no cluster
	c.Founders = founders[:min(len(founders), protocol.MaxNodes)]
	n.enter(protocol.Proposed, c)
}

// probe describes a peer that has reported as if it were a seed.
func (p *peer) probe() transport.Probe {
	return transport.Probe{Addr: p.report.Addr, Node: uint64(p.id)}
}

var errFounding = errors.New("waiting for the other nodes to accept the new cluster")

// founders returns the sorted IDs of the nodes that can found a cluster, or the reason why they cannot yet.
func (n *Node) founders() ([]protocol.NodeID, error) {
	if n.cfg.NonVoter {
		return nil, n.awaitingVoters()
	}

	ids := []protocol.NodeID{n.id}
	errs := []error{n.peers.seedsErr}
	for _, seed := range n.peers.seeds {
		switch r, err := n.checkSeed(seed); {
		case err != nil:
			errs = append(errs, err)
		case r.Phase != protocol.Searching:
			return nil, errFounding
		case !r.NonVoter && !slices.Contains(ids, r.Node):
			ids = append(ids, r.Node)
		}
	}

	// A silent seed may belong to an existing cluster, even if the other seeds are enough to found a new one.
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("a new cluster needs an answer from every peer: %w", err)
	}

	if n.now == 0 { // the seeds are read at the first tick
		return nil, errors.New("the node is starting, and has not read the list of peers yet")
	}
	if len(ids) < n.cfg.Size {
		return nil, fmt.Errorf("a new cluster needs %d nodes (Size), but the list of peers has only %d that may vote, including this one",
			n.cfg.Size, len(ids))
	}

	slices.Sort(ids)
	return ids, nil
}

// awaitingVoters returns the reason why a node that must not vote has not joined a cluster.
func (n *Node) awaitingVoters() error {
	errs := []error{errors.New("no peer is in a cluster yet, and a node with NonVoter does not found one"), n.peers.seedsErr}
	for _, seed := range n.peers.seeds {
		_, err := n.checkSeed(seed)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

var errNoAnswer = errors.New("no answer yet")

// checkSeed returns the report of a seed, or the reason why this node cannot be in a cluster with it.
func (n *Node) checkSeed(seed transport.Probe) (*protocol.Report, error) {
	if seed.Node == 0 {
		return nil, fmt.Errorf("peer %s: %w", seed.Addr, cmp.Or(seed.Err, errNoAnswer))
	}

	p := n.peer(protocol.NodeID(seed.Node))
	own := n.identity
	switch {
	case !p.reachable:
		return nil, fmt.Errorf("peer %s: %w; it must be able to connect to this node at %s", seed.Addr, errNoAnswer, n.cfg.Addr)
	case own.Phase == protocol.Active && p.report.Phase == protocol.Active && p.report.Cluster.ID != own.Cluster.ID:
		return nil, fmt.Errorf("%w: this node is in cluster %016x, but peer %s is in cluster %016x; "+
			"correct the list of peers, or start the misplaced node with an empty directory",
			ErrOtherCluster, own.Cluster.ID, seed.Addr, p.report.Cluster.ID)
	case n.divergedShard(p.report) >= 0:
		return nil, fmt.Errorf("%w: this node and peer %s have recovered shard %d separately; "+
			"stop all nodes with the unwanted data, and then start them with empty directories",
			ErrOtherCluster, seed.Addr, n.divergedShard(p.report))
	}
	return p.report, cmp.Or(n.checkOptions("peer "+seed.Addr, p.report.Cluster), n.checkLevel(p.report))
}

// misconfigured reports whether err, a result of checkSeed, lasts until an operator corrects one of the two nodes.
func misconfigured(err error) bool {
	return slices.ContainsFunc([]error{ErrMismatch, ErrOtherCluster, transport.ErrSecret, transport.ErrVersion, transport.ErrTLS},
		func(target error) bool { return errors.Is(err, target) })
}

// Admission is the progress of a node's attempt to join its peers.
type Admission struct {
	Waiting   error   // the reason why the node has not joined yet, or nil
	Rejected  error   // a conflict with most seeds, which shows that this node is the misconfigured one
	conflicts []error // the misconfigurations between this node and each seed
}

func (n *Node) admission() (result Admission) {
	pending := n.now == 0 || n.peers.seedsErr != nil
	accepted := false
	for _, seed := range n.peers.seeds {
		r, err := n.checkSeed(seed)
		if errors.Is(err, errNoAnswer) {
			pending = true
		}
		if err == nil && r.Phase == protocol.Active {
			accepted = true
		}
		if err != nil && misconfigured(err) {
			result.conflicts = append(result.conflicts, err)
		}
	}

	switch {
	case !accepted && 2*len(result.conflicts) > len(n.peers.seeds):
		result.Rejected = result.conflicts[0]
	case n.identity.Phase != protocol.Active:
		_, err := n.founders()
		result.Waiting = cmp.Or(err, errFounding)
	case pending && n.now < 3*ElectionTimeout: // a restarted node does not depend on its peers, but they may reject it
		result.Waiting = errNoAnswer
	}

	// These conflicts are added after the decision, so that a misconfigured node that connects to this one shows up in
	// the status but cannot get this one rejected.
	for _, p := range n.peers.list {
		if len(n.peers.seeds) == 0 && p.reachable && !n.inCluster(p) {
			if _, err := n.checkSeed(p.probe()); misconfigured(err) {
				result.conflicts = append(result.conflicts, err)
			}
		}
	}
	return result
}

// logWaiting occasionally logs the reason why the node has not joined a cluster.
func (n *Node) logWaiting() {
	if err := n.Topology().Waiting; err != nil && n.now%stallTimeout == 3*ElectionTimeout {
		n.log(slog.LevelWarn, "waiting to join a cluster", "reason", err.Error())
	}
}

// enter changes the node's phase and cluster. A commitment is persisted before it is reported.
func (n *Node) enter(phase protocol.Phase, c protocol.Cluster) {
	id := protocol.Identity{Node: n.id, Phase: phase, Cluster: c}
	n.founding.saving = true
	n.spawn(func() error {
		// A node that forgot its commitment in a crash could commit to a second cluster. One that forgot that it was
		// Active would join again, and reset its logs and votes under the same member IDs.
		if n.cfg.Dir != nil && phase >= protocol.Committed {
			if err := n.cfg.Dir.SetIdentity(id.Encode()); err != nil {
				return err
			}
		}
		n.post(func() { n.setIdentity(id) })
		return nil
	})
}

func (n *Node) setIdentity(id protocol.Identity) {
	n.identity = id
	n.stale = true
	n.changed = true
	n.founding.saving = false
	n.founding.since = max(n.now, 1)

	if id.Phase == protocol.Active {
		n.founding.joining = true
		n.log(slog.LevelInfo, "joined the cluster", "cluster", fmt.Sprintf("%016x", id.Cluster.ID), "node", n.id.String())
		if err := n.startGroups(n.ctx, nil); err != nil {
			n.Fail(err)
		}
	}
}
