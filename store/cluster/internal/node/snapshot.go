package node

import (
	"context"
	"errors"
	"io"
	"strings"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// snapshots is the state of a group's snapshots.
type snapshots struct {
	exporting   bool
	saveAt      Ticks // the earliest time of the next attempt to save, after a failure
	backupUntil Ticks // the same, after a backup was in the way
	failedAt    Ticks
	failure     string // the reason why the last export failed, or empty
	due         bool   // a checkpoint is wanted
	saved       uint64 // the index of the snapshot on disk
	savedStart  uint64 // the start of the checksums beside it
	unsaved     int64  // bytes of the applied entries after that snapshot
	retryFree   int64  // the free space at which a failed save is repeated before saveAt
	received    *receivedSnapshot
}

// metadata describes a snapshot that is submitted to the copy now.
func (g *group) metadata() *pb.SnapshotMetadata {
	return &pb.SnapshotMetadata{Index: new(g.applied.index), Term: new(g.applied.term), ConfState: g.config}
}

// restore makes the log begin at a stored snapshot.
func (g *group) restore(meta *pb.SnapshotMetadata) {
	must(g.log.ApplySnapshot(&pb.Snapshot{Metadata: meta}))
	g.applied = entryID{meta.GetTerm(), meta.GetIndex()}
	g.config = meta.GetConfState()
	g.snapshots.saved = meta.GetIndex()
	g.configEntry = g.applied
	g.snapshots.unsaved = 0
	g.restoreHistory(protocol.History{})
}

func (g *group) canExport() bool {
	return !g.snapshots.exporting && g.node.exports < maxExports
}

func (g *group) canSave() bool {
	return g.canExport() && g.node.now >= g.snapshots.backupUntil && !g.saveFails()
}

// saveFails reports whether an attempt to save a snapshot is expected to fail. A snapshot may still fit on a disk that
// has no room for the next entries.
func (g *group) saveFails() bool {
	n := g.node
	s := &g.snapshots
	diskBroken := n.writer.fault != "" && !n.writer.full
	if diskBroken {
		return true
	}
	return n.now < s.saveAt && n.cfg.Dir.Free() < s.retryFree
}

// export takes a snapshot of the copy at g.applied, and passes it to consume in the background. It then calls done in
// the loop. action describes the purpose in messages.
func (g *group) export(action string, consume func(*engine.Snapshot) error, done func(error)) {
	node := g.node
	s := &g.snapshots
	s.exporting = true
	node.exports++

	finish := func(err error) {
		s.exporting = false
		s.failure = ""
		node.exports--
		if err == nil {
			node.cfg.Front.Log().Resolved("cannot " + action)
		}
		if err != nil && err != engine.ErrSnapshotInProgress { // otherwise a backup is running
			s.failure = "cannot " + action + ": " + err.Error()
			s.failedAt = node.now
			node.log(asynclog.Retrying, "cannot "+action, "shard", g.shard, "error", err.Error())
		}
		done(err)
	}

	// The snapshot is opened in a job, so that it has exactly the entries up to g.applied. It is consumed in a
	// separate task, so that the copy keeps applying entries. For the same reason the job does not wait for a backup.
	g.data.submit(func() error {
		snap, err := g.data.eng.TrySnapshot()
		node.spawn(func() error {
			// An engine has only one open snapshot, so this one is closed before finish allows the next export.
			if err == nil {
				err = consume(snap)
				snap.Close()
			}
			node.post(func() { finish(err) })
			return nil
		})
		return nil
	})
}

// saveSnapshot writes the copy to a new file. If that succeeds, it calls done, which must persist an update that names
// the file.
func (g *group) saveSnapshot(done func(disk.Snapshot)) {
	n := g.node

	// The metadata is read now, not when the file is complete. With a later index, a restart would skip entries that
	// the file lacks.
	saved := disk.Snapshot{Meta: g.metadata()}
	g.snapshots.saveAt = 0
	history := g.exportHistory(0)
	g.export("save a snapshot", func(snap *engine.Snapshot) (err error) {
		saved.File, err = n.cfg.Dir.SaveSnapshot(func(w io.Writer) error { return n.WriteSnapshot(w, snap) })
		if err != nil {
			return err
		}
		return n.cfg.Dir.SaveSums(saved.File, history.Encode())
	}, func(err error) {
		switch {
		case err == engine.ErrSnapshotInProgress:
			g.snapshots.backupUntil = n.now + 1
		case err != nil:
			g.snapshots.saveAt = n.now + stallTimeout
			g.snapshots.retryFree = n.cfg.Dir.Free() + spaceMargin
		case g.replaced:
			// An update that named the file would give the new member the old one's data.
			n.discardFile(saved.File)
		default:
			g.snapshots.savedStart = history.Start
			done(saved)
		}
	})
}

// discardFile deletes a snapshot file that no update has named. It does nothing for the empty name.
func (n *Node) discardFile(file string) {
	if file != "" {
		n.spawn(func() error {
			n.cfg.Dir.Discard(file)
			return nil
		})
	}
}

// WriteSnapshot writes a snapshot of a copy in the format of package snapshot. It uses one processor, because the node
// is serving meanwhile.
func (n *Node) WriteSnapshot(to io.Writer, snap *engine.Snapshot) error {
	out, err := snapshot.NewWriter(to, persist.Snapshot{
		History:   strings.Repeat("0", 32),
		Clock:     n.cfg.Front.Now(),
		Databases: 1,
		Keys:      snap.Keys,
		Parts:     snap.Parts(),
		Timed:     snap.FieldTTLHashes,
	}, snapshot.Options{})
	if err != nil {
		return err
	}

	for part := range snap.Parts() {
		err := snap.Export(n.ctx, part, func(keys int, effects []byte) error {
			return out.Write(persist.Chunk{Part: part, Keys: keys, Effects: effects})
		})
		if err != nil {
			return err
		}
	}

	return out.Close()
}

// load reads a snapshot into a temporary engine. name identifies it in errors. It is safe for concurrent use.
func (r *replica) load(ctx context.Context, from io.Reader, name string) (*engine.Engine, error) {
	in, err := snapshot.NewReader(from, snapshot.Options{Name: name})
	if err != nil {
		return nil, err
	}
	return durable.LoadTemp(ctx, r.eng, in, nil)
}

// loadFile is like load for a file in the node's directory. The empty name stands for no data.
func (r *replica) loadFile(ctx context.Context, file string) (*engine.Engine, error) {
	if file == "" {
		return r.eng.NewTemp(), nil
	}
	f, err := r.node.cfg.Dir.OpenSnapshot(file)
	if err != nil {
		return nil, err
	}
	data, err := r.load(ctx, f, file)
	return data, errors.Join(err, f.Close())
}
