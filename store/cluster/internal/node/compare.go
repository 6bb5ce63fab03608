package node

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// Raft takes entries with the same index and term for equal. If most directories are rolled back, their members can use
// both again, so copies also compare their checksums (see checksum.go):
//
//   - A leader attaches its history to snapshots, and to appends until the member has accepted one. A returning copy is
//     thus compared before it changes, without a round trip.
//   - Reports hold the latest checksum, which the peers check at each tick.
//   - A member sends its history to a peer that differs, has a later start, or has been removed. A removed copy waits
//     for that before it is deleted.
//
// Of two copies that differ, the one that disagrees with the leader is quarantined. It may still be the right one.

// replaying reports whether the checksums lack entries that were committed before the node started.
func (g *group) replaying() bool {
	_, last := g.sums.latest()
	return last.Index < g.replayEnd
}

// historyFor returns the history for a member, with the ends of the range that it has reported.
func (g *group) historyFor(member uint64) protocol.History {
	return g.bind(g.sums.history(g.reportedRange(member)))
}

// reportedRange returns the range of a member's last reported checksum, or zeros.
func (g *group) reportedRange(member uint64) (from, to uint64) {
	if _, c := g.node.Topology().copyOf(g.shard, member); c != nil {
		return c.ChecksumStart, c.Checksum.Index
	}
	return 0, 0
}

// bind returns h as a history of this member. It is safe for concurrent use.
func (g *group) bind(h protocol.History) protocol.History {
	h.Member = g.member
	h.Epoch = g.epoch
	return h
}

// exportHistory is like historyFor for an export that is submitted next. The result is valid once that has begun.
func (g *group) exportHistory(member uint64) *protocol.History {
	h := new(protocol.History)
	sums := g.sums
	from, to := g.reportedRange(member)
	g.data.submit(func() error {
		*h = g.bind(sums.history(from, to))
		return nil
	})
	return h
}

// restoreHistory sets the checksums of a log that has just been restored from a snapshot.
func (g *group) restoreHistory(h protocol.History) {
	if h.Member != g.member || h.Epoch != g.epoch {
		h = protocol.History{}
	}
	g.sums = newChecksums(g.applied, h)
	g.snapshots.savedStart, _ = g.sums.latest()
}

// attachHistory adds the history to an append that needs it. It reports false if the append must be dropped instead.
func (g *group) attachHistory(m *pb.Message) bool {
	if g.lead != nil && g.lead.follower(m.GetTo()).compared {
		return true
	}

	// This delays no call, because a leader serves only after it has applied its log.
	if g.replaying() {
		return false
	}
	m.Context = g.historyFor(m.GetTo()).Encode()
	return true
}

// checkAttached compares the copy with the sender of an append or a snapshot, and reports whether Raft may see m.
func (g *group) checkAttached(m *pb.Message) bool {
	changesCopy := m.GetType() == pb.MsgApp || m.GetType() == pb.MsgSnap
	if !changesCopy || m.GetTerm() < g.state.Term {
		return true
	}

	var h protocol.History
	switch {
	case len(m.GetContext()) > 0:
		h = protocol.DecodeHistory(m.GetContext())
	case m.GetSnapshot() != nil:
		meta := m.GetSnapshot().GetMetadata()
		h.Checksums = []protocol.Checksum{{Index: meta.GetIndex(), Term: meta.GetTerm()}}
	default:
		return true
	}

	if g.replaying() {
		return false // the leader repeats the message
	}
	if g.contradicts(h) {
		g.quarantine(diverged)
		return false
	}
	return true
}

// contradicts reports whether another member's history proves that the logs differ.
func (g *group) contradicts(h protocol.History) bool {
	if g.sums.contradicts(h.Start, h.Checksums...) {
		return true
	}
	start, own := g.sums.latest()
	if start != h.Start || own.Index != g.applied.index {
		return false
	}

	// A crash can lose the commit index of the last entries. A leader may overwrite those, but one that has the index
	// and term of a committed entry must be that entry. They are hashed in the loop, so large ones are left to the
	// reports.
	var size int64
	entries := g.log.unapplied()
	for i, e := range entries {
		size += sizeOf(entries[i : i+1])
		if size > protocol.MaxAppendBytes {
			break
		}
		own.Sum += hashEntry(e)
		j, found := searchChecksums(h.Checksums, e.GetIndex())
		if found && h.Checksums[j].Term == e.GetTerm() && h.Checksums[j].Sum != own.Sum {
			return true
		}
	}
	return false
}

// differsFrom reports whether another member's report proves that the logs differ.
func (g *group) differsFrom(c *protocol.Copy) bool {
	if c.ChecksumStart == 0 {
		// Even a report without a checksum names one committed entry.
		return g.sums.contradicts(0, protocol.Checksum{Index: c.ConfigIndex, Term: c.ConfigTerm})
	}
	return g.sums.contradicts(c.ChecksumStart, c.Checksum)
}

// peerCopy returns the report of another reachable node's copy in this node's epoch, or nil if it has none.
func (t *Topology) peerCopy(shard int, node *nodeInfo) *protocol.Copy {
	if !node.reachable || node.Report == t.self || t.memberOn(shard, node.Node) == 0 || node.Copies[shard].Applied == 0 {
		return nil
	}
	return &node.Copies[shard]
}

// authoritative reports whether c is the shard's leader, or follows a leader that has no checksums.
func (t *Topology) authoritative(shard int, c *protocol.Copy) bool {
	leader := t.shards[shard].leader
	if leader == nil || c.Corruption != "" {
		return false
	}
	return c == leader || (leader.ChecksumStart == 0 && leader.ProgressOf(c.Member).CaughtUp)
}

// compareReports compares the copy with the latest reports, and sends its history to the peers that need it.
func (g *group) compareReports(t *Topology) {
	if g.applied.index == 0 || g.recovering || g.corruption == diverged {
		return
	}

	start, _ := g.sums.latest()
	for _, node := range t.nodes {
		c := t.peerCopy(g.shard, node)
		if c == nil || c.Diverged {
			continue
		}
		differs := g.differsFrom(c)
		if differs && t.authoritative(g.shard, c) {
			g.quarantine(diverged)
		}
		if g.suspended() {
			continue
		}

		// A leader has every entry of its term, unless the term was used before. The peer cannot tell that from an
		// outdated message.
		beyond := g.lead != nil && c.Checksum.Term == g.lead.term && c.Checksum.Index > g.last.index
		if differs || beyond || c.ChecksumStart > start || !isMember(g.config, c.Member) {
			g.node.send(g.node.peer(node.Node), transport.Control, &protocol.Message{
				Kind:    protocol.KindHistory,
				Shard:   g.shard,
				Epoch:   g.epoch,
				Member:  c.Member,
				History: g.historyFor(c.Member).Encode(),
				Ahead:   beyond,
			})
		}
	}
}

// receiveHistory handles a KindHistory.
func (g *group) receiveHistory(from protocol.NodeID, m *protocol.Message) {
	// The topology lags behind a member that was created in this iteration, which has nothing to compare yet.
	t := g.node.Topology()
	if m.Member != g.member || g.applied.index == 0 || len(t.shards) == 0 {
		return
	}
	h := protocol.DecodeHistory(m.History)
	c := t.peerCopy(g.shard, t.node(from))
	if c == nil || c.Member != h.Member {
		return
	}

	// The checksums grow in the background, so their end is read before they are compared.
	_, own := g.sums.latest()
	if m.Ahead || g.contradicts(h) {
		if t.authoritative(g.shard, c) {
			g.quarantine(diverged)
		}
		return
	}
	g.sums.adopt(h)
	if h.Last().Index >= own.Index && !isMember(c.Config, g.member) {
		g.removalChecked = own.Index
	}
}

// mayDelete reports whether a copy that seems to be removed has been compared with a log that has its removal. A removal
// in a log that has diverged does not count.
func (g *group) mayDelete() bool {
	return g.recovering || g.removalChecked == g.applied.index || !isMember(g.config, g.member)
}
