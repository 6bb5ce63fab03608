package node

import (
	"log/slog"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// Raft assumes that a member keeps what it has synced. A directory that was rolled back breaks that assumption, and
// looks intact. But a member applies only synced entries, so its log can never end before an index that it has once
// reported as applied. Peers remember that index, ignore a member that falls short of it, and tell it so.
//
// Such a member is quarantined: it stops voting and serving, even after a restart, and keeps its files. The leader
// removes it, which needs a majority of the others, and adds the node again.
//
// A member whose applied entries contradict the leader's log (see also compare.go) is quarantined and removed too. But
// it may have acknowledged writes that the majority has lost, so only a recovery deletes its copy.

// Reasons for a quarantine.
const (
	lostEntries = "it lacks log entries that it has acknowledged"
	diverged    = "its log has diverged from the leader's"
)

const divergedRemedy = "either side may have writes that the other lacks; save this copy with " +
	"reside-cluster backup --quarantined --addr NODE FILE, and then recover the cluster to discard it, " +
	"or start a new cluster from that file to keep it"

// A highWater is the highest applied index that a member has reported.
type highWater struct{ member, epoch, applied uint64 }

// recordApplied raises the peer's high-water marks to its latest report.
func (p *peer) recordApplied() {
	if missing := len(p.report.Copies) - len(p.applied); missing > 0 {
		p.applied = append(p.applied, make([]highWater, missing)...)
	}

	for shard, c := range p.report.Copies {
		// A member that has just restarted is busy until the entries that it found are synced.
		if c.Busy {
			continue
		}

		// A new member starts with an empty log, so the mark of its predecessor does not apply to it.
		mark := &p.applied[shard]
		advanced := c.Member == mark.member && c.Applied > mark.applied
		if c.Member > mark.member || advanced {
			*mark = highWater{c.Member, c.Epoch, c.Applied}
		}
	}
}

// rolledBack reports whether the peer's member of a shard has lost entries.
func (p *peer) rolledBack(shard int) bool {
	if p.report == nil || shard >= len(p.report.Copies) {
		return false
	}
	c := &p.report.Copies[shard]
	mark := p.applied[shard]
	return c.Member == mark.member && c.Epoch == mark.epoch && c.LastIndex < mark.applied
}

// trusts reports whether a Raft message from the given run of the peer may be used. Votes count only once that run has
// reported its log.
func (p *peer) trusts(run uint64, m *protocol.Message) bool {
	return !p.rolledBack(m.Shard) && (run == p.run || !isElection(m.Raft.GetType()))
}

func isElection(t pb.MessageType) bool {
	return t == pb.MsgPreVote || t == pb.MsgPreVoteResp || t == pb.MsgVote || t == pb.MsgVoteResp
}

// sendHighWater tells a peer about each of its members that has lost entries.
func (n *Node) sendHighWater(p *peer) {
	for shard, mark := range p.applied {
		if p.rolledBack(shard) {
			n.send(p, transport.Control, &protocol.Message{
				Kind:   protocol.KindApplied,
				Shard:  shard,
				Epoch:  mark.epoch,
				Member: mark.member,
				Index:  mark.applied,
			})
		}
	}
}

// checkHighWater handles a KindApplied. The member checks it again, because the peer may have seen an outdated report.
func (g *group) checkHighWater(m *protocol.Message) {
	if m.Member == g.member && m.Index > g.last.index {
		g.quarantine(lostEntries)
	}
}

// checkLog quarantines the member if a leader's message contradicts its log.
func (g *group) checkLog(m *pb.Message) {
	// A leader sends only indexes that this member has acknowledged.
	if m.GetType() == pb.MsgHeartbeat && m.GetCommit() > g.last.index {
		g.quarantine(lostEntries)
	}

	// Only applied entries are compared, because a leader may overwrite uncommitted ones. A leader of an earlier term
	// proves nothing: its own entries may have been overwritten since.
	if m.GetType() != pb.MsgApp || m.GetTerm() < g.state.Term || m.GetIndex() > g.applied.index {
		return
	}
	at := entryID{m.GetLogTerm(), m.GetIndex()} // the last entry of m that the member has applied
	at.advance(m.GetEntries()[:min(uint64(len(m.GetEntries())), g.applied.index-m.GetIndex())])
	if at == g.applied {
		return
	}

	// The entry may have been compacted. Terms never decrease along a log, so a term above that of the last applied
	// entry is a contradiction even then.
	term, err := g.log.Term(at.index)
	differs := err == nil && term != at.term
	if at.term > g.applied.term || differs {
		g.quarantine(diverged)
	}
}

// quarantine suspends the member. One that has lost entries may later turn out to have diverged too.
func (g *group) quarantine(reason string) {
	if g.recovering || g.corruption == reason || g.corruption == diverged {
		return
	}

	args := []any{"shard", g.shard, "reason", reason}
	if reason == diverged {
		args = append(args, "remedy", divergedRemedy)
	}
	g.node.log(slog.LevelError, "copy is corrupt or has diverged, and is quarantined: it neither votes nor serves", args...)

	if g.corruption == "" {
		// Comparisons and backups need all committed entries, both now and after a restart.
		if g.applied.index < g.replayEnd {
			g.advance()
		}
		g.storeCommit()

		// A suspended member no longer runs checkLeadership, so its fork would stay in the view with its calls waiting.
		g.endLeadership()

		// Local reads must not see the data, but a recovery may find no better copy.
		g.data.hide()
	}
	g.corruption = reason
	g.node.changed = true
	g.storeQuarantine()
}

// A quarantineRecord is the state of the file that makes a quarantine survive a restart.
type quarantineRecord struct {
	stored  string // the reason that is on disk
	writing bool
	retryAt Ticks
}

// restoreQuarantine resumes a quarantine from before the node's start, if there is one.
func (g *group) restoreQuarantine(q disk.Quarantine) {
	switch q {
	case disk.RolledBack:
		g.record.stored = lostEntries
	case disk.Diverged:
		g.record.stored = diverged
	default:
		return
	}
	g.quarantine(g.record.stored)
}

// storeQuarantine records the quarantine in the background, unless it is on disk or an attempt has just failed.
func (g *group) storeQuarantine() {
	n := g.node
	r := &g.record
	reason := g.corruption
	if n.cfg.Dir == nil || r.stored == reason || r.writing || n.now < r.retryAt {
		return
	}

	q := disk.RolledBack
	if reason == diverged {
		q = disk.Diverged
	}
	r.writing = true
	n.spawn(func() error {
		err := n.cfg.Dir.AddQuarantine(g.shard, g.member, q)
		n.post(func() {
			r.writing = false
			if err == nil {
				r.stored = reason
				return
			}
			if r.retryAt == 0 {
				n.log(slog.LevelError, "cannot record the quarantine; repair the disk before this node restarts",
					"shard", g.shard, "error", err)
			}
			r.retryAt = n.now + ElectionTimeout/2
		})
		return nil
	})
}

// corruption returns the reason why a member is quarantined, or the empty string.
func (t *Topology) corruption(shard int, member uint64) string {
	if id := protocol.NodeOf(member); member != 0 && t.memberOn(shard, id) == member {
		return t.node(id).Copies[shard].Corruption
	}
	return ""
}
