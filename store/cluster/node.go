package cluster

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/node"
)

// A Node is this process's member of a cluster. It is safe for concurrent use.
type Node struct {
	opts         Options
	front        *engine.Engine // see node.Config
	frontStore   *store.Store   // owns front
	core         *node.Node
	dir          *disk.Dir // nil without Options.Dir
	purger       purger
	server       *server.Server
	network      network
	store, local *store.Store
	tasks        sync.WaitGroup
	newAddr      bool        // see node.Config
	hadClients   atomic.Bool // a Redis client has connected

	mu       sync.Mutex
	leavers  int  // calls of Leave that are in progress or have succeeded
	closing  bool // Close has been called
	released bool // no task may start any more

	handover  context.Context // canceled when a caller of Shutdown gives up
	giveUp    context.CancelCauseFunc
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

// Ready is for readiness probes. It reports true once the node reaches all leaders and has the copies that it is meant
// to have. A node that starts beside ready peers also waits until no voter is missing, so that a rolling restart does
// not go on to the next node too early. [Options.NonVoter] skips that wait. When one node grows to three, the new ones
// also wait for their votes, which they get after 30 election timeouts.
//
// After that, Ready reports false only while the node is cut off from a shard that other nodes may be using, and once
// it leaves, closes or fails. The loss of one node therefore does not take the others out of service.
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
