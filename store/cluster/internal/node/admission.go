package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// This file checks whether a node can be in a cluster with its seeds, and explains why it has not joined one.

// awaitingVoters returns the reason why a node that must not vote has not joined a cluster.
func (n *Node) awaitingVoters() error {
	errs := []error{
		errors.New("no peer is in a cluster yet, and a node with NonVoter does not bootstrap one"),
		n.peers.seedsErr,
	}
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
		return nil, fmt.Errorf("peer %s: %w; it must be able to connect to this node at %s, and be at most one release older",
			seed.Addr, errNoAnswer, n.cfg.Addr)
	case own.Phase == protocol.Active && p.report.Phase == protocol.Active && p.report.Cluster.ID != own.Cluster.ID:
		return nil, fmt.Errorf("%w: this node is in cluster %016x, but peer %s is in cluster %016x; "+
			"correct the list of peers, or start the misplaced node with an empty directory",
			ErrOtherCluster, own.Cluster.ID, seed.Addr, p.report.Cluster.ID)
	case n.divergedShard(p.report) >= 0:
		return nil, fmt.Errorf("%w: this node and peer %s have recovered shard %d separately; "+
			"stop all nodes with the unwanted data, and then start them with empty directories",
			ErrOtherCluster, seed.Addr, n.divergedShard(p.report))
	}
	return p.report, n.checkCompatible(seed.Addr, p.report)
}

// checkCompatible returns an error if the options or the feature level of the peer at addr do not fit this node.
func (n *Node) checkCompatible(addr string, r *protocol.Report) error {
	return cmp.Or(n.checkOptions("peer "+addr, r.Cluster), n.checkLevel(r))
}

// reportOf returns the report of a seed in any cluster, or nil if the seed is unreachable.
func (n *Node) reportOf(seed transport.Probe) *protocol.Report {
	if seed.Node == 0 {
		return nil
	}
	if p := n.peer(protocol.NodeID(seed.Node)); p.reachable {
		return p.report
	}
	return nil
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
		result.Waiting = n.bootstrapProblem()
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

// bootstrapProblem returns the reason why a node that is not Active has not bootstrapped a cluster.
func (n *Node) bootstrapProblem() error {
	initial, err := n.initialNodes()
	loading := err == nil && proposer(initial).Restoring
	saving := errors.Is(err, errBootstrapping) && n.identity.Cluster.Source() != 0
	if loading || saving {
		return errRestoring
	}
	if errors.Is(err, errSilentPeer) && n.cfg.AutoRecover {
		err = fmt.Errorf("%w; with AutoRecover, dead addresses are ignored after ReplaceAfter", err)
	}

	// A peer that has failed to load the backup is silent now, which is only the symptom.
	for _, p := range n.peers.list {
		if r := p.report; err != nil && r != nil && r.State == protocol.Closed && r.Restoring {
			return fmt.Errorf("peer %s stopped while it was restoring the backup, and has the cause in its error: %w", r.Addr, err)
		}
	}
	return cmp.Or(err, errBootstrapping)
}

// logWaiting occasionally logs the reason why the node has not joined a cluster.
func (n *Node) logWaiting() {
	err := n.Topology().Waiting
	if err == nil || n.now%stallTimeout != 3*ElectionTimeout {
		return
	}

	args := []any{"reason", err.Error()}
	if errors.Is(err, errSilentPeer) && n.now > stallTimeout && n.cfg.Dir == nil && !n.cfg.AutoRecover {
		args = append(args, "remedy", "start the other nodes; if they all keep crashing, so that the data is lost, "+
			"stop all nodes, as with kubectl scale --replicas 0, and start them again")
	}
	overdue := n.now > stallTimeout && !errors.Is(err, errRestoring)
	n.log(asynclog.WarnIf(overdue), "waiting to join a cluster", args...)
}
