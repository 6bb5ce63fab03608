package repl

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl/changefeed"
	"github.com/residedb/reside/internal/repl/propagate"
)

// Node is that of one engine. Its methods may be called from many goroutines.
type Node struct {
	// Sink is where the store takes the records of another one; nil for an engine without a store. It is set
	// before others use the relay.
	Sink *changefeed.Sink
	// Synced is how far each replica has its content on disk.
	Synced engine.Acks
	// Commands counts the commands that the store has applied as a replica.
	Commands CommandCounts

	eng     *engine.Engine
	manager *durable.Manager // nil for a store in memory only
	name    string           // by which it knows itself among its replicas
	stale   atomic.Bool      // see Stale
	work    sync.WaitGroup
	hosts   hosts

	mu     sync.Mutex
	config Config
	closed bool
	counts Counts

	on       bool // there is a stream
	ids      replIDs
	log      backlog
	db       int  // that a primary's stream has selected
	last     mark // behind the last record
	writer   propagate.Writer
	scratch  []byte
	barriers []barrier
	persistState

	replicas  []*Replica
	transfers []*transfer // that have no cut yet
	dropped   error       // why the last replica was cut off or refused
	timerState
	guard

	link     *Link // nil for a primary
	failover FailoverState
}

// Config is what can be changed while the relay works.
type Config struct {
	Backlog    int64         // bytes that are kept for replicas that were cut off
	BacklogTTL time.Duration // for which a primary without replicas keeps them, 0 for ever
	Timeout    time.Duration // for which the other end may be silent
	PingPeriod time.Duration

	MinReplicas int           // that have to be in step for a write
	MaxLag      time.Duration // that the last word of such a one may be old

	Diskless  bool          // contents are sent while they are read, and not by way of a file
	SyncDelay time.Duration // for which a replica waits for others to share a cut with

	Version  propagate.Version // of replicas that do not tell theirs
	LeaveOut bool              // what that version cannot have

	Writable   bool // a replica takes writes
	ServeStale bool // a replica serves clients without its primary

	Guard GuardMode
}

// Of is the relay of an engine, which k keeps unless it is nil.
func Of(e *engine.Engine, m *durable.Manager) *Node {
	return e.Relay(func() engine.Relay {
		return &Node{eng: e, manager: m, name: newID(), ids: replIDs{ID: newID()}, guard: guard{empty: true}, config: Config{
			Backlog: 1 << 20, BacklogTTL: time.Hour, Timeout: time.Minute, PingPeriod: 10 * time.Second,
			MaxLag: 10 * time.Second, Diskless: true, Version: propagate.Redis60, ServeStale: true,
		}}
	}).(*Node)
}

// Config is the configuration in use.
func (n *Node) Config() Config {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.config
}

// Configure puts a configuration into force.
func (n *Node) Configure(c Config) {
	n.mu.Lock()
	defer n.mu.Unlock()
	was := n.config
	if c == was {
		return
	}
	n.config = c
	if n.ownsStream() && (c.LeaveOut != was.LeaveOut || c.Version < was.Version || c.LeaveOut && c.Version != was.Version) {
		n.resetHistory(errVersionChanged)
	}
	if c.Guard != was.Guard {
		n.releaseGuard() // a replica that still counts asks again within a second
	}
	n.trim()
	n.updateAccess()
	n.scheduleTick()
}

// updateAccess sets whether the engine refuses reads and writes. mu is held.
func (n *Node) updateAccess() {
	var bar error
	switch {
	case n.eng.Replica():
	case n.behind:
		bar = engine.ErrBehind
	case n.config.MaxLag > 0 && n.goodReplicas() < n.config.MinReplicas:
		bar = engine.ErrNoReplicas
	}
	n.eng.SetBehind(n.behind)
	n.eng.SetReplError(bar)
	n.eng.AllowWrites(n.link != nil && n.config.Writable)
	n.stale.Store(n.link != nil && n.link.state.Phase != Following && !n.config.ServeStale)
}

// Stale reports whether the store is a replica that is not to serve clients now.
func (n *Node) Stale() bool { return n.stale.Load() }

// inBackground runs f, unless the relay is closed. mu is held.
func (n *Node) inBackground(f func()) {
	if !n.closed {
		n.work.Go(n.eng.Contained("replication", f))
	}
}

// after is inBackground at a later time. If f panics, it runs again after twice the delay.
func (n *Node) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.inBackground(func() {
			if n.eng.Contain("replication", func() error { f(); return nil }) != nil {
				n.after(min(max(2*d, time.Second), time.Minute), f)
			}
		})
	})
}

// runExclusive runs work in a transaction on the whole store.
func (n *Node) runExclusive(ctx context.Context, work runner.Work) error {
	_, err := runner.Run(ctx, n.eng, runner.AllKeys, nil, work)
	return err
}

// Close ends all links, and leaves the last bookmark to the keeper. The engine is closed, the keeper not yet.
func (n *Node) Close() {
	n.mu.Lock()
	again := n.closed
	n.closed = true
	n.dropAll(engine.ErrClosed)
	if n.link != nil {
		n.link.end(engine.ErrClosed)
	}
	for _, t := range []*time.Timer{n.ticker, n.persistTimer} {
		if t != nil {
			t.Stop()
		}
	}
	n.mu.Unlock()
	if n.work.Wait(); !again {
		n.PersistReplInfo()
	}
}
