package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A Node is one member of a cluster. It implements [sharding.Node].
type Node struct {
	cfg    Config
	id     protocol.NodeID
	run    uint64          // see protocol.Header
	ctx    context.Context // canceled when the node stops
	cancel context.CancelCauseFunc
	copies []*replica // indexed by shard
	broker broker

	topology atomic.Pointer[Topology]
	view     atomic.Pointer[sharding.View]

	wake       chan struct{}
	mu         sync.Mutex // guards inbox and inboxBytes
	inbox      []event
	inboxBytes int

	// The remaining fields belong to the loop.
	now           Ticks
	identity      protocol.Identity
	state         protocol.State
	groups        []*group // indexed by shard; empty until the node is Active
	refused       []uint64 // the epochs beside which one of the groups has had a majority
	spareInbox    []event
	stale         bool // the topology must be rebuilt
	changed       bool // the node's own report must also be sent
	stopped       bool
	wasReady      bool
	available     Ticks // when logLastingOutage last found no outage
	youngMajority bool  // see logYoungMajority
	exports       int
	viewChanged   chan struct{}
	counters      counters
	bootstrapping bootstrapState
	restore       restore
	handover      handover
	stall         stall
	peers         peers
	writer        writer
	checkpoints   checkpoints
	purge         purge
}

// An event is a frame from a peer, or a function to call in the loop.
type event struct {
	from  protocol.NodeID
	frame []byte
	call  func()
}

// New returns a node with the given contents of cfg.Dir. It does not use the network yet.
func New(ctx context.Context, cfg Config, stored disk.Contents) (*Node, error) {
	n := &Node{cfg: cfg, run: cfg.Rand.Uint64(), wake: make(chan struct{}, 1), refused: stored.Conflicts}
	if err := n.loadIdentity(stored.Identity); err != nil {
		return nil, err
	}

	n.id = n.identity.Node
	if n.identity.Phase != protocol.Active && len(stored.Shards) > 0 {
		if err := n.discardUnfinishedRestore(stored.Shards); err != nil {
			return nil, err
		}
	}

	n.broker.node = n
	n.ctx, n.cancel = context.WithCancelCause(context.Background())
	cfg.Front.SetBroker(&n.broker)
	for shard := range cfg.Shards {
		n.copies = append(n.copies, newReplica(n, shard))
	}

	// Raft panics if the stored state is inconsistent. A node that is not Active starts its groups in setIdentity.
	if n.identity.Phase == protocol.Active {
		err := cfg.Front.Contain("loading a cluster node", func() error { return n.startGroups(ctx, stored.Shards) })
		if err != nil {
			n.cancel(err)
			return nil, err
		}
	}

	// Topology and View must never return nil, even before the loop runs.
	n.refresh()
	return n, nil
}

// ID returns the node's ID.
func (n *Node) ID() protocol.NodeID { return n.id }

// Context returns a context that is canceled, with the cause, when the node stops or fails.
func (n *Node) Context() context.Context { return n.ctx }

// Wake returns a channel that receives a value when Process has work to do.
func (n *Node) Wake() <-chan struct{} { return n.wake }

// signal wakes the loop. It is safe for concurrent use.
func (n *Node) signal() {
	// One pending signal is enough, because the iteration that follows it handles all work that was queued before.
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// Receive queues a frame from a peer, and takes ownership of it. It drops the frame if the loop is far behind.
func (n *Node) Receive(from protocol.NodeID, frame []byte) {
	n.enqueue(event{from: from, frame: frame})
}

// post arranges for the loop to call f, unless the node stops first. It is safe for concurrent use.
func (n *Node) post(f func()) { n.enqueue(event{call: f}) }

func (n *Node) enqueue(e event) {
	const eventOverhead = 64

	// The protocol tolerates lost frames. A posted function is never repeated, so dropping one could leave the writer
	// or a snapshot busy forever.
	n.mu.Lock()
	if n.ctx.Err() == nil && (e.call != nil || n.inboxBytes < maxBacklog) {
		n.inbox = append(n.inbox, e)
		n.inboxBytes += eventOverhead + len(e.frame)
	}
	n.mu.Unlock()

	// The signal comes last, or the loop could wake, find no event, and sleep until the next tick.
	n.signal()
}

// spawn runs task in the background. An error or a panic stops the node. It is safe for concurrent use.
func (n *Node) spawn(task func() error) {
	n.cfg.Go(func() {
		if err := n.cfg.Front.Contain("cluster task", task); err != nil {
			n.Fail(err)
		}
	})
}

// Fail is like Stop for a fatal error.
func (n *Node) Fail(err error) {
	// Only the cause is logged, not the errors of the tasks that the cancellation interrupts.
	if n.ctx.Err() == nil {
		n.log(slog.LevelError, "cluster node stopped", "error", err)
	}
	n.cancel(err)
	n.signal()
}

// log is safe for concurrent use.
func (n *Node) log(level slog.Level, message string, args ...any) {
	n.cfg.Front.Log().Emit(message, level, message, args...)
}

// Process handles all pending events. It reports false once the node has stopped.
func (n *Node) Process() (running bool) { return n.iterate(false) }

// Tick is like Process, but also advances the node's time.
func (n *Node) Tick() (running bool) { return n.iterate(true) }

// iterate runs one iteration of the loop. Raft panics when its assumptions are violated, which stops the node but not
// the program.
func (n *Node) iterate(tick bool) (running bool) {
	if n.ctx.Err() == nil {
		err := n.cfg.Front.Contain("Raft loop", func() error {
			n.work(tick)
			return nil
		})
		if err != nil {
			n.Fail(err)
		}
	}

	// The context is checked again, because the work may have failed. Fail and Stop leave the shutdown to the loop,
	// which owns the groups.
	if n.ctx.Err() != nil && !n.stopped {
		n.shutDown()
	}
	return !n.stopped
}

func (n *Node) work(tick bool) {
	// The groups advance before the tick, because it relies on their fields, such as lead, last and state, to match
	// Raft's own state. They advance again for the heartbeats and proposals of the tick.
	n.drainInbox()
	n.advanceGroups()
	if tick {
		n.tick()
		n.advanceGroups()
	}

	// A new report may let the node bootstrap or join a cluster. This must precede flush, which clears n.stale. A new
	// identity is saved by a task of its own, not by startWrite.
	if n.stale && n.identity.Phase != protocol.Active {
		n.bootstrap()
	}

	// These come last, so that the output of all groups shares one sync and as few frames as possible.
	n.startWrite()
	n.flush()
}

func (n *Node) drainInbox() {
	n.mu.Lock()
	events := n.inbox
	n.inbox = n.spareInbox
	n.inboxBytes = 0
	n.mu.Unlock()

	// The lock is released, so that the network and the tasks can queue events while these are handled.
	for _, e := range events {
		if e.call != nil {
			e.call()
		} else {
			n.handleFrame(e.from, e.frame)
		}
	}

	clear(events) // the spare slice must not keep the frames alive
	n.spareInbox = events[:0]
}

func (n *Node) advanceGroups() {
	for _, g := range n.groups {
		g.advance()
	}
}

func (n *Node) tick() {
	n.now++

	// The topology is rebuilt after the timeouts of peers and disk, and before the groups act on it. In particular,
	// obsolete needs one that includes the member's own latest state, or it could delete a copy that was just added.
	n.tickPeers()
	n.tickDisk()
	n.refresh()
	for _, g := range n.groups {
		g.tick(n.Topology())
	}

	n.enforceLevel(n.Topology())
	if leaving := n.rejoin(n.Topology()); !leaving {
		n.autoRecover(n.Topology())
	}
	n.logYoungMajority(n.Topology())
	n.logUnready(n.Topology())
	n.logLastingOutage()
	if n.identity.Phase != protocol.Active {
		n.bootstrap()
		n.logWaiting()
	}
	if n.now%reportInterval == 0 {
		n.sendReport()
	}
}

// flush publishes the changes of this iteration to the rest of the process and to peers.
func (n *Node) flush() {
	// Each step feeds the next. The report holds the number of the last broadcast message, refresh builds that report
	// and may set n.changed, and sendReport only adds it to the frames.
	n.broker.broadcast()
	if n.stale || n.changed {
		n.refresh()
	}
	if n.changed {
		n.changed = false
		n.sendReport()
	}
	n.sendFrames()
}

// Stop makes the loop fail the calls in progress, notify the peers and end. The caller should then wait for the
// background tasks, and close the copies.
func (n *Node) Stop() {
	n.cancel(engine.ErrClosed)
	n.signal()
}

func (n *Node) shutDown() {
	n.stopped = true
	n.state = protocol.Closed
	n.changed = true

	// No round will finish any more, so the waiting calls must fail now. The last report then spares the peers the
	// wait for a timeout.
	for _, g := range n.groups {
		g.endLeadership()
	}
	n.flush()
}

// Copy implements [sharding.Node].
func (n *Node) Copy(shard int) *engine.Engine { return n.copies[shard].eng }

// Barrier waits until this node's copy of a shard has every write that was acknowledged before the call. It fails
// with engine.ErrNotLeader unless the node leads the shard.
func (n *Node) Barrier(ctx context.Context, shard int) error {
	fork := n.View().Shards[shard].Fork
	if fork == nil {
		return engine.ErrNotLeader
	}

	// A deposed leader lacks the writes that its successor has acknowledged. The commit index is therefore read only
	// after a round has confirmed the leader.
	if err := fork.AwaitCommit(ctx, engine.CommitPoint{Position: engine.LeadPosition}); err != nil {
		return err
	}

	// The buffer keeps the loop and the copy from blocking if this call has given up.
	done := make(chan error, 1)
	n.post(func() {
		if len(n.groups) == 0 { // the node has left its cluster
			done <- engine.ErrNotLeader
			return
		}
		n.groups[shard].addBarrier(done)
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-n.ctx.Done():
		return fmt.Errorf("%w: %w", engine.ErrNotLeader, context.Cause(n.ctx))
	}
}
