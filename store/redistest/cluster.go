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

	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/server"
)

// ClusterOptions are those of a fake cluster. The zero value is three shards without replicas, in memory.
type ClusterOptions struct {
	// Shards is how many primaries share the slots equally, 3 if 0.
	Shards int
	// Replicas is how many each primary has. They serve its store, so they never lag.
	Replicas int
	// Ports gives each node a port on loopback, for clients that cannot be given a dialer.
	Ports bool
	// PartialCoverage keeps the other slots served while some are not (cluster-require-full-coverage no).
	PartialCoverage bool
	// Node has the options of every node. All have one clock, and places of their own for snapshots and the log.
	Node Options
}

// Cluster is a fake of a Redis cluster. Shards are counted from 0, in the order of the slots that they begin
// with. Nothing happens to it by itself, and all nodes know of a change when its method returns. Its methods may be called
// from many goroutines; one that is asked for the impossible ends the test.
type Cluster struct {
	t      testing.TB
	group  *server.Group
	shards int
	nodes  []*Server // node i is of shard i % shards
	addrs  []string
}

// maxNodes is as many as Redis recommends.
const maxNodes = 1000

// NewCluster makes a cluster that closes itself when the test ends, as New makes a single fake.
//
//	fake := redistest.NewCluster(t, redistest.ClusterOptions{Replicas: 1})
//	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: fake.Addrs(), Dialer: fake.Dial})
func NewCluster(t testing.TB, o ClusterOptions) *Cluster {
	t = orPanicTB(t)
	t.Helper()
	c := &Cluster{t: t, shards: cmp.Or(o.Shards, 3)}
	if o.Shards < 0 || o.Replicas < 0 || o.Replicas >= maxNodes/c.shards {
		t.Fatalf("redistest: a cluster has 1 to %d nodes, not %d shards with %d replicas each", maxNodes, c.shards, o.Replicas)
	}
	if d := o.Node.Store.Durability; d.Snapshots != nil || d.Log != nil || o.Node.Server.Cluster != nil {
		t.Fatalf("redistest: ClusterOptions.Node has Snapshots, a Log or a Cluster, which nodes cannot share")
	}
	if o.Node.Store.Clock == nil {
		o.Node.Store.Clock = &Clock{runs: true}
	}
	m, listeners := c.buildMap(o)
	c.group = server.NewGroup(m, o.PartialCoverage)
	for i := range m.Len() {
		o.Node.Server.Cluster = c.group.Member(i)
		if i < c.shards {
			c.nodes = append(c.nodes, New(t, o.Node))
		} else {
			c.nodes = append(c.nodes, serve(t, o.Node, c.nodes[i%c.shards].store))
			c.nodes[i].sharedStore = true
		}
	}
	for i, l := range listeners {
		c.nodes[i].open(l)
	}
	t.Cleanup(c.Close)
	return c
}

// buildMap gives the nodes their addresses and parts. Addresses in memory need no resolver, and have ports at
// which a client without the dialer finds no Redis.
func (c *Cluster) buildMap(o ClusterOptions) (m *cluster.Map, listeners []net.Listener) {
	c.t.Helper()
	nodes := make([]cluster.Node, c.shards*(1+o.Replicas))
	for i := range nodes {
		nodes[i] = cluster.Node{ID: fmt.Sprintf("%040x", i+1), Host: "127.0.0.1", Port: i + 1, Primary: cluster.None}
		if i >= c.shards {
			nodes[i].Primary = i % c.shards
		}
		if o.Ports {
			l := listen(c.t)
			c.t.Cleanup(func() { _ = l.Close() }) // if it never gets its server
			listeners, nodes[i].Port = append(listeners, l), l.Addr().(*net.TCPAddr).Port
		}
		c.addrs = append(c.addrs, nodes[i].Addr())
	}
	m = cluster.New(nodes)
	for i := range c.shards {
		m = m.Assign(i, cluster.EvenRange(i, c.shards))
	}
	return m, listeners
}

// Addrs are the addresses of all nodes: number i is of shard i % Shards, and the first ones begin as primaries.
// Without ClusterOptions.Ports only Dial knows them.
func (c *Cluster) Addrs() []string { return slices.Clone(c.addrs) }

// Nodes are the fakes at Addrs. Each has its own faults and record of commands; those of a shard have one
// Store. What is written there, or by Load, is not checked for its slot. A Fork of one is a single fake.
func (c *Cluster) Nodes() []*Server { return slices.Clone(c.nodes) }

// Primary is the one of Nodes that leads a shard now.
func (c *Cluster) Primary(shard int) *Server {
	c.t.Helper()
	return c.nodes[c.primaryIndex(shard)]
}

func (c *Cluster) primaryIndex(shard int) int {
	c.t.Helper()
	if shard < 0 || shard >= c.shards {
		c.t.Fatalf("redistest: there is no shard %d among %d", shard, c.shards)
	}
	return c.group.Map().PrimaryOf(shard)
}

// ShardOf is the shard that has the slot of a key, -1 if none has.
func (c *Cluster) ShardOf(key string) int {
	if owner := c.group.Map().Owner(Slot(key)); owner != cluster.None {
		return owner % c.shards
	}
	return -1
}

// Clock is that of all nodes: see Server.Clock.
func (c *Cluster) Clock() *Clock { return c.nodes[0].Clock() }

// Dial is Server.Dial of the node at an address. If there is none, or it is down, it fails with syscall.ECONNREFUSED.
func (c *Cluster) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	return c.DialCtx(ctx, address, nil, nil)
}

// DialCtx is Dial in the shape of rueidis's ClientOption.DialCtxFn.
func (c *Cluster) DialCtx(ctx context.Context, address string, d *net.Dialer, config *tls.Config) (net.Conn, error) {
	i := slices.Index(c.addrs, address)
	if i < 0 || c.group.Map().Node(i).Failed {
		return nil, &net.OpError{Op: "dial", Net: memory, Addr: addr(address), Err: syscall.ECONNREFUSED}
	}
	return c.nodes[i].DialCtx(ctx, address, d, config)
}

// Close closes all nodes, as Server.Close does.
func (c *Cluster) Close() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.report(n.resp.Close()) // first, as a goroutine of one may work for the clients of another
	}
	for _, n := range c.nodes {
		n.Close()
	}
}
