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

// transfer is one cut on its way, as a dump file, to the replicas that have asked before it was made.
type transfer struct {
	transferFormat
	node   *Node
	cancel context.CancelFunc
	users  int              // guarded by the relay's mu
	pipes  []*io.PipeWriter // to them, if it is direct

	ready     chan struct{} // closed when the fields below are set
	err       error
	at        effect.ReplInfo
	ancestry  Ancestry
	position  int64
	functions bool
	file      *os.File // unless it is direct
	size      int64
}

// transferFormat is what replicas have to agree on in order to share a transfer.
type transferFormat struct {
	version  propagate.Version
	leaveOut bool
	direct   bool // it is sent while it is made, with an end mark
	noKeys   bool
}

// minSyncDelay is how long a transfer waits for replicas that come at the same moment.
const minSyncDelay = 20 * time.Millisecond

// joinTransfer finds a transfer for a replica, or begins one. mu is held.
func (n *Node) joinTransfer(p *Replica) {
	f := transferFormat{version: p.version(), direct: n.config.Diskless && p.EndMark, noKeys: p.NoKeys}
	switch {
	case p.RDBOnly, p.NoKeys:
		f.version = propagate.Redis80
	case n.config.LeaveOut && n.link == nil:
		f.version, f.leaveOut = n.config.Version, true
	}
	i := slices.IndexFunc(n.transfers, func(t *transfer) bool { return t.transferFormat == f })
	if i < 0 {
		ctx, cancel := context.WithCancel(context.Background())
		t, delay := &transfer{transferFormat: f, node: n, cancel: cancel, ready: make(chan struct{})}, max(n.config.SyncDelay, minSyncDelay)
		i, n.transfers = len(n.transfers), append(n.transfers, t)
		n.inBackground(func() { t.run(ctx, delay) })
	}
	p.state, p.from = Waiting, n.transfers[i]
	if p.from.users++; f.direct {
		in, out := io.Pipe()
		p.content, p.from.pipes = in, append(p.from.pipes, out)
	}
}

// close lets no more replicas share it. mu is held.
func (t *transfer) close() {
	t.node.transfers = slices.DeleteFunc(t.node.transfers, func(x *transfer) bool { return x == t })
}

// run makes the content. Its context ends when no replica needs that any more.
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

// onSnapshot gives the replicas their place in the stream, which begins now if there is none.
func (t *transfer) onSnapshot(tx *engine.Tx) (history string) {
	n := t.node
	saved := n.manager != nil && !n.manager.LogOn() && n.manager.StatusAt(tx.Position()).Changes == 0
	n.mu.Lock()
	defer n.mu.Unlock()
	t.close()
	if !n.on && slices.ContainsFunc(n.replicas, func(p *Replica) bool { return p.from == t && !p.RDBOnly }) {
		n.ids.branch(noOffset) // what was written so far is in no stream
		ids, offset := n.ids, n.log.end
		n.mu.Unlock()
		n.startStream(tx, ids, offset, 0)
		n.mu.Lock()
		n.addControl([]byte(ping)) // at offset 0 a replica could not be told from one that has nothing
		n.markWrite()              // the PING stands for the writes before the stream
		if saved {
			n.ids.Wrote.Offset = 0 // a restart restores them all, from a snapshot that lacks this id
		}
	}
	t.ancestry = n.ancestry()
	n.writer.ResetDB()
	t.at, t.position, t.functions = effect.ReplInfo{ID: n.ids.ID, Offset: n.log.end, DB: n.db}, tx.Position(), len(n.eng.Libraries()) > 0
	for _, p := range n.replicas {
		if p.from == t {
			p.attach(n.log.end, SendingSnapshot)
		}
	}
	return replicate.NewHistory()
}

// Create is durable.Backend's.
func (t *transfer) Create(_ context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	if err := t.checkVersion(about); err != nil {
		return nil, err
	}
	if m := t.node.manager; m != nil && m.LogOn() {
		t.node.PersistReplInfo() // the log must know the id before a replica does
	}
	if t.direct {
		close(t.ready)
	} else if err := t.spool(); err != nil {
		return nil, err
	}
	if t.noKeys {
		about.Keys, about.Timed = 0, 0
	}
	w, err := rdb.NewWriter(t, about, t.options())
	if err != nil {
		return nil, err
	}
	return dump{w, t.noKeys}, w.Write(persist.Chunk{Effects: effect.AppendBookmark(nil, t.at)})
}

// checkVersion says what the content has that the replicas cannot have.
func (t *transfer) checkVersion(about persist.Snapshot) error {
	const text = "Can't SYNC: %s need Redis %s, and the replica reads the format of Redis %s (see repl-replica-version, repl-leave-out-newer)"
	switch {
	case t.leaveOut:
	case about.Timed > 0 && t.version < propagate.Redis74:
		return asynclog.Errorf(text, "fields with deadlines", propagate.Redis74, t.version)
	case t.functions && t.version < propagate.Redis70:
		return asynclog.Errorf(text, "functions", propagate.Redis70, t.version)
	}
	return nil
}

// options choose the format of the dump file.
func (f transferFormat) options() rdb.Options {
	o := rdb.Options{NoFieldDeadlines: f.version < propagate.Redis74}
	switch {
	case f.version < propagate.Redis70:
		o.Version = 9
	case f.version == propagate.Redis70:
		o.Version = 10
	}
	return o
}

// spool makes a file for the content. It has no name where the system allows that, so a kill leaves nothing.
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

// Write hands a piece of the dump file on.
func (t *transfer) Write(b []byte) (int, error) {
	if !t.direct {
		t.size += int64(len(b))
		return t.file.Write(b)
	}
	for _, p := range t.pipes {
		_, _ = p.Write(b) // who has left takes nothing
	}
	return len(b), nil
}

// dump is a dump file as a snapshot.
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
