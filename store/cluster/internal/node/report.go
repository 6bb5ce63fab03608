package node

import (
	"slices"

	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// report returns the current state of this node.
func (n *Node) report() *protocol.Report {
	n.peers.reportSeq++
	report := &protocol.Report{
		Identity:   n.identity,
		Seq:        n.peers.reportSeq,
		Addr:       n.cfg.Addr,
		State:      n.state,
		Durable:    n.cfg.Dir != nil,
		Everywhere: n.cfg.Everywhere,
		Fault:      n.writer.fault,
		Copies:     make([]protocol.Copy, len(n.groups)),
		Effects:    n.cfg.MaxLevel,
		Joining:    n.bootstrapping.joining,
		Extension:  n.extension(),
	}

	// Peers that have only accepted the cluster are listed too, so that initial nodes with partial lists of seeds meet.
	for _, p := range n.peers.list {
		accepted := p.reachable && n.inCluster(p) && p.report.Phase != protocol.Searching
		if accepted && len(report.Peers) < protocol.MaxNodes {
			report.Peers = append(report.Peers, p.report.Addr)
			if p.report.State != protocol.Up {
				report.Departing = append(report.Departing, p.id)
			}
		}
	}

	for i, g := range n.groups {
		report.Copies[i] = g.report()
	}
	return report
}

func (n *Node) extension() protocol.Extension {
	young := n.now-n.bootstrapping.since < probation && !slices.Contains(n.identity.Cluster.Founders, n.id)
	e := protocol.Extension{
		NonVoter:    n.cfg.NonVoter,
		AutoRecover: n.cfg.AutoRecover,
		Young:       young,
		Added:       young && n.bootstrapping.since > 0,
		WasReady:    n.wasReady,
		Unreliable:  n.now < n.stall.unreliableUntil,
		Level:       n.level(),
		Published:   n.broker.sent,
		Version:     n.cfg.Version,
		HasBackup:   n.cfg.LoadBackup != nil,
		Restoring:   n.restore.loading || n.restore.data != nil || n.restore.uncommitted,
		Empty:       n.empty(),
		Younger:     n.youngerCluster(),
	}
	if n.now < n.stall.listedUntil {
		e.Stall = n.stall.cause
	}
	return e
}

// sendReport sends each peer the node's report.
func (n *Node) sendReport() {
	t := n.Topology()
	for _, p := range n.peers.list {
		if !p.connected && !p.reachable {
			continue
		}
		n.send(p, transport.Control, &protocol.Message{Kind: protocol.KindReport, Report: t.self})
		n.broker.sendSeq(p)
	}
}
