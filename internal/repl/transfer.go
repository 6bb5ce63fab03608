package repl

import (
	"context"
	"io"
	"os"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/rdbfile"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/persist"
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
	functions  bool
	moduleKeys bool
	file       *os.File // nil in a diskless sync
	size       int64
}

// transferFormat holds the parameters that replicas must have in common to share a transfer.
type transferFormat struct {
	version  redisver.Version
	leaveOut bool
	modules  bool
	direct   bool // diskless: sent while it is produced, with an EOF mark
	noKeys   bool
	reader   transferReader
}

// A transferReader is the kind of program that loads a transfer.
type transferReader uint8

const (
	replicaOfVersion transferReader = iota // a replica that needs the format of transferFormat.version
	anyServer                              // a client saves the file, as redis-cli --rdb does
	residePeer
)

// minSyncDelay is the minimum time that a transfer waits for other replicas to join.
const minSyncDelay = 20 * time.Millisecond

// joinTransfer adds replica to a pending full sync of the same format, or starts a new one. n.mu must be held.
func (n *Node) joinTransfer(replica *Replica) {
	format := transferFormat{
		version: replica.version(),
		modules: replica.hasModules() || replica.RDBOnly || replica.NoKeys,
		direct:  n.config.Diskless && replica.EndMark,
		noKeys:  replica.NoKeys,
	}
	switch {
	case replica.RDBOnly, replica.NoKeys:
		format.version = propagate.Redis88
		format.reader = anyServer
	case n.config.LeaveOut && n.link == nil:
		// The snapshot must omit the same data as the stream, which is encoded for the configured version.
		format.version = n.config.Version
		format.leaveOut = true
	case replica.Name != "" && format.version >= propagate.Redis88:
		format.reader = residePeer
	}

	i := slices.IndexFunc(n.transfers, func(t *transfer) bool { return t.transferFormat == format })
	if i < 0 {
		ctx, cancel := context.WithCancel(engine.WithTask(context.Background(), task))
		t := &transfer{transferFormat: format, node: n, cancel: cancel, ready: make(chan struct{})}
		delay := max(n.config.SyncDelay, minSyncDelay)
		i = len(n.transfers)
		n.transfers = append(n.transfers, t)
		n.inBackground(func() { t.run(ctx, delay) })
	}

	// The transfer's goroutine takes n.mu before it reads the pipes, so it cannot miss this replica.
	replica.state = Waiting
	replica.from = n.transfers[i]
	replica.from.users++
	if format.direct {
		in, out := io.Pipe()
		replica.content = in
		replica.from.pipes = append(replica.from.pipes, out)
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

	// Copy may return while a call of Create or Write is still running. Those calls use t.ready, t.file and the pipes,
	// so the cleanup waits for over.
	over := make(chan struct{})
	err := t.node.eng.Contain(task, func() error {
		_, err := durable.Copy(ctx, t.node.eng, t.onSnapshot, t, func() { close(over) })
		return err
	})
	<-over

	// If the snapshot never began, replicas can still join. That must end before the pipes are closed, or a late
	// replica would be added to a transfer that is over.
	t.node.mu.Lock()
	t.close()
	t.node.mu.Unlock()
	for _, p := range t.pipes {
		p.CloseWithError(err)
	}

	// In a diskless sync, Create has normally closed ready, and the replicas get an error through their pipes.
	// Otherwise they read t.err as soon as ready is closed, so it is set first.
	select {
	case <-t.ready:
	default:
		t.err = err
		close(t.ready)
	}

	// The replicas only now begin to read the file. The last one to finish cancels ctx.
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
	node := t.node

	// These calls take the journal's lock, which must not be acquired under Node.mu.
	saved := node.manager != nil && !node.manager.LogOn() && node.manager.StatusAt(tx.Position()).Changes == 0

	node.mu.Lock()
	defer node.mu.Unlock()

	// A replica that joined later would not be attached at this offset, and would miss the writes in between.
	t.close()

	wantsStream := func(p *Replica) bool { return p.from == t && !p.RDBOnly }
	if !node.on && slices.ContainsFunc(node.replicas, wantsStream) {
		node.ids.branch(noOffset) // earlier writes are in no stream
		ids := node.ids
		offset := node.log.end

		// startStream must be called without Node.mu. No write can commit meanwhile, because tx locks the store.
		node.mu.Unlock()
		node.startStream(tx, ids, offset, 0)
		node.mu.Lock()

		node.addControl([]byte(ping)) // at offset 0 a replica would look like one without data
		node.markWrite()              // the PING stands for the writes before the stream
		if saved {
			node.ids.Wrote.Offset = 0 // a restart restores them all, from a snapshot that lacks this id
		}
	}
	t.ancestry = node.ancestry()

	// The new replicas have not seen the last SELECT, so the next command must repeat it.
	node.writer.ResetDB()

	// The offset is read and the replicas are attached while the store is locked, so every write is either in the
	// snapshot or in the stream after it, and never in both.
	t.at = effect.ReplInfo{ID: node.ids.ID, Offset: node.log.end, DB: node.db}
	t.functions = len(node.eng.Libraries()) > 0
	t.moduleKeys = tx.HasModuleKeys()
	for _, p := range node.replicas {
		if p.from == t {
			p.attach(node.log.end, SendingSnapshot)
		}
	}
	return replicate.NewHistory()
}

// Create implements durable.Backend. It returns a writer that encodes the snapshot as an RDB file for the replicas.
func (t *transfer) Create(_ context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	// The check precedes the first byte of the reply, so that the replicas receive the reason as an error reply.
	if err := t.checkVersion(about); err != nil {
		return nil, err
	}

	// A write to a pipe blocks until the replica's sender reads it, so ready must be closed before the first one. A
	// file is sent only when it is complete, because its length comes first.
	if t.direct {
		close(t.ready)
	} else if err := t.spool(); err != nil {
		return nil, err
	}

	if t.noKeys {
		about.Keys = 0
		about.Timed = 0
	}
	w, err := rdbfile.NewWriter(t, about, t.options(about))
	if err != nil {
		return nil, err
	}
	err = w.Write(persist.Chunk{Effects: effect.AppendReplInfo(nil, t.at)})
	return dump{w, t.noKeys}, err
}

// checkVersion returns an error if the snapshot contains data that the replicas' Redis version cannot load.
func (t *transfer) checkVersion(about persist.Snapshot) error {
	const text = "Can't SYNC: %s need Redis %s, and the replica reads the format of Redis %s (see repl-replica-version, repl-leave-out-newer)"
	switch {
	case t.moduleKeys && !t.modules:
		return errModules
	case t.leaveOut:
	case about.Timed > 0 && t.version < propagate.Redis74:
		return asynclog.Errorf(text, "hash field TTLs", propagate.Redis74.MajorMinor(), t.version.MajorMinor())
	case t.functions && t.version < propagate.Redis70:
		return asynclog.Errorf(text, "functions", propagate.Redis70.MajorMinor(), t.version.MajorMinor())
	}
	return nil
}

// options returns the RDB writer options for the replicas' Redis version.
func (f transferFormat) options(about persist.Snapshot) rdbfile.Options {
	o := rdbfile.Options{NoFieldDeadlines: f.version < propagate.Redis74}
	o.ExactCounters = f.reader == residePeer
	switch {
	case f.reader != replicaOfVersion: // the oldest encodings that hold all data
	case f.version < propagate.Redis70:
		o.Version = 9
	case f.version == propagate.Redis70:
		o.Version = 10
	case f.version >= propagate.Redis88:
		o.Version = 14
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

	// One replica that leaves must not fail the transfer for the others.
	for _, p := range t.pipes {
		_, _ = p.Write(b) // fails only if the replica has left
	}
	return len(b), nil
}

// dump adapts an rdbfile.Writer to persist.SnapshotWriter.
type dump struct {
	*rdbfile.Writer
	noKeys bool
}

// Write encodes the chunk. If d.noKeys is set, it keeps only the function libraries.
func (d dump) Write(c persist.Chunk) error {
	if d.noKeys {
		in := effect.NewReader(c.Effects)
		c.Effects = nil
		for {
			ef, ok := in.Next()
			if !ok {
				break
			}
			if ef.Op != effect.Library {
				break // Export puts the libraries before all keys
			}
			c.Effects = effect.Append(c.Effects, false, ef.Op, 0, ef.Key, nil, ef.Blobs)
		}
	}
	return d.Writer.Write(c)
}

func (d dump) Commit() error { return d.Close() }
func (d dump) Abort() error  { return nil }
