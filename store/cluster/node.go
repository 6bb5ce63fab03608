package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/node"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// A Node is this process's member of a cluster. It is safe for concurrent use.
type Node struct {
	opts         Options
	front        *engine.Engine // see node.Config
	core         *node.Node
	dir          *disk.Dir // nil without Options.Dir
	server       *server.Server
	network      network
	store, local *store.Store
	tasks        sync.WaitGroup
	hadClients   atomic.Bool // a Redis client has connected

	mu       sync.Mutex
	leavers  int  // calls of Leave that are in progress or have succeeded
	closing  bool // Close has been called
	released bool // no task may start any more

	closeOnce sync.Once
	cleanups  []func()
	closeErr  error
}

// Store returns the cluster's keyspace, for use with handles. Its calls are linearizable: each one, even a read, waits
// for a round trip between the shard's leader and a majority of its voters.
//
// On every node it behaves as a store of package remote. In particular, Update is optimistic, a script that fails is
// not rolled back, and methods that need all data in the process fail with store.ErrRemote. [Node.Close] closes it.
func (n *Node) Store() *store.Store { return n.store }

// Local is like Store, but reads from this node's copies at memory speed. Such a read returns only committed data,
// which may be stale without limit, and may lack the caller's own writes. If the node has no copy of the shard, the
// read goes to the leader.
func (n *Node) Local() *store.Store { return n.local }

// Addr returns the address at which peers and Redis clients reach the node.
func (n *Node) Addr() string { return n.opts.Addr }

// String returns the node's ID and address.
func (n *Node) String() string { return fmt.Sprintf("cluster node %s at %s", n.core.ID(), n.opts.Addr) }

// Ready is for readiness probes. It reports false after Open until every shard has a leader and its full number of
// caught-up voters, so that a rolling restart may go on to the next node. It then reports true until this node leaves,
// closes or fails, so that the loss of one node does not take the others out of service.
func (n *Node) Ready() bool { return n.core.Topology().Ready() }

// Done returns a channel that is closed when the node has stopped, because of Close or a fatal error.
func (n *Node) Done() <-chan struct{} { return n.core.Context().Done() }

// Err returns nil while the node runs, store.ErrClosed after Close, and otherwise the error that stopped it, such as a
// log entry that it cannot apply. A full disk or an unreachable peer does not stop a node; see [Node.Status].
func (n *Node) Err() error { return context.Cause(n.core.Context()) }

// await waits until done returns true for the current topology. It returns the last topology that it has checked.
func (n *Node) await(ctx context.Context, done func(*node.Topology) bool) (*node.Topology, error) {
	for {
		t := n.core.Topology()
		if err := n.Err(); err != nil || done(t) {
			return t, err
		}
		select {
		case <-t.Changed:
		case <-n.Done():
		case <-ctx.Done():
			return t, ctx.Err()
		}
	}
}

// Leave moves the node's copies to other nodes, and waits until it has none. Call it before removing a node for good.
// The node's stores keep working until Close. If Leave fails, the node remains a member.
func (n *Node) Leave(ctx context.Context) error {
	blocked := func(t *node.Topology) bool { return t.Copies() > 0 && t.Others() < n.opts.Copies }
	limit := n.core.Topology().Now() + 2*node.ElectionTimeout // a node that has just joined may not have reported yet
	t, err := n.await(ctx, func(t *node.Topology) bool { return t.Now() > limit || !blocked(t) })
	if err == nil && !blocked(t) {
		n.announce(func() { n.leavers++ })
		t, err = n.await(ctx, func(t *node.Topology) bool { return t.State() == protocol.Leaving && t.Copies() == 0 || blocked(t) })
		if err == nil && !blocked(t) {
			return nil
		}
		n.announce(func() { n.leavers-- })
	}
	if err != nil {
		return fmt.Errorf("cluster: cannot leave with %d copies still on this node: %w", t.Copies(), err)
	}
	return fmt.Errorf("%w: each shard needs %d nodes, and only %d others are up; start or add a node first",
		ErrNoSpare, n.opts.Copies, t.Others())
}

// announce calls change under the node's lock, and announces the resulting state to the peers.
func (n *Node) announce(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch change(); {
	case n.leavers > 0, n.closing && n.opts.Dir == "":
		n.core.SetState(protocol.Leaving)
	case n.closing:
		n.core.SetState(protocol.Closing)
	default:
		n.core.SetState(protocol.Up)
	}
}

// handoverTimeout is less than the 30 seconds after which Kubernetes kills a pod by default.
const handoverTimeout = 20 * time.Second

// Close stops the node without failing calls on other nodes. It first hands over the leadership of its shards. A node
// without a directory also hands over its copies, if other nodes can take them. Close gives up on that after 20 seconds;
// call Leave first to wait longer. It returns an error if files in the directory have been removed or replaced.
// Close may be called more than once.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), handoverTimeout)
		defer cancel()
		n.announce(func() { n.closing = true })
		done := func(t *node.Topology) bool { return t.State() != protocol.Up && !t.HandingOver() }
		if t, err := n.await(ctx, done); err == nil && t.Others() > 0 {
			time.Sleep(n.linger())
			_, _ = n.await(ctx, done) // another node may have begun to close meanwhile
		}
		if ctx.Err() != nil {
			n.front.Log().Emit("handover", slog.LevelWarn, "closing before the handover is complete")
		}
		n.release()
		for shard := range n.opts.Shards {
			n.core.Copy(shard).Close()
		}
	})
	return n.closeErr
}

// linger returns how long a closing node keeps redirecting calls after the handover.
func (n *Node) linger() time.Duration {
	if n.hadClients.Load() { // rueidis reloads the slots up to a second after a redirection
		return 2*n.opts.tick() + 1500*time.Millisecond
	}
	return 2 * n.opts.tick()
}

// drain rejects new calls, and lets those in progress finish.
func (n *Node) drain() {
	_, _ = n.local.Close(), n.store.Close() // a remote store's Close does not fail
	ctx, cancel := context.WithTimeout(context.Background(), n.opts.Timeout)
	defer cancel()
	_ = n.server.Shutdown(ctx)
}

// onClose registers a function for release to call.
func (n *Node) onClose(f func()) { n.cleanups = append(n.cleanups, f) }

// release stops the parts of the node in the reverse order of their creation.
func (n *Node) release() {
	n.mu.Lock()
	n.released = true
	n.mu.Unlock()
	for _, f := range slices.Backward(n.cleanups) {
		f()
	}
}
