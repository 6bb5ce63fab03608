package node

import (
	"context"
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store/cluster/internal/journal"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A leadership is the life of one fork. It ends with the Raft term, or earlier if a round fails. A member that is still
// the leader then begins another.
type leadership struct {
	*group
	term    uint64
	phase   phase
	fork    *engine.Engine   // nil before serving
	journal *journal.Journal // nil before serving and after sealing
	options *engine.Config   // the configuration that fork has inherited

	readOnlyAt uint64 // the index of a read-only fork, or 0; see serveReads
	levelLimit uint64 // see limitLevel
	watchdog   watchdog

	roundIndex  uint64 // the entry of the round in flight; 0 if it has none, or none yet
	roundStart  Ticks
	lastRead    uint64 // the last read-only round that was confirmed
	lastReadAt  Ticks
	readContext []byte // the Context of the heartbeats for unconfirmed reads, or nil; see checkConfirmation
	barriers    []barrier

	successor   uint64               // the member that leadership is transferred to
	incoming    uint64               // see protocol.Copy
	probation   bool                 // see protocol.CopyExtension
	changeIndex uint64               // the entry of the last proposed membership change
	followers   map[uint64]*follower // by member
	progress    []protocol.Progress
	commits     [ElectionTimeout / 2]uint64 // the commit index at each recent tick
}

// A phase is a step in the life of a leadership. Those after serving hand the shard over without failing any call.
type phase uint8

const (
	catchingUp   phase = iota // applying the log
	forking                   // copying the data
	serving                   // running commands
	draining                  // waiting for the running commands
	drained                   // waiting to start the last round
	sealing                   // waiting for the last round
	transferring              // waiting for the successor's election
)

// A barrier is a caller that waits until the copy has applied an entry.
type barrier struct {
	index uint64
	done  chan<- error
}

// checkLeadership follows a change of Raft's role or term. On a leader, it then ends and starts rounds.
func (g *group) checkLeadership() {
	status := g.raft.BasicStatus()
	leader := status.RaftState == raft.StateLeader

	// This must precede the test of the commit index below. In a later term, another leader's entry may have been
	// committed at roundIndex, and the round's callers would be told that their lost writes had succeeded.
	if l := g.lead; l != nil {
		deposed := !leader || status.GetTerm() != l.term
		transferFailed := l.phase == transferring && status.LeadTransferee == raft.None
		forkStale := l.readOnlyAt != 0 && status.GetCommit() > l.readOnlyAt
		if deposed || transferFailed || forkStale {
			g.endLeadership()
		}
	}
	if !leader {
		return
	}

	if g.lead == nil {
		now := g.node.now
		g.lead = &leadership{
			group:     g,
			term:      status.GetTerm(),
			followers: map[uint64]*follower{},
			watchdog:  watchdog{commit: status.GetCommit(), committed: now, applied: now, served: now},
		}
		for i := range g.lead.commits {
			g.lead.commits[i] = status.GetCommit()
		}
	}

	// Only one round is in flight, so ending it first lets the next one start at once. Its callers need not wait for
	// the copy to apply the entry, because the fork already has their writes.
	l := g.lead
	if l.roundIndex != 0 && status.GetCommit() >= l.roundIndex {
		l.commitRound()
	}
	if l.wantsRound() {
		l.startRound()
	}
}

// endLeadership discards the fork, if there is one. Calls whose rounds have not been committed fail.
func (g *group) endLeadership() {
	l := g.lead
	if l == nil {
		return
	}

	g.lead = nil
	g.node.changed = true
	for _, b := range l.barriers {
		b.done <- engine.ErrNotLeader
	}

	if l.journal != nil {
		// The fork leaves the view before its calls fail, so that their retries are not routed to it again.
		g.node.withdraw(g.shard)
		l.journal.Abort()
		g.node.broker.reportGap() // the last round may still be committed, but its messages are dropped

		// Close waits for the running transactions, which the loop must not do.
		g.node.spawn(func() error {
			l.fork.Close()
			return nil
		})
	}
}

// abandon ends the leadership although the member is still Raft's leader.
func (l *leadership) abandon(reason string) {
	l.node.log(asynclog.Routine, "uncommitted calls failed", "shard", l.shard, "reason", reason)
	l.endLeadership()
}

// whenIdle is called when Raft has no more output, so that l.last is the true end of the log.
func (l *leadership) whenIdle() {
	// The fork needs the whole log, not only the committed part. The rest will be committed ahead of the fork's
	// records, which would then be replayed on other data than they were computed from. An unfinished restore may
	// start over, which would lose the writes to the shards that it has finished.
	if l.phase == catchingUp && l.applied == l.last && !l.node.restore.uncommitted {
		l.startFork(nil)
	}

	// l.applied counts entries that have only been submitted to the copy, so the answer queues up after them.
	for len(l.barriers) > 0 && l.barriers[0].index <= l.applied.index {
		done := l.barriers[0].done
		l.barriers = l.barriers[1:]
		l.data.submit(func() error {
			done <- nil
			return nil
		})
	}
}

// addBarrier sends nil to done, which must be buffered, once the copy has applied the entries that are committed now.
func (g *group) addBarrier(done chan<- error) {
	if g.lead == nil {
		done <- engine.ErrNotLeader
		return
	}
	g.lead.barriers = append(g.lead.barriers, barrier{g.state.Commit, done})
	g.touched = true
}

// serveReads forks the committed data if failed disks keep the rest of the log from being committed. Heartbeats need no
// disk, so a majority can still confirm reads. The fork ends at the next commit, before any later round.
func (l *leadership) serveReads(t *Topology) {
	// Until an entry of its own term is committed, a leader's commit index may lack writes that its predecessor has
	// acknowledged.
	if l.phase != catchingUp || l.applied == l.last || l.applied != (entryID{l.term, l.state.Commit}) {
		return
	}

	if reason := t.diskOutage(l.shard); reason != "" {
		l.readOnlyAt = l.applied.index
		l.startFork(arg.Error{Code: "CLUSTERDOWN", Text: fmt.Sprintf("Shard %d is read-only: %s", l.shard, reason)})
	}
}

// startFork creates the fork in the background. If readOnly is not nil, writes fail with it.
func (l *leadership) startFork(readOnly error) {
	node := l.node
	front := l.node.cfg.Front
	l.phase = forking

	// As a job of the copy, Fork sees exactly the entries up to l.applied.
	l.data.submit(func() error {
		fork := l.data.eng.Fork(front.Clock())
		keep := context.AfterFunc(node.ctx, fork.Close) // a stopped loop does not call the posted function
		node.post(func() {
			nodeStopped := !keep()

			// The leadership may have ended, or begun a transfer, while the data was copied.
			if nodeStopped || l.lead != l || l.phase != forking {
				fork.Close()
				return
			}

			// The next refresh finds the new phase and puts the fork in the view. By then it must have its limits and
			// its journal, without which calls would not wait for a majority.
			l.fork = fork
			l.journal = journal.New(front.Clock(), &node.broker, node.signal)
			l.inheritOptions()
			l.limitLevel(node.Topology())
			fork.Lead(l.journal, l.journal, front.Log(), readOnly)
			l.phase = serving
			node.changed = true
		})
		return nil
	})
}

func (l *leadership) inheritOptions() {
	if front := l.node.cfg.Front; l.options != front.Config() {
		l.options = front.Config()
		l.fork.InheritConfig(front, l.node.cfg.Shards)
	}
}

// wantsRound reports whether a round should start now. l may be nil.
func (l *leadership) wantsRound() bool {
	if l == nil || l.journal == nil || l.journal.InFlight() {
		return false
	}

	// A handover needs its last round even if no caller waits for it.
	if l.phase == drained {
		return true
	}

	// Holding a round back lets the journal fill up, which makes writers wait.
	return l.journal.Wanted() && !l.congested()
}

func (l *leadership) startRound() {
	// Only a round that is taken after the fork has closed covers every call, so only that one may seal the journal.
	if l.phase == drained {
		l.phase = sealing
	}

	// The counter belongs to the group, so a late confirmation for an earlier leadership matches no round of this one.
	l.rounds++
	l.roundStart = l.node.now

	// The fork already has the changes of these records, and later calls build on them. If they cannot be proposed,
	// the whole fork must be discarded.
	data := l.journal.Take()
	switch {
	case len(data) == 0:
		// Another leader may have been elected unnoticed, so even reads need an answer from a majority.
		l.raft.ReadIndex(binary.BigEndian.AppendUint64(nil, l.rounds))
	case l.readOnlyAt != 0:
		l.abandon("the shard is read-only")
	case len(data) > maxEntryBytes:
		l.abandon("concurrent transactions changed more than 1 GiB")
	default:
		if err := l.raft.Propose(data); err != nil {
			l.abandon("Raft dropped the proposal")
		}
	}
}

// observe finds the entry or the confirmation of the round in flight in Raft's output.
func (l *leadership) observe(rd *raft.Ready) {
	// This does not depend on a round, because Raft also awaits the confirmation of a read that was abandoned.
	for _, m := range rd.Messages {
		if m.GetType() == pb.MsgHeartbeat {
			l.readContext = m.GetContext()
		}
	}

	if l.journal == nil || !l.journal.InFlight() {
		return
	}

	// Propose does not return the index. Only rounds add normal entries with data, and only one is in flight.
	for _, e := range rd.Entries {
		if e.GetType() == pb.EntryNormal && len(e.GetData()) > 0 {
			l.roundIndex = e.GetIndex()
		}
	}

	// A confirmation of an earlier round does not show that the member was still the leader when these calls ran.
	for _, read := range rd.ReadStates {
		if binary.BigEndian.Uint64(read.RequestCtx) == l.rounds {
			// Responses after the majority's do not count, so that shouldSend picks the fastest members next time.
			l.readContext = nil
			l.lastRead = l.rounds
			l.lastReadAt = l.node.now
			l.commitRound()
		}
	}
}

func (l *leadership) commitRound() {
	l.roundIndex = 0
	if l.phase != sealing {
		l.journal.Commit()
		return
	}

	// Without a journal, endLeadership has nothing to abort and reports no gap. The transfer had to wait for this
	// round, because Raft drops proposals during a transfer.
	l.journal.Seal()
	l.journal = nil
	l.fork = nil
	l.transfer()
}

// handOver transfers leadership to a voter, after the calls in progress have been committed.
func (l *leadership) handOver(successor uint64) {
	n := l.node
	fork := l.fork
	l.successor = successor
	if l.phase != serving {
		// There is no fork yet, and so no call to wait for.
		l.transfer()
		return
	}

	// The fork leaves the view before it closes, so that the calls that it rejects are not routed to it again. The new
	// phase keeps refresh from putting it back. Rounds continue for the calls that are running.
	l.phase = draining
	n.changed = true
	n.withdraw(l.shard)
	n.spawn(func() error {
		fork.Close()
		n.post(func() { l.phase = drained })
		return nil
	})
}

func (l *leadership) transfer() {
	l.phase = transferring
	l.raft.TransferLeader(l.successor)
}

func (l *leadership) tick(t *Topology) {
	if l.checkProgress(t) {
		return
	}

	if l.journal != nil {
		if reason := l.failure(t); reason != "" {
			l.abandon(reason)
			return
		}
		l.inheritOptions()
		l.limitLevel(t)
		l.journal.Flush()
	}

	// Both calls precede reconcile. A read-only shard cannot commit a membership change, and successors relies on
	// progress that was measured with the same topology.
	l.serveReads(t)
	l.measureProgress(t)
	if l.phase <= serving && l.readOnlyAt == 0 {
		l.reconcile(t)
	}
}

// failure returns the reason why the fork must be abandoned, or the empty string.
func (l *leadership) failure(t *Topology) string {
	waited := l.node.now - l.roundStart
	switch {
	case l.fork.Failure() != nil:
		// The fork may hold a partial change that no record describes.
		return "a panic interrupted a write"
	case l.fork.ExceededFeatureLimit():
		return "an older node appeared during the first use of a feature that it lacks"
	case !l.journal.InFlight():
	case waited > stallTimeout, waited > ElectionTimeout && !t.hasMajority(l.shard, (*nodeInfo).healthy):
		return "no majority stored them in time"
	}
	return ""
}
