package node

import (
	"slices"

	"github.com/residedb/reside/store/cluster/internal/disk"
)

// A checkpoint saves a snapshot of each shard, so that the log on disk can be truncated. It needs space before it frees
// any, so the log must never take that space: on a small disk checkpoints start early, and entries wait for them.

// spaceMargin is the space that a checkpoint needs besides its data: for headers, a new segment and the manifest.
const spaceMargin = 1 << 20

// checkpoints is the state of a node's checkpoints.
type checkpoints struct {
	logSize   int64   // the smallest size of the log since the last checkpoint began
	fragments int64   // the same for the number of its fragments
	saved     []write // the snapshots that have been saved but not queued
	waited    Ticks   // how long the next batch has waited for a checkpoint
}

// usage returns the size of the node's data, and the bytes of the log that a checkpoint would make obsolete. Both are
// sizes in memory, which exceed those on disk.
func (n *Node) usage() (data, unsaved int64) {
	for _, g := range n.groups {
		data += g.data.eng.Memory()
		unsaved += g.snapshots.unsaved
	}
	return data, unsaved
}

// planCheckpoint requests a checkpoint if the log has outgrown the data, or has too many small segments.
func (n *Node) planCheckpoint() {
	c := &n.checkpoints
	size := n.cfg.Dir.Size()
	fragments := n.cfg.Dir.Fragments()
	c.logSize = min(c.logSize, size)
	c.fragments = min(c.fragments, fragments)
	if data, _ := n.usage(); size-c.logSize > max(n.cfg.CheckpointBytes, data) || fragments-c.fragments > disk.MaxFragments {
		n.requestCheckpoint()
	}
}

func (n *Node) requestCheckpoint() {
	n.checkpoints.logSize = n.cfg.Dir.Size()
	n.checkpoints.fragments = n.cfg.Dir.Fragments()
	for _, g := range n.groups {
		g.snapshots.due = g.applied.index > g.snapshots.saved
	}
}

// mustAwaitCheckpoint reports whether entries of the given size would take space that a checkpoint needs. It starts a
// checkpoint once the log has used half of the remaining space, so that entries rarely have to wait.
func (n *Node) mustAwaitCheckpoint(bytes int64) bool {
	data, unsaved := n.usage()
	spare := n.cfg.Dir.Free() - data - spaceMargin - 2*bytes // the entries may also add to the data
	if spare >= n.cfg.Dir.Size() {
		return false
	}
	worthwhile := unsaved > max(data, spaceMargin)/4
	if worthwhile && !slices.ContainsFunc(n.groups, (*group).checkpointing) {
		n.requestCheckpoint()
	}
	for _, g := range n.groups {
		g.checkpoint()
	}
	return bytes > 0 && spare < 0 && slices.ContainsFunc(n.groups, (*group).checkpointing)
}

// checkpointing reports whether a snapshot is due and expected to succeed.
func (g *group) checkpointing() bool { return g.snapshots.due && !g.suspended() && !g.saveFails() }

// checkpoint saves a snapshot if one is due.
func (g *group) checkpoint() {
	if !g.checkpointing() || !g.canSave() {
		return
	}
	c := &g.node.checkpoints
	s := &g.snapshots
	covered := g.snapshots.unsaved
	g.saveSnapshot(func(saved disk.Snapshot) {
		s.due = false
		s.saved = saved.Meta.Index
		s.unsaved = max(s.unsaved-covered, 0)
		c.saved = append(c.saved, write{group: g, checkpoint: true, update: &disk.Update{Shard: g.shard, Snapshot: &saved}})
	})
}

// queueCheckpoints puts the saved snapshots at the front of the writer's queue, ahead of entries that may not fit yet.
// That order is valid because a snapshot covers only entries that are on disk. No batch may be in progress.
func (n *Node) queueCheckpoints() {
	for _, w := range n.checkpoints.saved {
		g := w.group
		snapshot := w.update.Snapshot
		if g.replaced {
			n.discardFile(snapshot.File)
			continue
		}
		g.writes++
		w.update.State = g.stored
		n.writer.queue = slices.Insert(n.writer.queue, 0, w)
		for _, queued := range n.writer.queue { // Raft cannot restart with a commit index below its snapshot
			if u := queued.update; queued.group == g && u != nil && !u.Reset {
				u.State.Commit = max(u.State.Commit, snapshot.Meta.Index)
			}
		}
	}
	n.checkpoints.saved = nil
}
