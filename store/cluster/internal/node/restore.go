package node

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/plan"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A cluster that starts from a backup has at most Copies initial nodes, which are the voters of every shard. One of
// them, the source, begins its logs with the data of the backup. The others begin as empty members, which vote but do
// not campaign. The source is therefore elected, and Raft sends its data to the others as snapshots. The first entry
// after a snapshot is committed only when a majority has both, and no shard serves before that has happened in all
// shards.
//
// A source that restarts before it is Active reads the backup again, and after that it continues from its directory.
// If a source in memory is lost too early, the other nodes are empty and bootstrap another cluster; see rejoin.go.

// restoredIndex is the index of the source's first snapshots. It differs from that of an empty cluster, so that Raft
// cannot take the empty copy of an initial node that has been downgraded for the same data.
const restoredIndex = 2

// restore is the state of a node's start from a backup.
type restore struct {
	loading     bool
	data        []*engine.Engine // by shard; nil unless the backup is loaded and not yet installed
	uncommitted bool             // this is an initial node, and it does not know that a majority has the data
}

var errRestoring = errors.New("waiting for the backup to be restored")

// loadBackup reports whether the backup is loaded. If not, it starts to load it. A failure stops the node.
func (n *Node) loadBackup() (loaded bool) {
	if n.restore.data != nil || n.restore.loading {
		return n.restore.data != nil
	}

	n.restore.loading = true
	n.changed = true
	n.spawn(func() error {
		data, err := n.readBackup()
		n.post(func() {
			switch {
			case n.identity.Phase == protocol.Active:
				// A living cluster has appeared meanwhile.
			case err != nil:
				n.Fail(fmt.Errorf("cluster: %w", err))
				return // the node's last report shows that it was loading
			default:
				n.restore.data = data
			}
			n.restore.loading = false
			n.stale = true
		})
		return nil
	})
	return false
}

// readBackup returns the initial data of each shard. It runs in the background.
func (n *Node) readBackup() ([]*engine.Engine, error) {
	if n.cfg.LoadBackup == nil {
		return nil, errors.New("cannot repeat the interrupted restore: Options.InitialBackup is not set")
	}

	data := make([]*engine.Engine, len(n.copies))
	for shard, r := range n.copies {
		data[shard] = r.eng.NewTemp()
	}
	if err := n.cfg.LoadBackup(n.ctx, data); err != nil {
		return nil, fmt.Errorf("cannot start from the backup: %w", err)
	}
	return data, nil
}

// restoredMember returns the initial state of the source's member of a shard with the given voters, which
// must include the source.
func (n *Node) restoredMember(voters []protocol.NodeID) *disk.Shard {
	s := n.firstMember(voters)
	s.Snapshot.Meta.Index = new(uint64(restoredIndex))
	s.State.Commit = restoredIndex
	return s
}

// saveBackup stores data as the source's members in cluster c, and returns their states. It runs in the background,
// while the node has no groups that could write to the directory.
func (n *Node) saveBackup(c protocol.Cluster, data []*engine.Engine) (map[int]*disk.Shard, error) {
	stored := map[int]*disk.Shard{}
	var updates []disk.Update
	for shard, initial := range plan.Initial(c) {
		s := n.restoredMember(initial.Voters)
		stored[shard] = s
		if n.cfg.Dir == nil {
			continue
		}

		snap, err := data[shard].TrySnapshot()
		if err != nil {
			return nil, err
		}
		s.Snapshot.File, err = n.cfg.Dir.SaveSnapshot(func(w io.Writer) error { return n.WriteSnapshot(w, snap) })
		snap.Close()
		if err != nil {
			return nil, err
		}
		updates = append(updates, *resetTo(shard, s))
	}

	if n.cfg.Dir == nil {
		return stored, nil
	}
	return stored, n.cfg.Dir.Write(updates)
}

// discardUnfinishedRestore deletes the data of a source that stopped before it was Active. The node may join another
// cluster, and must not find that data there after a further crash.
func (n *Node) discardUnfinishedRestore(stored map[int]*disk.Shard) error {
	var updates []disk.Update
	for _, shard := range slices.Sorted(maps.Keys(stored)) {
		updates = append(updates, *resetTo(shard, &disk.Shard{Member: n.id.FirstMember()}))
	}
	return n.cfg.Dir.Write(updates)
}

// trackRestore notes when a majority of every shard has the data of the backup.
func (n *Node) trackRestore(t *Topology) {
	if !n.restore.uncommitted {
		return
	}

	// Members are replaced only after the restore. An initial node that restarts later may lack a shard whose voters
	// are all down, and must still serve the others.
	n.restore.uncommitted = slices.ContainsFunc(n.groups, func(g *group) bool {
		return g.member == n.id.FirstMember() && max(t.shards[g.shard].applied, g.state.Commit) <= restoredIndex
	})
	if !n.restore.uncommitted {
		t.self.Restoring = false
		n.changed = true
		if t.joined > 0 {
			n.log(slog.LevelInfo, "backup restored")
		}
	}
}

// awaitsRestore reports whether the cluster waits for its backup to be committed.
func (t *Topology) awaitsRestore() bool {
	served := slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool { return n.WasReady })
	if t.self.Cluster.Source() == 0 || len(t.shards) == 0 || served {
		return false
	}
	return slices.ContainsFunc(t.nodes, func(n *nodeInfo) bool { return n.reachable && n.Restoring })
}

// Restoring returns the reason why the start from a backup has not finished, or nil if none is in progress.
func (t *Topology) Restoring() error { return t.restore }

// restoreProblem returns the reason why a cluster that is restoring does not serve.
func (t *Topology) restoreProblem() error {
	// Empty nodes in memory start over by themselves.
	if !t.self.Durable || len(t.selectShards(t.majorityLost)) == 0 {
		return errRestoring
	}
	return fmt.Errorf("%w: nodes that began the restore are missing; start them again or, if a directory is lost, "+
		"stop all nodes and then start them with empty directories", errRestoring)
}

// awaitsSource reports whether the source is running, but still saving the backup.
func (n *Node) awaitsSource() bool {
	source := n.identity.Cluster.Source()
	if source == 0 || source == n.id {
		return false
	}
	p := n.peer(source)
	return p.reachable && n.inCluster(p) && p.report.Phase != protocol.Active
}
