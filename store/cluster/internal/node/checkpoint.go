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
		if !g.suspended() {
			unsaved += g.snapshots.unsaved
		}
	}
	return data, unsaved
}

// planCheckpoint requests a checkpoint if the log has outgrown the data, or has too many small segments.
func (n *Node) planCheckpoint() {
	c := &n.checkpoints
	size := n.cfg.Dir.Size()
	fragments := n.cfg.Dir.Fragments()

	// Growth is measured from the low point, because a checkpoint may not free the whole log. The remainder would
	// otherwise trigger one checkpoint after another.
	c.logSize = min(c.logSize, size)
	c.fragments = min(c.fragments, fragments)

	data, _ := n.usage()
	outgrown := size-c.logSize > max(n.cfg.CheckpointBytes, data)
	fragmented := fragments-c.fragments > disk.MaxFragments
	if outgrown || fragmented {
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

	// A batch waits only for a checkpoint that is expected to succeed, or it could wait forever. A batch without
	// entries, such as a vote, needs almost no space.
	return bytes > 0 && spare < 0 && slices.ContainsFunc(n.groups, (*group).checkpointing)
}

// checkpointing reports whether a snapshot is due and expected to succeed.
func (g *group) checkpointing() bool { return g.snapshots.due && !g.suspended() && !g.saveFails() }

// checkpointNewStart requests a snapshot if the checksums have adopted another start. A restart would otherwise undo
// that, just when the copy must be compared.
func (g *group) checkpointNewStart() {
	s := &g.snapshots
	start, _ := g.sums.latest()
	if g.node.cfg.Dir != nil && start != s.savedStart && g.applied.index > s.saved {
		s.due = true
	}
}

// checkpoint saves a snapshot if one is due.
func (g *group) checkpoint() {
	if !g.checkpointing() || !g.canSave() {
		return
	}

	c := &g.node.checkpoints
	s := &g.snapshots

	// Entries that are applied while the file is written are not in the snapshot, and must remain counted as unsaved.
	covered := g.snapshots.unsaved
	g.saveSnapshot(func(saved disk.Snapshot) {
		s.due = false
		s.saved = saved.Meta.GetIndex()
		s.unsaved = max(s.unsaved-covered, 0)

		// The write cannot go to the front of the queue yet, because a batch may be in progress.
		update := &disk.Update{Shard: g.shard, Snapshot: &saved}
		c.saved = append(c.saved, write{group: g, checkpoint: true, update: update})
	})
}

// queueCheckpoints puts the saved snapshots at the front of the writer's queue, ahead of entries that may not fit yet.
// That order is valid because a snapshot covers only entries that are on disk. No batch may be in progress.
func (n *Node) queueCheckpoints() {
	for _, w := range n.checkpoints.saved {
		g := w.group
		snapshot := w.update.Snapshot
		if g.replaced {
			// The new member's reset may be on disk already. This snapshot would then give it the old member's data.
			n.discardFile(snapshot.File)
			continue
		}

		// The update overtakes the queued entries, so it carries the state that is on disk. The latest commit index
		// may refer to those entries, and after a crash it would lie beyond the end of the log.
		g.writes++
		w.update.State = g.stored
		n.writer.queue = slices.Insert(n.writer.queue, 0, w)

		// Raft cannot restart with a commit index below its snapshot. Each update overwrites the whole state, so the
		// overtaken ones are raised as well as the checkpoint's own. A reset replaces the snapshot too.
		for _, queued := range n.writer.queue {
			if u := queued.update; queued.group == g && u != nil && !u.Reset {
				u.State.Commit = max(u.State.Commit, snapshot.Meta.GetIndex())
			}
		}
	}
	n.checkpoints.saved = nil
}
