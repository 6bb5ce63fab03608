package remote

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

var errUnreachable = asynclog.Errorf("the node is unreachable")

// embedded is the topology of a store that belongs to a node of package store/cluster. It follows the node's views.
type embedded struct {
	servers *servers
	node    sharding.Node
	shards  int
	grace   time.Duration // how long replies may still arrive after a node or a leader has left the view

	mu     sync.Mutex // serializes the updates of latest
	latest atomic.Pointer[view]
}

// A view is a sharding.View with the client's state of its nodes. It is immutable.
type view struct {
	*sharding.View
	peers []*peer // parallel to Nodes
	epoch uint64  // increases whenever the leader of a shard changes
}

// A peer is a node during one period in which it is reachable.
type peer struct {
	addr      string
	gate      *gate
	reachable context.Context // ends shortly after the node has left the view
	cancel    context.CancelFunc
}

// Embed implements [sharding.Client].
func (s *servers) Embed(n sharding.Node, electionTimeout time.Duration) {
	e := &embedded{servers: s, node: n, shards: len(n.View().Shards), grace: electionTimeout / 4}
	e.latest.Store(new(view))
	s.embedded = e
	go s.local.Contained("following the cluster's leaders", e.maintain)()
}

// WithClock returns a store with the same options as the unused store of s, whose handles use clock. Network timeouts and
// retries still use the system clock. Package cluster calls it.
func (s *servers) WithClock(clock clocks.Clock) *store.Store { return newStore(s.opts, clock) }

// Node implements [sharding.Client].
func (s *servers) Node() sharding.Node {
	if s.embedded == nil {
		return nil
	}
	return s.embedded.node
}

// maintain follows the node's views and closes idle connections, until the store is closed.
func (e *embedded) maintain() {
	tick := time.NewTicker(refreshEvery)
	defer tick.Stop()
	for {
		select {
		case <-e.view().Changed:
		case <-tick.C:
			e.servers.pool.trim()
		case <-e.servers.lifetime.Done():
			return
		}
	}
}

// changed returns a channel that is closed when the current view is replaced. It returns nil if e is nil.
func (e *embedded) changed() <-chan struct{} {
	if e == nil {
		return nil
	}
	return e.node.View().Changed
}

// view returns the node's current view.
func (e *embedded) view() *view {
	if v := e.latest.Load(); v.View == e.node.View() {
		return v
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.latest.Load()
	v := &view{View: e.node.View(), epoch: old.epoch}
	for _, n := range v.Nodes {
		addr := net.JoinHostPort(n.Host, strconv.Itoa(n.Port))
		p := old.peer(addr)
		if p == nil {
			p = &peer{addr: addr, gate: newGate(e, addr)}
			p.reachable, p.cancel = context.WithCancel(context.Background())
		}
		v.peers = append(v.peers, p)
	}
	if old.View != nil {
		e.transition(old, v)
	}
	e.latest.Store(v)
	return v
}

// transition handles the nodes and the leaders of old that next lacks.
func (e *embedded) transition(old, next *view) {
	for _, p := range old.peers {
		if !slices.Contains(next.peers, p) {
			e.servers.retire(p.addr)
			time.AfterFunc(e.grace, p.cancel)
		}
	}
	for shard := range e.shards {
		was := old.leader(shard)
		leader := next.leader(shard)
		if was != leader {
			next.epoch++
		}
		if was != "" && leader == "" && e.shards > 1 {
			time.AfterFunc(e.grace, e.servers.local.Contained("replacing a connection", func() { e.bypass(shard, was) }))
		}
	}
}

// bypass replaces the shared connection to addr, the former leader of a shard, if the shard still has no leader. The
// server may hold a command of that shard until the election ends, which would delay the commands of other shards.
func (e *embedded) bypass(shard int, addr string) {
	c := e.servers.pool.usableShared(endpoint{addr, 0, pipelined})
	if c != nil && c.active.Load() > 0 && e.view().leader(shard) == "" {
		c.retire()
	}
}

// dial opens a network connection to the node at addr. It gives up when the node has left the view.
func (e *embedded) dial(ctx context.Context, addr string) (net.Conn, error) {
	p := e.view().peer(addr)
	if p == nil {
		return nil, errUnreachable
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.reachable, cancel)()
	nc, err := e.servers.opts.Dial(ctx, "tcp", addr)
	if err != nil && p.reachable.Err() != nil {
		err = errUnreachable
	}
	return nc, err
}

// supervise closes c when its node has left the view.
func (e *embedded) supervise(c *conn) {
	p := e.view().peer(c.addr)
	if p == nil {
		c.close(errUnreachable)
		return
	}
	stop := context.AfterFunc(p.reachable, func() { c.close(errUnreachable) })
	context.AfterFunc(c.lifetime, func() { stop() })
}

// peer returns the reachable node at addr, or nil.
func (v *view) peer(addr string) *peer {
	for _, p := range v.peers {
		if p.addr == addr {
			return p
		}
	}
	return nil
}

// leader returns the address of a shard's leader, or "" if it has none.
func (v *view) leader(shard int) string {
	if i := v.Shards[shard].Leader; i != hashslot.None {
		return v.peers[i].addr
	}
	return ""
}
