package repl

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/repl/changefeed"
	"github.com/residedb/reside/internal/repl/propagate"
)

// task names this package's work in the log.
const task = "replication"

// A Node holds the replication state of one engine: its role, replication IDs, backlog and replicas. It is safe for
// concurrent use.
type Node struct {
	deniedPromotion bool // see DeniedPromotion; set only while the store is opened

	// Sink applies the records of another store. It is nil for an engine without a store, and must be set before
	// concurrent use.
	Sink *changefeed.Sink
	// Synced tracks the position that each replica has synced to disk.
	Synced engine.Acks
	// Commands counts the commands that the store has applied as a replica.
	Commands CommandCounts

	eng     *engine.Engine
	manager *durable.Manager // nil if the store is not persistent
	name    string           // random; detects an attempt to replicate from itself
	stale   atomic.Bool      // see Stale
	work    sync.WaitGroup
	hosts   hosts

	mu     sync.Mutex
	config Config
	closed bool
	counts Counts

	on       bool // the replication stream is active
	ids      replIDs
	log      backlog
	db       int  // database selected in the stream from the primary
	last     mark // end of the last record
	writer   propagate.Writer
	scratch  []byte
	barriers []barrier
	// moduleBarrier is like a barrier for the replicas that lack the JSON and Bloom types.
	moduleBarrier int64
	// depthBarrier is one for the replicas that are not Reside.
	depthBarrier int64
	persistState

	replicas  []*Replica
	transfers []*transfer // transfers whose snapshot has not begun
	dropped   error       // why a replica was last disconnected or refused
	timerState
	guard

	link     *Link // nil for a primary
	failover FailoverState
}

// Config holds the replication settings, which can be changed at run time.
type Config struct {
	Backlog    int64         // bytes retained for partial resyncs
	BacklogTTL time.Duration // how long a primary without replicas retains the backlog; 0 means indefinitely
	Timeout    time.Duration // how long the peer may be unresponsive
	PingPeriod time.Duration

	MinReplicas int           // number of good replicas required for writes
	MaxLag      time.Duration // maximum age of a good replica's last acknowledgement

	Diskless  bool          // stream the RDB file to replicas without a temporary file
	SyncDelay time.Duration // how long a full sync waits for more replicas to share it

	Version  redisver.Version // version assumed for replicas that do not announce one
	LeaveOut bool             // omit data that Version does not support
	Modules  bool             // Redis and Valkey replicas have the JSON and Bloom modules

	Writable   bool // a replica accepts writes
	ServeStale bool // a replica serves clients while its link is down

	Guard GuardMode
}

// Of returns the Node of e, creating it on first use. m is the engine's persistence manager, or nil.
func Of(e *engine.Engine, m *durable.Manager) *Node {
	return e.Propagator(func() engine.Propagator {
		return &Node{
			eng:     e,
			manager: m,
			name:    newID(),
			ids:     replIDs{ID: newID()},
			guard:   guard{empty: true},
			config: Config{
				Backlog:    1 << 20,
				BacklogTTL: time.Hour,
				Timeout:    time.Minute,
				PingPeriod: 10 * time.Second,
				MaxLag:     10 * time.Second,
				Diskless:   true,
				Version:    propagate.Redis60,
				ServeStale: true,
			},
		}
	}).(*Node)
}

// Config returns the current configuration.
func (n *Node) Config() Config {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.config
}

// Configure applies the configuration c.
func (n *Node) Configure(c Config) {
	n.mu.Lock()
	defer n.mu.Unlock()
	was := n.config
	if c == was {
		return
	}
	n.config = c

	// After a downgrade, the backlog may hold commands that the replicas do not support. If the omitted data changes,
	// the replicas lack data that later commands refer to, or retain data that is no longer updated. Both need a full
	// sync.
	lostModules := was.Modules && !c.Modules
	downgraded := c.Version < was.Version || lostModules
	omitsOtherData := c.LeaveOut && c.Version != was.Version
	needsFullSync := downgraded || omitsOtherData || c.LeaveOut != was.LeaveOut
	if n.ownsStream() && needsFullSync {
		n.resetHistory(errVersionChanged)
	}

	if c.Guard != was.Guard {
		n.releaseGuard() // a replica that is still ahead retries within a second
	}
	n.trim()
	n.updateAccess()
	n.scheduleTick()
}

// updateAccess recomputes whether the engine accepts reads and writes, from the role, the data-loss guard, the link
// and the number of good replicas. n.mu must be held.
func (n *Node) updateAccess() {
	var writeErr error
	switch {
	case n.eng.Replica():
	case n.behind:
		writeErr = engine.ErrBehind
	case n.config.MaxLag > 0 && n.goodReplicas() < n.config.MinReplicas:
		writeErr = engine.ErrNoReplicas
	}

	n.eng.SetBehind(n.behind)
	n.eng.SetReplError(writeErr)
	n.eng.AllowWrites(n.link != nil && n.config.Writable)
	n.stale.Store(n.link != nil && n.link.state.Phase != Following && !n.config.ServeStale)
}

// Stale reports whether the store is a replica that must not serve clients, because its link is down and ServeStale
// is off.
func (n *Node) Stale() bool { return n.stale.Load() }

// inBackground runs f in a new goroutine, unless n is closed. n.mu must be held.
func (n *Node) inBackground(f func()) {
	if !n.closed {
		n.work.Go(n.eng.Contained(task, f))
	}
}

// after runs f in the background after the delay d, unless n is closed by then. If f panics, it is retried with
// exponential backoff.
func (n *Node) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		// Under n.mu, f either joins the work that Close waits for, or does not start.
		n.mu.Lock()
		defer n.mu.Unlock()
		n.inBackground(func() {
			err := n.eng.Contain(task, func() error {
				f()
				return nil
			})
			if err != nil {
				n.after(min(max(2*d, time.Second), time.Minute), f)
			}
		})
	})
}

// runExclusive runs work in a transaction that locks the whole store. It does not wait for Views, so work must not
// change any key.
func (n *Node) runExclusive(ctx context.Context, work runner.Work) error {
	_, err := runner.Run(ctx, n.eng, runner.AllKeys|runner.ReadOnly, nil, work)
	return err
}

// Close disconnects the replicas and the primary, and persists the final replication offset. It must be called
// after the engine is closed and before the durable.Manager is.
func (n *Node) Close() {
	n.mu.Lock()
	wasClosed := n.closed
	n.closed = true

	// A transfer may run until its replicas have left, so they are dropped before the wait below.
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

	// The background tasks take n.mu, so waiting under it would deadlock.
	n.work.Wait()

	// The stopped timer may have had an offset to persist. Without that offset, the replicas would be ahead after a
	// restart and need a full sync. closed keeps a PING from moving it again.
	if !wasClosed {
		_ = n.PersistReplInfo(context.Background()) // a closed engine has no transaction to wait for
	}
}
