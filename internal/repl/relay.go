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
func Of(e *engine.Engine, k *durable.Manager) *Node {
	return e.Relay(func() engine.Relay {
		return &Node{eng: e, manager: k, name: newID(), ids: replIDs{ID: newID()}, guard: guard{empty: true}, config: Config{
			Backlog: 1 << 20, BacklogTTL: time.Hour, Timeout: time.Minute, PingPeriod: 10 * time.Second,
			MaxLag: 10 * time.Second, Diskless: true, Version: propagate.Redis60, ServeStale: true,
		}}
	}).(*Node)
}

// Config is the configuration in use.
func (r *Node) Config() Config {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.config
}

// Configure puts a configuration into force.
func (r *Node) Configure(c Config) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.config
	if c == was {
		return
	}
	r.config = c
	if r.ownsStream() && (c.LeaveOut != was.LeaveOut || c.Version < was.Version || c.LeaveOut && c.Version != was.Version) {
		r.resetHistory(errVersionChanged)
	}
	if c.Guard != was.Guard {
		r.releaseGuard() // a replica that still counts asks again within a second
	}
	r.trim()
	r.updateAccess()
	r.scheduleTick()
}

// updateAccess sets whether the engine refuses reads and writes. mu is held.
func (r *Node) updateAccess() {
	var bar error
	switch {
	case r.eng.Replica():
	case r.behind:
		bar = engine.ErrBehind
	case r.config.MaxLag > 0 && r.goodReplicas() < r.config.MinReplicas:
		bar = engine.ErrNoReplicas
	}
	r.eng.SetBehind(r.behind)
	r.eng.SetReplError(bar)
	r.eng.AllowWrites(r.link != nil && r.config.Writable)
	r.stale.Store(r.link != nil && r.link.state.Phase != Following && !r.config.ServeStale)
}

// Stale reports whether the store is a replica that is not to serve clients now.
func (r *Node) Stale() bool { return r.stale.Load() }

// inBackground runs f, unless the relay is closed. mu is held.
func (r *Node) inBackground(f func()) {
	if !r.closed {
		r.work.Go(r.eng.Contained("replication", f))
	}
}

// after is inBackground at a later time. If f panics, it runs again after twice the delay.
func (r *Node) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.inBackground(func() {
			if r.eng.Contain("replication", func() error { f(); return nil }) != nil {
				r.after(min(max(2*d, time.Second), time.Minute), f)
			}
		})
	})
}

// runExclusive runs work in a transaction on the whole store.
func (r *Node) runExclusive(ctx context.Context, work runner.Work) error {
	_, err := runner.Run(ctx, r.eng, runner.AllKeys, nil, work)
	return err
}

// Close ends all links, and leaves the last bookmark to the keeper. The engine is closed, the keeper not yet.
func (r *Node) Close() {
	r.mu.Lock()
	again := r.closed
	r.closed = true
	r.dropAll(engine.ErrClosed)
	if r.link != nil {
		r.link.end(engine.ErrClosed)
	}
	for _, t := range []*time.Timer{r.ticker, r.persistTimer} {
		if t != nil {
			t.Stop()
		}
	}
	r.mu.Unlock()
	if r.work.Wait(); !again {
		r.PersistReplInfo()
	}
}
