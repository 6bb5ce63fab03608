package node

import (
	"bytes"
	"io"
	"maps"
	"sync/atomic"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A follower is the state with which a leader omits unnecessary messages to one member. Raft treats them as lost.
type follower struct {
	sentAfter uint64 // the index that precedes the last sent entries
	resendAt  Ticks  // when those entries may be sent again

	confirmed uint64 // the last read-only round that it confirmed in time
	compared  bool   // it has accepted an append, and so needs no history; see attachHistory

	failures   int // consecutive snapshots that failed
	snapshotAt Ticks
	sent       atomic.Uint64 // the most bytes that an attempt to send a snapshot has written
}

// maxFailures is the number of failed snapshots after which a leader prefers another node for a move.
const maxFailures = 3

func (l *leadership) follower(member uint64) *follower {
	if l.followers[member] == nil {
		// Member IDs are not reused, so the map would grow for as long as the leadership lasts.
		maps.DeleteFunc(l.followers, func(member uint64, _ *follower) bool {
			_, c := l.node.Topology().copyOf(l.shard, member)
			return c == nil && !isMember(l.config, member)
		})
		l.followers[member] = new(follower)
	}
	return l.followers[member]
}

// shouldSend reports whether m is worth sending. It records entries as sent, so it must be called once per message.
func (l *leadership) shouldSend(m *pb.Message) bool {
	now := l.node.now
	switch {
	case len(m.GetEntries()) > 0:
		return l.shouldSendEntries(m)
	case m.GetType() != pb.MsgHeartbeat:
		return true
	case len(m.GetContext()) > 0: // within a tick, the majority that confirmed the last read confirms the next one too
		return now != l.lastReadAt || l.follower(m.GetTo()).confirmed == l.lastRead
	default: // the heartbeats of an idle shard travel with the node's reports
		return now%reportInterval == 0 || now-l.roundStart < ElectionTimeout || l.applied != l.last ||
			!l.caughtUp(m.GetTo())
	}
}

// checkConfirmation records a response to a heartbeat if it confirms the latest read. It removes the Context of any
// other response, which must not reach Raft.
func (g *group) checkConfirmation(m *pb.Message) {
	// Raft takes the Context for the number of reads that the member confirms, and does not check it. A short one
	// makes Raft panic, and one that is too high would confirm reads that have not begun. Ignoring the confirmation
	// of an earlier read loses nothing, because that of the latest covers it.
	l := g.lead
	if l == nil || m.GetTerm() != l.term || len(l.readContext) == 0 || !bytes.Equal(m.GetContext(), l.readContext) {
		m.Context = nil
		return
	}
	l.follower(m.GetFrom()).confirmed = l.rounds
}

// shouldSendEntries reports false for entries that have just been sent, or that the receiver cannot store. Raft would
// repeat them at every response to a heartbeat, and so after every read. Entries that it accepts count as sent.
func (l *leadership) shouldSendEntries(m *pb.Message) bool {
	const bytesPerTick = 4 << 20
	n := l.node
	f := l.follower(m.GetTo())
	justSent := m.GetIndex() == f.sentAfter && n.now < f.resendAt
	if justSent || n.Topology().node(protocol.NodeOf(m.GetTo())).Fault != "" {
		return false
	}

	f.sentAfter = m.GetIndex()
	f.resendAt = n.now + 1 + Ticks(sizeOf(m.GetEntries())/bytesPerTick)
	return true
}

// snapshotFailed delays the next snapshot, with exponential backoff.
func (f *follower) snapshotFailed(now Ticks) {
	f.snapshotAt = now + ElectionTimeout<<min(f.failures, 4)
	f.failures++
}

// failing reports whether the member has repeatedly failed to receive a snapshot.
func (l *leadership) failing(member uint64) bool {
	f := l.followers[member]
	return f != nil && f.failures >= maxFailures
}

// sentBytes returns the value of protocol.CopyExtension.Sent.
func (l *leadership) sentBytes() (sum uint64) {
	for _, f := range l.followers {
		sum += f.sent.Load()
	}
	return sum
}

// A progressWriter updates follower.sent while it writes a snapshot.
type progressWriter struct {
	to       io.Writer
	follower *follower
	written  uint64
}

func (w *progressWriter) Write(p []byte) (n int, err error) {
	const step = 64 << 10 // a chunk of a snapshot can be very large
	for n < len(p) && err == nil {
		var written int
		written, err = w.to.Write(p[n:min(n+step, len(p))])
		n += written
		w.written += uint64(written)

		// A repeated attempt counts only once it gets further than the earlier ones. A transfer that always fails
		// would otherwise look like progress, and keep a closing node waiting forever.
		if w.written > w.follower.sent.Load() {
			w.follower.sent.Store(w.written)
		}
	}
	return n, err
}
