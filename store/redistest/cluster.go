package redistest

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"syscall"
	"testing"

	"github.com/residedb/reside/internal/base/neterr"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/server"
)

// ClusterOptions configures a fake cluster. The zero value gives three shards without replicas, reachable only in
// memory.
type ClusterOptions struct {
	// Shards is the number of primaries. The slots are divided evenly among them. The default is 3.
	Shards int
	// Replicas is the number of replicas of each primary. They share the primary's store, so they never lag. The
	// default is 0.
	Replicas int
	// Ports gives each node a loopback TCP port, for clients that do not accept a custom dialer. The default is
	// false.
	Ports bool
	// PartialCoverage keeps the cluster serving when some slots are unavailable (cluster-require-full-coverage no).
	// The default is false.
	PartialCoverage bool
	// Node holds the options for every node. The nodes share one clock, and each has its own storage for snapshots
	// and the log.
	Node Options
}

// A Cluster is a fake Redis cluster. Shards are numbered from 0, in the order of their initial slots. The topology
// changes only when a method is called, and all nodes see the change by the time the method returns.
//
// A Cluster is safe for concurrent use. Requesting an impossible change is a fatal test error.
type Cluster struct {
	t      testing.TB
	group  *server.Group
	shards int
	nodes  []*Server // node i belongs to shard i % shards
	addrs  []string
}

// maxNodes is the largest cluster size that Redis recommends.
const maxNodes = 1000

// NewCluster returns a fake cluster that is closed when the test ends. It is the cluster counterpart of New.
//
//	fake := redistest.NewCluster(t, redistest.ClusterOptions{Replicas: 1})
//	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: fake.Addrs(), Dialer: fake.Dial})
func NewCluster(t testing.TB, o ClusterOptions) *Cluster {
	t = orPanicTB(t)
	t.Helper()
	return newCluster(t, o, func(*server.Group) {})
}

// newCluster implements NewCluster. It calls prepare before it creates the nodes.
func newCluster(t testing.TB, o ClusterOptions, prepare func(*server.Group)) *Cluster {
	t.Helper()
	settleBubble(t)
	fake := &Cluster{t: t, shards: cmp.Or(o.Shards, 3)}
	if o.Shards < 0 || o.Replicas < 0 || o.Replicas >= maxNodes/fake.shards {
		t.Fatalf("redistest: a cluster has 1 to %d nodes, not %d shards with %d replicas each", maxNodes, fake.shards, o.Replicas)
	}
	if d := o.Node.Store.Durability; d.Snapshots != nil || d.Log != nil || o.Node.Server.Cluster != nil {
		t.Fatalf("redistest: the option Node must not set Snapshots, Log or Cluster: nodes cannot share them")
	}
	if o.Node.Store.Clock == nil {
		o.Node.Store.Clock = &Clock{runs: true}
	}
	m, listeners := fake.buildMap(o)
	fake.group = server.NewGroup(m, o.PartialCoverage)
	prepare(fake.group)
	for i := range m.Len() {
		o.Node.member = fake.group.Member(i)
		if i < fake.shards {
			fake.nodes = append(fake.nodes, newServer(t, o.Node))
		} else {
			fake.nodes = append(fake.nodes, serve(t, o.Node, fake.nodes[i%fake.shards].store))
			fake.nodes[i].sharedStore = true
		}
	}
	for i, l := range listeners {
		fake.nodes[i].open(l)
	}
	t.Cleanup(fake.Close)
	return fake
}

// buildMap returns the cluster's initial map, which assigns addresses, roles and slots to the nodes. If o.Ports is
// set, it also opens and returns a TCP listener for each node. Otherwise the nodes get the made-up addresses
// 127.0.0.1:1, 127.0.0.1:2 and so on. A numeric host needs no DNS lookup, and with such low ports a client that
// lacks the fake's dialer does not reach a real Redis by mistake.
func (c *Cluster) buildMap(o ClusterOptions) (m *hashslot.Map, listeners []net.Listener) {
	c.t.Helper()
	nodes := make([]hashslot.Node, c.shards*(1+o.Replicas))
	for i := range nodes {
		nodes[i] = hashslot.Node{ID: fmt.Sprintf("%040x", i+1), Host: "127.0.0.1", Port: i + 1, Primary: hashslot.None}
		if i >= c.shards {
			nodes[i].Primary = i % c.shards
		}
		if o.Ports {
			l := listen(c.t)
			c.t.Cleanup(func() { _ = l.Close() }) // in case no server takes ownership of it
			listeners = append(listeners, l)
			nodes[i].Port = l.Addr().(*net.TCPAddr).Port
		}
		c.addrs = append(c.addrs, nodes[i].Addr())
	}
	m = hashslot.NewMap(nodes)
	for i := range c.shards {
		m = m.Assign(i, hashslot.EvenRange(i, c.shards))
	}
	return m, listeners
}

// Addrs returns the addresses of all nodes. Node i belongs to shard i % Shards, and the first Shards nodes start as
// primaries. Unless ClusterOptions.Ports is set, the addresses work only with Dial.
func (c *Cluster) Addrs() []string { return slices.Clone(c.addrs) }

// Nodes returns the nodes in the order of Addrs. Each has its own faults and command log; the nodes of a shard
// share one Store. Keys written through Store or Load are not checked against the shard's slots. Forking a node
// yields a standalone fake.
func (c *Cluster) Nodes() []*Server { return slices.Clone(c.nodes) }

// Primary returns the current primary of shard.
func (c *Cluster) Primary(shard int) *Server {
	c.t.Helper()
	return c.nodes[c.primaryIndex(shard)]
}

func (c *Cluster) primaryIndex(shard int) int {
	c.t.Helper()
	if shard < 0 || shard >= c.shards {
		c.t.Fatalf("redistest: shard %d is out of range: the cluster has %d shards", shard, c.shards)
	}
	return c.group.Map().PrimaryOf(shard)
}

// ShardOf returns the shard that owns the slot of key, or -1 if the slot is unassigned.
func (c *Cluster) ShardOf(key string) int {
	if owner := c.group.Map().Owner(Slot(key)); owner != hashslot.None {
		return owner % c.shards
	}
	return -1
}

// Clock returns the clock that all nodes share. See [Server.Clock].
func (c *Cluster) Clock() *Clock { return c.nodes[0].Clock() }

// Dial connects in memory to the node at address, as [Server.Dial] does. It fails with syscall.ECONNREFUSED if
// there is no such node or the node is down.
func (c *Cluster) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	return c.DialCtx(ctx, address, nil, nil)
}

// DialCtx is like Dial but has the signature of rueidis's ClientOption.DialCtxFn.
func (c *Cluster) DialCtx(ctx context.Context, address string, d *net.Dialer, config *tls.Config) (net.Conn, error) {
	// go-redis 9.22 omits a loopback host that its cluster client got from ClusterSlots or from a sentinel.
	i := max(slices.Index(c.addrs, address), slices.Index(c.addrs, "127.0.0.1"+address))
	if i < 0 || c.group.Map().Node(i).Failed {
		return nil, &net.OpError{Op: "dial", Net: memory, Addr: addr(address), Err: neterr.Simulate(syscall.ECONNREFUSED)}
	}
	return c.nodes[i].DialCtx(ctx, address, d, config)
}

// Close closes all nodes, as Server.Close does.
func (c *Cluster) Close() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.report(n.resp.Close()) // first, because one node's goroutine may serve another's clients
	}
	for _, n := range c.nodes {
		n.Close()
	}
}
