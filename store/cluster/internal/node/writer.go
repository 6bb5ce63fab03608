package node

import (
	"errors"
	"io/fs"
	"log/slog"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/disk"
)

// A writer queues the updates of all groups, and writes them in batches with one sync each. A batch that fails stays in
// the queue and is retried, so a member never acknowledges anything that is not on disk.
type writer struct {
	queue   []write
	bytes   int64 // of the entries in queue
	busy    bool
	since   Ticks  // when the last batch began
	fault   string // see protocol.Report
	logSize int64  // the smallest size of the log since the last checkpoint began
}

// A write is a change to a group's stored state, and the actions that must wait for it.
type write struct {
	group     *group
	update    *disk.Update // nil if the write only waits for earlier ones
	then      func()       // may be nil
	entries   []pb.Entry
	responses []pb.Message
}

// store handles a MsgStorageAppend.
func (g *group) store(m *pb.Message) {
	old := g.state
	if s := (pb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}); !raft.IsEmptyHardState(s) {
		g.state = s
	}
	if g.state.Vote != raft.None && (g.state.Vote != old.Vote || g.state.Term != old.Term) {
		g.resetElectionTimer()
	}
	w := write{group: g, entries: m.Entries, responses: m.Responses}
	// A new commit index alone is not worth a sync. It is stored with the next entry, or by storeCommit.
	if m.Snapshot != nil || g.node.cfg.Dir != nil && raft.MustSync(g.state, old, len(m.Entries)) {
		w.update = &disk.Update{Shard: g.shard, State: g.state, Entries: m.Entries}
	}
	if m.Snapshot != nil {
		w.then = g.acceptSnapshot(m.Snapshot.Metadata, w.update)
	}
	g.last.advance(m.Entries)
	g.node.persist(w)
}

// storeCommit writes the commit index after a membership change. Otherwise the member would restart with the former
// voters, whose majority may no longer exist.
func (g *group) storeCommit() {
	g.unsynced++
	g.node.persist(write{group: g, update: &disk.Update{Shard: g.shard, State: g.state}, then: func() {
		g.unsynced--
		g.node.changed = true
	}})
}

// persist finishes w once its update and all earlier ones of its group are durable.
func (n *Node) persist(w write) {
	if n.cfg.Dir == nil || w.update == nil && w.group.writes == 0 {
		w.finish()
		return
	}
	w.group.writes++
	n.writer.queue = append(n.writer.queue, w)
	n.writer.bytes += sizeOf(w.entries)
}

func (w *write) finish() {
	if w.group.replaced {
		return
	}
	if w.then != nil {
		w.then()
	}
	w.group.log.append(w.entries)
	w.group.deliver(w.responses)
}

// startWrite writes the queued updates in the background, unless a batch is in progress or has just failed.
func (n *Node) startWrite() {
	w := &n.writer
	if w.busy || len(w.queue) == 0 || w.fault != "" && n.now-w.since < ElectionTimeout/2 {
		return
	}
	count, updates := len(w.queue), make([]disk.Update, 0, len(w.queue))
	for _, queued := range w.queue {
		if queued.update != nil {
			updates = append(updates, *queued.update)
		}
	}
	w.busy, w.since = true, n.now
	n.spawn(func() error {
		err := n.cfg.Dir.Write(updates)
		if errors.Is(err, fs.ErrInvalid) { // a retry cannot help
			return err
		}
		n.post(func() { n.endWrite(count, err) })
		return nil
	})
}

// endWrite handles the result of writing the first count items of the queue.
func (n *Node) endWrite(count int, err error) {
	w := &n.writer
	if w.busy = false; err != nil {
		n.setFault(err.Error())
		return
	}
	n.setFault("")
	for count < len(w.queue) && w.queue[count].update == nil {
		count++
	}
	for _, done := range w.queue[:count] {
		done.group.writes--
		w.bytes -= sizeOf(done.entries)
		done.finish()
	}
	w.queue = slices.Delete(w.queue, 0, count)
}

func (n *Node) setFault(fault string) {
	switch {
	case (fault == "") == (n.writer.fault == ""):
		return
	case fault == "":
		n.log(slog.LevelInfo, "the disk works again")
	default:
		n.log(slog.LevelError, "cannot write to the disk", "error", fault)
	}
	n.writer.fault, n.changed = fault, true
}

// tickDisk detects a stalled disk, and requests a checkpoint of all shards when the log has outgrown their data.
func (n *Node) tickDisk() {
	w := &n.writer
	if n.cfg.Dir == nil {
		return
	}
	if w.busy && n.now-w.since > stallTimeout {
		n.setFault("a write has not finished within ten election timeouts")
	}
	size, data := n.cfg.Dir.Size(), int64(0)
	for _, r := range n.copies {
		data += r.eng.Memory()
	}
	if w.logSize = min(w.logSize, size); size-w.logSize > max(n.cfg.CheckpointBytes, data) {
		w.logSize = size
		for _, g := range n.groups {
			g.snapshots.due = g.applied.index > g.snapshots.saved
		}
	}
}
