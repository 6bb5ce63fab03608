package node

import (
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// A group is a node's member of one shard's Raft group.
type group struct {
	node   *Node
	shard  int
	member uint64
	epoch  uint64
	raft   *raft.RawNode
	log    raftLog
	data   *replica
	lead   *leadership // nil unless the member is the leader

	state       disk.State // the latest, which may not be on disk yet
	stored      disk.State // the latest on disk
	storedAt    Ticks
	last        entryID       // the end of the log, which may not be on disk yet
	applied     entryID       // the last entry that was submitted to data
	config      *pb.ConfState // the members as of applied, or nil; reports and snapshots share it
	configEntry entryID       // the entry or snapshot that config comes from
	rounds      uint64        // the number of rounds started
	writes      int           // writes that wait for the disk
	unsynced    int           // calls of storeCommit whose write is not on disk yet

	leaderSeen   Ticks
	campaignAt   Ticks
	abstainUntil Ticks // the member does not campaign before this time
	voteAt       Ticks // nor does it vote before this one
	snapshots    snapshots

	unchallenged Ticks // the last time at which the group had a majority, or no node was in another epoch

	sums           *checksums // of the entries that the copy has applied
	replayEnd      uint64     // the commit index with which the member started
	removalChecked uint64     // the index up to which the log matches one that has removed the member
	record         quarantineRecord

	corruption string // see quarantine
	touched    bool   // Raft may have output
	recovering bool   // see beginRecovery
	appliedAll bool   // a recovery has submitted the rest of the log to the copy
	replaced   bool   // the node has a newer member of the shard
}

type entryID struct{ term, index uint64 }

// advance sets id to that of the last of the entries, if there are any.
func (id *entryID) advance(entries []*pb.Entry) {
	if n := len(entries); n > 0 {
		*id = entryID{entries[n-1].GetTerm(), entries[n-1].GetIndex()}
	}
}

// CorruptionRemedy ends the message of an error about a corrupt directory.
const CorruptionRemedy = "if the other nodes are healthy, move the directory away and start this node again"

// suspended reports whether Raft no longer runs.
func (g *group) suspended() bool { return g.recovering || g.corruption != "" }

// receive handles a message from another member.
func (g *group) receive(msg *pb.Message) {
	// A message for a former member on this node relies on a log and a vote that this member does not have.
	if msg.GetTo() != g.member || g.suspended() || !g.accepts(msg) {
		return
	}

	// The check must come before Raft sees the message. Raft panics at a commit index beyond its log, and acknowledges
	// an append below its commit index without comparing any entries.
	g.checkLog(msg)
	if g.suspended() || !g.checkAttached(msg) {
		return
	}

	if msg.GetType() == pb.MsgAppResp && g.lead != nil && msg.GetTerm() == g.lead.term {
		g.lead.follower(msg.GetFrom()).compared = !msg.GetReject()
	}
	if msg.GetType() == pb.MsgHeartbeatResp {
		g.checkConfirmation(msg)
	}
	g.step(msg)

	// Only after the step does Raft know whether the sender is the current leader. A deposed one must not delay an
	// election.
	if t := msg.GetType(); t == pb.MsgApp || t == pb.MsgHeartbeat || t == pb.MsgSnap {
		if s := g.raft.BasicStatus(); s.Lead == msg.GetFrom() && s.GetTerm() == msg.GetTerm() {
			g.voteAt = 0
			g.resetElectionTimer()
		}
	}
}

// accepts reports false for a message that would lengthen a full queue, or that refers to entries that cannot exist.
func (g *group) accepts(m *pb.Message) bool {
	switch m.GetType() {
	case pb.MsgHeartbeat, pb.MsgHeartbeatResp:
		// Heartbeats add no entries, so a member whose disk has failed can still confirm reads.
		return true
	case pb.MsgAppResp:
		// Raft would record the index as the follower's progress without checking it.
		return m.GetIndex() <= g.last.index
	case pb.MsgApp:
		// Dropping is safe, because the leader repeats entries until they are acknowledged.
		return g.node.writer.fault == "" && !g.congested()
	case pb.MsgPreVote, pb.MsgVote:
		return g.node.writer.fault == "" && g.node.now >= g.voteAt
	}
	return g.node.writer.fault == ""
}

// congested reports whether too many entries wait for the disk or for the copy.
func (g *group) congested() bool {
	return g.node.writer.bytes > maxBacklog || g.data.backlog.Load() > maxBacklog
}

func (g *group) step(m *pb.Message) {
	_ = g.raft.Step(m) // fails only for a response from a former member
	g.touched = true
}

// advance handles Raft's output until there is none.
func (g *group) advance() {
	if g.suspended() {
		return
	}

	// A call on the fork asks for a round without touching Raft.
	if !g.touched && !g.lead.wantsRound() {
		return
	}

	for {
		// The check precedes every Ready, so that a leadership never observes the output of another term. It may also
		// start a round, which gives Raft more output.
		g.checkLeadership()
		if !g.raft.HasReady() {
			break
		}
		g.handleReady(g.raft.Ready())
	}
	g.touched = false

	if g.lead != nil {
		g.lead.whenIdle()
	}
}

func (g *group) handleReady(rd raft.Ready) {
	if g.lead != nil {
		g.lead.observe(&rd)
	}

	// Raft attaches votes and acknowledgements to the MsgStorageAppend that they must wait for. The other messages may
	// leave at once, so a leader writes its entries in parallel with its followers.
	for _, m := range rd.Messages {
		switch m.GetType() {
		case pb.MsgStorageAppend:
			g.store(m)
		case pb.MsgStorageApply:
			// The responses let Raft begin the next membership change, so the previous one must have taken effect. The
			// data may lag behind, because forks, snapshots and barriers queue up after it; see replica.
			g.apply(m.GetEntries())
			g.deliver(m.GetResponses())
		case pb.MsgSnap:
			g.sendSnapshot(m)
		default:
			g.send(m)
		}
	}
}

// apply applies committed entries. Membership changes take effect at once, and data changes in the background.
func (g *group) apply(entries []*pb.Entry) {
	for i, e := range entries {
		if e.GetType() == pb.EntryConfChangeV2 {
			change := new(pb.ConfChangeV2)
			must(proto.Unmarshal(e.GetData(), change))
			g.config = g.raft.ApplyConfChange(change)
			g.node.changed = true
			g.configEntry.advance(entries[:i+1])

			// g.state already covers this entry, because Raft puts a MsgStorageAppend before a MsgStorageApply.
			g.storeCommit()
		}
	}

	g.data.applyAndSum(entries, g.sums)
	g.applied.advance(entries)
	g.snapshots.unsaved += sizeOf(entries)
}

// deliver sends the messages that waited for a storage operation.
func (g *group) deliver(responses []*pb.Message) {
	for _, m := range responses {
		if m.GetTo() == g.member {
			g.step(m)
		} else {
			g.send(m)
		}
	}
}

func (g *group) send(m *pb.Message) {
	if g.lead != nil && !g.lead.shouldSend(m) {
		return
	}
	if m.GetType() == pb.MsgApp && !g.attachHistory(m) {
		return
	}

	// Entries have their own lane, so that large ones do not delay heartbeats and cause an election. MsgTimeoutNow
	// shares it, and so does not overtake the appends that carry the latest commit index.
	lane := transport.Control
	if m.GetType() == pb.MsgApp || m.GetType() == pb.MsgTimeoutNow {
		lane = transport.Bulk
	}

	if to := protocol.NodeOf(m.GetTo()); to != g.node.id { // otherwise it is for a former member on this node
		msg := protocol.Message{Kind: protocol.KindRaft, Shard: g.shard, Epoch: g.epoch, Raft: m}
		g.node.send(g.node.peer(to), lane, &msg)
	}
}

// reportUnreachable makes a leader stop streaming entries to a node until it answers.
func (g *group) reportUnreachable(id protocol.NodeID) {
	for member := range members(g.config) {
		if g.lead != nil && protocol.NodeOf(member) == id {
			g.raft.ReportUnreachable(member)
		}
	}
}

func (g *group) tick(topo *Topology) {
	g.touched = true
	g.compareReports(topo)
	g.storeQuarantine()

	// The first two cases apply to a suspended member too, or a quarantined one would never be replaced. Both replace
	// g, which must not touch the copy or the disk afterwards: those belong to the new member.
	switch s := &topo.shards[g.shard]; {
	case g.yield(topo):
		return
	case g.obsolete(s) && g.mayDelete():
		g.discard(s.epoch)
		return
	case g.recovering:
		g.continueRecovery()
		return
	case g.suspended():
		return
	case g.lead != nil:
		// Only a leader ticks Raft, for its heartbeats and its check of the quorum; see tickElection.
		g.lead.tick(topo)
		g.raft.Tick()
		g.resetElectionTimer()
	default:
		g.tickElection(topo)
	}

	g.log.compact()
	g.checkpointNewStart()
	g.checkpoint()
	g.storeIdleCommit()
}

func (g *group) report() protocol.Copy {
	c := protocol.Copy{
		Member:      g.member,
		Epoch:       g.epoch,
		Term:        g.state.Term,
		LastTerm:    g.last.term,
		LastIndex:   g.last.index,
		Applied:     g.applied.index,
		Config:      g.config,
		ConfigTerm:  g.configEntry.term,
		ConfigIndex: g.configEntry.index,
		Keys:        max(g.data.eng.Len(0), 0),
		Memory:      max(g.data.eng.Memory(), 0),
		Busy:        g.unsynced > 0 || g.data.backlog.Load() > maxBacklog/4,
	}
	c.Corruption = g.corruption
	c.Diverged = g.corruption == diverged
	c.ChecksumStart, c.Checksum = g.sums.latest()
	c.Level = uint64(g.data.eng.FeatureLevel())
	if l := g.lead; l != nil {
		c.Serving = l.phase == serving
		c.Incoming = l.incoming
		c.Probation = l.probation
		c.Progress = l.progress
		c.Sent = l.sentBytes()
	}
	return c
}
