package repl

import (
	"context"
	"io"
	"os"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate"
)

// A transfer sends one snapshot, as an RDB file, to all replicas that requested a full sync before the snapshot
// began.
type transfer struct {
	transferFormat
	node   *Node
	cancel context.CancelFunc
	users  int              // number of replicas; guarded by Node.mu
	pipes  []*io.PipeWriter // one per replica, in a diskless sync

	ready      chan struct{} // closed when the fields below are set
	err        error
	at         effect.ReplInfo
	ancestry   Ancestry
	position   int64
	functions  bool
	moduleKeys bool
	file       *os.File // nil in a diskless sync
	size       int64
}

// transferFormat holds the parameters that replicas must have in common to share a transfer.
type transferFormat struct {
	version  propagate.Version
	leaveOut bool
	modules  bool
	direct   bool // diskless: sent while it is produced, with an EOF mark
	noKeys   bool
}

// minSyncDelay is the minimum time that a transfer waits for other replicas to join.
const minSyncDelay = 20 * time.Millisecond

// joinTransfer adds p to a pending full sync of the same format, or starts a new one. n.mu must be held.
func (n *Node) joinTransfer(p *Replica) {
	f := transferFormat{version: p.version(), direct: n.config.Diskless && p.EndMark, noKeys: p.NoKeys}
	f.modules = p.hasModules() || p.RDBOnly || p.NoKeys
	switch {
	case p.RDBOnly, p.NoKeys:
		f.version = propagate.Redis88
	case n.config.LeaveOut && n.link == nil:
		f.version = n.config.Version
		f.leaveOut = true
	}
	i := slices.IndexFunc(n.transfers, func(t *transfer) bool { return t.transferFormat == f })
	if i < 0 {
		ctx, cancel := context.WithCancel(context.Background())
		t := &transfer{transferFormat: f, node: n, cancel: cancel, ready: make(chan struct{})}
		delay := max(n.config.SyncDelay, minSyncDelay)
		i = len(n.transfers)
		n.transfers = append(n.transfers, t)
		n.inBackground(func() { t.run(ctx, delay) })
	}
	p.state = Waiting
	p.from = n.transfers[i]
	p.from.users++
	if f.direct {
		in, out := io.Pipe()
		p.content = in
		p.from.pipes = append(p.from.pipes, out)
	}
}

// close prevents further replicas from joining the transfer. Node.mu must be held.
func (t *transfer) close() {
	t.node.transfers = slices.DeleteFunc(t.node.transfers, func(x *transfer) bool { return x == t })
}

// run waits for delay and then writes the RDB file. ctx is canceled when no replica needs the file any more.
func (t *transfer) run(ctx context.Context, delay time.Duration) {
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return
	}
	over := make(chan struct{})
	err := t.node.eng.Contain("replication", func() error {
		_, err := durable.Copy(ctx, t.node.eng, t.onSnapshot, t, func() { close(over) })
		return err
	})
	<-over
	t.node.mu.Lock()
	t.close()
	t.node.mu.Unlock()
	for _, p := range t.pipes {
		p.CloseWithError(err)
	}
	select {
	case <-t.ready:
	default:
		t.err = err
		close(t.ready)
	}
	if t.file != nil {
		<-ctx.Done()
		_ = t.file.Close()
		_ = os.Remove(t.file.Name())
	}
}

// onSnapshot is called, with the whole store locked, when the snapshot for the full sync begins. It makes the
// transfer's replicas receive the replication stream from the current offset, and first starts the stream if
// necessary. It returns a random history ID for the snapshot, as durable.Copy requires.
func (t *transfer) onSnapshot(tx *engine.Tx) (history string) {
	n := t.node
	saved := n.manager != nil && !n.manager.LogOn() && n.manager.StatusAt(tx.Position()).Changes == 0
	n.mu.Lock()
	defer n.mu.Unlock()
	t.close()
	if !n.on && slices.ContainsFunc(n.replicas, func(p *Replica) bool { return p.from == t && !p.RDBOnly }) {
		n.ids.branch(noOffset) // earlier writes are in no stream
		ids := n.ids
		offset := n.log.end
		n.mu.Unlock()
		n.startStream(tx, ids, offset, 0)
		n.mu.Lock()
		n.addControl([]byte(ping)) // at offset 0 a replica would look like one without data
		n.markWrite()              // the PING stands for the writes before the stream
		if saved {
			n.ids.Wrote.Offset = 0 // a restart restores them all, from a snapshot that lacks this id
		}
	}
	t.ancestry = n.ancestry()
	n.writer.ResetDB()
	t.at = effect.ReplInfo{ID: n.ids.ID, Offset: n.log.end, DB: n.db}
	t.position = tx.Position()
	t.functions = len(n.eng.Libraries()) > 0
	t.moduleKeys = tx.HasModuleKeys()
	for _, p := range n.replicas {
		if p.from == t {
			p.attach(n.log.end, SendingSnapshot)
		}
	}
	return replicate.NewHistory()
}

// Create implements durable.Backend. It returns a writer that encodes the snapshot as an RDB file for the replicas.
func (t *transfer) Create(_ context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	if err := t.checkVersion(about); err != nil {
		return nil, err
	}
	if m := t.node.manager; m != nil && m.LogOn() {
		t.node.PersistReplInfo() // the ID must be logged before a replica learns it
	}
	if t.direct {
		close(t.ready)
	} else if err := t.spool(); err != nil {
		return nil, err
	}
	if t.noKeys {
		about.Keys = 0
		about.Timed = 0
	}
	w, err := rdb.NewWriter(t, about, t.options(about))
	if err != nil {
		return nil, err
	}
	return dump{w, t.noKeys}, w.Write(persist.Chunk{Effects: effect.AppendReplInfo(nil, t.at)})
}

// checkVersion returns an error if the snapshot contains data that the replicas' Redis version cannot load.
func (t *transfer) checkVersion(about persist.Snapshot) error {
	const text = "Can't SYNC: %s need Redis %s, and the replica reads the format of Redis %s (see repl-replica-version, repl-leave-out-newer)"
	switch {
	case t.moduleKeys && !t.modules:
		return errModules
	case t.leaveOut:
	case about.Timed > 0 && t.version < propagate.Redis74:
		return asynclog.Errorf(text, "hash field TTLs", propagate.Redis74, t.version)
	case t.functions && t.version < propagate.Redis70:
		return asynclog.Errorf(text, "functions", propagate.Redis70, t.version)
	}
	return nil
}

// options returns the RDB writer options for the replicas' Redis version.
func (f transferFormat) options(about persist.Snapshot) rdb.Options {
	o := rdb.Options{NoFieldDeadlines: f.version < propagate.Redis74}
	switch {
	case f.version < propagate.Redis70:
		o.Version = 9
	case f.version == propagate.Redis70:
		o.Version = 10
	case f.version >= propagate.Redis88: // the oldest encodings that hold all data
	case about.Timed > 0 && !o.NoFieldDeadlines:
		o.Version = 12
	default:
		o.Version = 11
	}
	return o
}

// spool creates a temporary file for the RDB data. Where the system allows, it unlinks the file immediately, so
// that a crash leaves nothing behind.
func (t *transfer) spool() (err error) {
	dir := ""
	if t.node.manager != nil {
		dir = t.node.manager.Dir
	}
	if t.file, err = os.CreateTemp(dir, "sync-*.rdb"); err == nil {
		_ = os.Remove(t.file.Name())
	}
	return err
}

// Write writes RDB data to the temporary file or, in a diskless sync, to each replica.
func (t *transfer) Write(b []byte) (int, error) {
	if !t.direct {
		t.size += int64(len(b))
		return t.file.Write(b)
	}
	for _, p := range t.pipes {
		_, _ = p.Write(b) // fails only if the replica has left
	}
	return len(b), nil
}

// dump adapts an rdb.Writer to persist.SnapshotWriter.
type dump struct {
	*rdb.Writer
	noKeys bool
}

func (d dump) Write(c persist.Chunk) error {
	if d.noKeys {
		in := effect.NewReader(c.Effects)
		c.Effects = nil
		for ef, ok := in.Next(); ok && ef.Op == effect.Library; ef, ok = in.Next() {
			c.Effects = effect.Append(c.Effects, false, ef.Op, 0, ef.Key, nil, ef.Blobs)
		}
	}
	return d.Writer.Write(c)
}

func (d dump) Commit() error { return d.Close() }
func (d dump) Abort() error  { return nil }
