package node

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/store/cluster/internal/disk"
)

// A writer queues the updates of all groups, and writes them in batches with one sync each. A batch that fails stays in
// the queue and is retried, so a member never acknowledges anything that is not on disk.
type writer struct {
	queue []write
	bytes int64 // of the entries in queue
	busy  bool
	since Ticks  // when the last batch began
	fault string // see protocol.Report
	full  bool   // the fault is a lack of space
}

// A write is a change to a group's stored state, and the actions that must wait for it.
type write struct {
	group      *group
	update     *disk.Update // nil if the write only waits for earlier ones
	then       func()       // may be nil
	entries    []*pb.Entry
	responses  []*pb.Message
	checkpoint bool // see queueCheckpoints
}

// store handles a MsgStorageAppend.
func (g *group) store(msg *pb.Message) {
	// Raft leaves the state in the message empty if it has not changed.
	old := g.state
	if s := (disk.State{Term: msg.GetTerm(), Vote: msg.GetVote(), Commit: msg.GetCommit()}); s != (disk.State{}) {
		g.state = s
	}

	// A member that has just voted gives the candidate time to win before it campaigns itself.
	voteChanged := g.state.Vote != old.Vote || g.state.Term != old.Term
	if voteChanged && g.state.Vote != raft.None {
		g.resetElectionTimer()
	}

	w := write{group: g, entries: msg.GetEntries(), responses: msg.GetResponses()}
	// A new commit index alone is not worth a sync. It is stored with the next entry, by storeCommit or
	// by storeIdleCommit.
	moreThanCommit := voteChanged || len(msg.GetEntries()) > 0
	mustSync := g.node.cfg.Dir != nil && moreThanCommit
	if msg.GetSnapshot() != nil || mustSync {
		w.update = &disk.Update{Shard: g.shard, State: g.state, Entries: msg.GetEntries()}
	}

	// acceptSnapshot moves g.last to the snapshot, so it comes before the entries that follow the snapshot.
	if msg.GetSnapshot() != nil {
		w.then = g.acceptSnapshot(msg.GetSnapshot().GetMetadata(), w.update)
	}
	g.last.advance(msg.GetEntries())
	g.node.persist(w)
}

// storeCommit writes the commit index after a membership change. Otherwise the member would restart with the former
// voters, whose majority may no longer exist.
func (g *group) storeCommit() {
	// The member reports itself as busy until the write is durable, which keeps the leader from removing a former
	// voter too early; see knowsVoters.
	g.unsynced++
	g.node.persist(write{group: g, update: &disk.Update{Shard: g.shard, State: g.state}, then: func() {
		g.unsynced--
		g.node.changed = true
	}})
}

// storeIdleCommit writes a commit index that no entry has followed. A node that restarts without a leader, as on a full
// disk, would otherwise not apply the last entries.
func (g *group) storeIdleCommit() {
	if n := g.node; g.hasUnstoredCommit() && n.now-g.storedAt >= ElectionTimeout {
		n.persist(write{group: g, update: &disk.Update{Shard: g.shard, State: g.state}})
	}
}

func (g *group) hasUnstoredCommit() bool {
	// While writes are pending, the commit index may refer to entries that are not on disk. StoreCommits bypasses the
	// queue, and Raft cannot restart with a commit index beyond its log.
	return g.node.cfg.Dir != nil && g.writes == 0 && g.state.Commit > g.stored.Commit
}

// StoreCommits writes the commit indexes that are not on disk yet, if the disk allows it. The node must have stopped,
// and its tasks must have ended.
func (n *Node) StoreCommits() {
	var updates []disk.Update
	for _, g := range n.groups {
		if g.hasUnstoredCommit() {
			updates = append(updates, disk.Update{Shard: g.shard, State: g.state})
		}
	}
	if len(updates) > 0 && errors.Is(context.Cause(n.ctx), engine.ErrClosed) { // after a failure, the state is suspect
		_ = n.cfg.Dir.Write(updates) // the next leader sends them anyway
	}
}

// persist finishes w once its update and all earlier ones of its group are durable.
func (n *Node) persist(w write) {
	// A write without an update must still wait its turn. Its responses may acknowledge entries, or repeat a vote,
	// that an earlier write has yet to make durable.
	nothingToAwait := w.update == nil && w.group.writes == 0
	if n.cfg.Dir == nil || nothingToAwait {
		w.finish()
		return
	}

	w.group.writes++
	n.writer.queue = append(n.writer.queue, w)
	n.writer.bytes += sizeOf(w.entries)
}

func (w *write) finish() {
	// The copy belongs to the new member now, and the old one must not vote or acknowledge any more.
	if w.group.replaced {
		return
	}

	// w.then may install a snapshot, which empties the log, so it precedes the entries. The responses come last: they
	// make Raft drop its own copy of the entries, and read them from the log.
	if w.then != nil {
		w.then()
	}
	w.group.log.append(w.entries)
	w.group.deliver(w.responses)
}

// startWrite writes queued updates in the background, unless a batch is in progress, has just failed, or must wait.
func (n *Node) startWrite() {
	writer := &n.writer
	if n.cfg.Dir == nil || writer.busy {
		return
	}
	if writer.fault != "" && n.now-writer.since < ElectionTimeout/2 {
		return
	}

	// The queue may be reordered only now, between batches, because endWrite identifies a batch by its length.
	n.queueCheckpoints()
	if started := n.continuePurge(); started {
		return
	}
	count, bytes := writer.nextBatch(n.cfg.Dir.Free() / 8)
	if count == 0 {
		return
	}

	// A checkpoint never waits, because it frees the space that the other writes wait for.
	if !writer.queue[0].checkpoint {
		if wait := n.mustAwaitCheckpoint(bytes); wait {
			return
		}
	}

	// The task gets its own slice, because the loop keeps appending to the queue.
	updates := make([]disk.Update, 0, count)
	for _, queued := range writer.queue[:count] {
		if queued.update != nil {
			updates = append(updates, *queued.update)
		}
	}

	writer.busy = true
	writer.since = n.now
	n.checkpoints.waited = 0
	n.spawn(func() error {
		err := n.cfg.Dir.Write(updates)
		if errors.Is(err, fs.ErrInvalid) || errors.Is(err, vfs.ErrReplaced) { // a retry cannot help
			return err
		}
		n.post(func() { n.endWrite(count, err) })
		return nil
	})
}

// nextBatch returns the number of queued items to write together, and the bytes of their entries. Only a single item
// may exceed limit. Checkpoints are written alone, so that they need almost no space.
func (w *writer) nextBatch(limit int64) (count int, bytes int64) {
	for ; count < len(w.queue); count++ {
		size := sizeOf(w.queue[count].entries)
		if count > 0 && (bytes+size > limit || w.queue[count].checkpoint != w.queue[0].checkpoint) {
			break
		}
		bytes += size
	}
	return count, bytes
}

// endWrite handles the result of writing the first count items of the queue.
func (n *Node) endWrite(count int, err error) {
	writer := &n.writer
	writer.busy = false
	writer.full = vfs.IsFull(err)
	if err != nil {
		// Raft hands out each entry only once, so the batch stays in the queue, with its responses unsent.
		n.setFault(err.Error())
		return
	}
	n.setFault("")

	// Writes without an update that directly follow the batch were waiting only for it, and need no sync of their own.
	for count < len(writer.queue) && writer.queue[count].update == nil {
		count++
	}

	// Raft requires the responses in the order of its requests.
	for _, done := range writer.queue[:count] {
		done.group.writes--
		if done.update != nil {
			done.group.stored = done.update.State
			done.group.storedAt = n.now
		}
		writer.bytes -= sizeOf(done.entries)
		done.finish()
	}
	writer.queue = slices.Delete(writer.queue, 0, count)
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
	n.writer.fault = fault
	n.changed = true
}

// tickDisk detects a stalled disk, and requests a checkpoint if one is needed.
func (n *Node) tickDisk() {
	w := &n.writer
	if n.cfg.Dir == nil {
		return
	}

	// A node whose disk hangs still answers heartbeats. The fault makes it give up its leadership, and tells the other
	// leaders not to count on it.
	if w.busy && n.now-w.since > stallTimeout {
		n.setFault("a write has not finished within ten election timeouts")
	}

	// Writes that are queued while the disk is idle may be waiting for a checkpoint. The count restarts with each
	// batch.
	c := &n.checkpoints
	if len(w.queue) > 0 && !w.busy && w.fault == "" {
		c.waited++
		if c.waited > stallTimeout {
			// With any other kind of fault, saveFails would stop the snapshots that can free the space.
			w.full = true
			n.setFault("the disk is almost full, and writes wait for a snapshot that frees the log")
		}
	}
	n.planCheckpoint()
}
