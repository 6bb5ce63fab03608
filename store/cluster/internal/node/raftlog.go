package node

import (
	"math"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A raftLog holds the end of a group's log in memory. The log on disk is read only at startup.
type raftLog struct {
	*raft.MemoryStorage
	group *group
	grown int64 // estimate of the bytes that the next compaction could drop
}

// sizeOf returns the approximate memory of entries.
func sizeOf(entries []*pb.Entry) (size int64) {
	// An entry, the values of its fields and the pointer to it take about 130 bytes. The rest allows for the headers
	// of the frame that its data may alias.
	const entryOverhead = 208
	for _, e := range entries {
		size += entryOverhead + int64(len(e.GetData()))
	}
	return size
}

// Snapshot implements raft.Storage. It returns only metadata; sendSnapshot reads the data.
func (l *raftLog) Snapshot() (*pb.Snapshot, error) {
	// Raft tries again later after this error, and panics at any other.
	if !l.group.canExport() {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &pb.Snapshot{Metadata: l.group.metadata()}, nil
}

func (l *raftLog) append(entries []*pb.Entry) {
	must(l.Append(entries))
	l.grown += sizeOf(entries)
}

// between returns the entries from first to last, inclusive.
func (l *raftLog) between(first, last uint64) []*pb.Entry {
	if first > last {
		return nil
	}
	entries, err := l.Entries(first, last+1, math.MaxUint64)
	must(err)
	return entries
}

// compact drops the applied entries beyond RetainBytes. A leader keeps more for a member that is catching up, until a
// new snapshot would be smaller and the entries exceed 4*maxBacklog.
func (l *raftLog) compact() {
	g := l.group
	retain := l.group.node.cfg.RetainBytes
	if l.grown < retain/2 {
		return
	}

	// Dropping entries does not have to wait for a checkpoint. The disk has its own log, and a member that needs them
	// gets a snapshot of the copy, which covers all applied entries.
	first, err := l.FirstIndex()
	must(err)
	entries := l.between(first, g.applied.index)
	needed := l.firstNeeded(first)
	limit := max(4*maxBacklog, g.data.eng.Memory())

	// Unapplied entries cannot be dropped yet, so they count toward the next compaction. The reset precedes the scan
	// below, which may raise grown to force a retry.
	l.grown = sizeOf(l.unapplied())

	var size int64
	for i := len(entries) - 1; i >= 0; i-- {
		size += sizeOf(entries[i : i+1])
		switch {
		case size <= retain:
		case entries[i].GetIndex() < needed || size > limit:
			must(l.Compact(entries[i].GetIndex()))
			return
		default:
			l.grown = retain // try again, even if the shard becomes idle
		}
	}
}

// unapplied returns the stored entries that have not been applied.
func (l *raftLog) unapplied() []*pb.Entry {
	last, err := l.LastIndex()
	must(err)
	return l.between(l.group.applied.index+1, last)
}

// firstNeeded returns the index of the first entry that a leader has yet to send to a healthy member. A member
// that lacks entries before oldest needs a snapshot instead.
func (l *raftLog) firstNeeded(oldest uint64) uint64 {
	g := l.group
	first := uint64(math.MaxUint64)
	if g.lead != nil {
		g.raft.WithProgress(func(member uint64, _ raft.ProgressType, p tracker.Progress) {
			if p.State != tracker.StateProbe {
				// Next runs ahead of the acknowledgements, and the entries in flight may have to be sent again. A
				// member that is receiving a snapshot needs the entries after it, or it would need another one.
				p.Next = max(p.Match, p.PendingSnapshot) + 1
			}
			if p.Next >= oldest && g.node.Topology().node(protocol.NodeOf(member)).healthy() {
				first = min(first, p.Next)
			}
		})
	}
	return first
}
