package node

import (
	"maps"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A follower holds the limits that a leader puts on its retries to one member. Raft itself retries at every response
// to a heartbeat, and so after every read.
type follower struct {
	sentAfter uint64 // the index that precedes the last sent entries
	resendAt  Ticks  // when those entries may be sent again

	failures   int // consecutive snapshots that failed
	snapshotAt Ticks
}

// maxFailures is the number of failed snapshots after which a leader prefers another node for a move.
const maxFailures = 3

func (l *leadership) follower(member uint64) *follower {
	if l.followers[member] == nil {
		maps.DeleteFunc(l.followers, func(member uint64, _ *follower) bool {
			_, c := l.node.Topology().copyOf(l.shard, member)
			return c == nil && !isMember(&l.config, member)
		})
		l.followers[member] = new(follower)
	}
	return l.followers[member]
}

// shouldSend reports false for entries that have just been sent, or that the receiver cannot store.
func (l *leadership) shouldSend(m *pb.Message) bool {
	const bytesPerTick = 4 << 20
	n, f := l.node, l.follower(m.To)
	if m.Index == f.sentAfter && n.now < f.resendAt || n.Topology().node(protocol.NodeOf(m.To)).Fault != "" {
		return false
	}
	f.sentAfter, f.resendAt = m.Index, n.now+1+Ticks(sizeOf(m.Entries)/bytesPerTick)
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
