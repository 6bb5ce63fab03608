// Package testcluster runs clusters on loopback inside a test's process.
package testcluster

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/residedb/reside/store/cluster"
)

// Secret is the secret of all test clusters.
const Secret = "the secret of a test cluster"

// timeout only guards against a hang.
const timeout = 3 * time.Minute

// A Cluster is a set of nodes, which are closed at the end of the test.
type Cluster struct {
	Nodes   []*cluster.Node   // includes closed nodes
	Options []cluster.Options // those of each node, without its address

	t         testing.TB
	configure func(*cluster.Options)
	mu        sync.Mutex
	listeners []*listener
}

// Start founds a cluster of n nodes and waits until all are ready. If configure is not nil, it adjusts the options of
// each node.
func Start(t testing.TB, n int, configure func(*cluster.Options)) *Cluster {
	t.Helper()
	c := &Cluster{t: t, configure: configure}
	t.Cleanup(c.Close)
	indexes := make([]int, n)
	for i := range indexes {
		indexes[i] = c.reserve(n)
	}
	c.Open(indexes...)
	c.AwaitReady()
	return c
}

func (c *Cluster) reserve(size int) int {
	o := cluster.Options{Secret: Secret, Peers: c.Peers, Size: min(size, 3), Timeout: time.Second}
	if c.configure != nil {
		c.configure(&o)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Nodes, c.Options, c.listeners = append(c.Nodes, nil), append(c.Options, o), append(c.listeners, nil)
	return len(c.Nodes) - 1
}

// Peers returns the latest address of each node.
func (c *Cluster) Peers(context.Context) (addrs []string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.listeners {
		if l != nil {
			addrs = append(addrs, l.Addr().String())
		}
	}
	return addrs, nil
}

// Add opens one more node and returns its index.
func (c *Cluster) Add() int {
	c.t.Helper()
	i := c.reserve(3)
	c.Open(i)
	return i
}

// Open opens the given nodes concurrently, at new addresses. They must not be running.
func (c *Cluster) Open(indexes ...int) {
	c.t.Helper()
	if err := c.TryOpen(indexes...); err != nil {
		c.t.Fatal(err)
	}
}

// TryOpen is like Open, but returns the errors.
func (c *Cluster) TryOpen(indexes ...int) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	for _, i := range indexes {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		c.mu.Lock()
		c.listeners[i] = &listener{Listener: l}
		c.mu.Unlock()
	}
	var opens sync.WaitGroup
	errs := make([]error, len(c.Nodes))
	for _, i := range indexes {
		o, l := c.Options[i], c.listeners[i]
		o.Addr, o.Listener, o.Dial = l.Addr().String(), l, l.dial
		opens.Go(func() {
			node, err := cluster.Open(ctx, o)
			c.Nodes[i], errs[i] = cmp.Or(node, c.Nodes[i]), err
		})
	}
	opens.Wait()
	return errors.Join(errs...)
}

// Kill stops a node without notice to its peers.
func (c *Cluster) Kill(i int) {
	c.listeners[i].sever()
	<-c.Nodes[i].Done()
	_ = c.Nodes[i].Close()
}

// Close stops all nodes at once.
func (c *Cluster) Close() {
	var kills sync.WaitGroup
	for i, node := range c.Nodes {
		if node != nil {
			kills.Go(func() { c.Kill(i) })
		}
	}
	kills.Wait()
}

// Running returns the nodes that have not stopped.
func (c *Cluster) Running() []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *cluster.Node) bool { return n == nil || n.Err() != nil })
}

// Await waits until the status of every running node satisfies ok.
func (c *Cluster) Await(ok func(cluster.Status) bool) {
	c.t.Helper()
	deadline := time.Now().Add(timeout)
	for _, node := range c.Running() {
		for !ok(node.Status()) {
			if time.Now().After(deadline) || node.Err() != nil {
				c.t.Fatalf("the cluster did not reach the expected state: %+v", node.Status())
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
}

// AwaitReady waits until all running nodes are ready.
func (c *Cluster) AwaitReady() {
	c.t.Helper()
	c.Await(func(s cluster.Status) bool { return s.Ready })
}

// Leader waits until a running node leads the shard, and returns its index.
func (c *Cluster) Leader(shard int) (i int) {
	c.t.Helper()
	c.Await(func(s cluster.Status) bool {
		i = slices.IndexFunc(c.Nodes, func(n *cluster.Node) bool {
			return n != nil && n.Err() == nil && n.Status().Self == s.Shards[shard].Leader
		})
		return i >= 0
	})
	return i
}

// A listener tracks all connections of a node, so that they can be cut together.
type listener struct {
	net.Listener
	mu      sync.Mutex
	conns   []net.Conn
	severed bool
}

func (l *listener) Accept() (net.Conn, error) { return l.track(l.Listener.Accept()) }

func (l *listener) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return l.track(new(net.Dialer).DialContext(ctx, network, addr))
}

func (l *listener) track(conn net.Conn, err error) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if l.conns = append(l.conns, conn); l.severed {
		_ = conn.Close()
	}
	return conn, nil
}

// sever closes the connections and the listener. A node stops when its listener fails.
func (l *listener) sever() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.severed = true
	for _, conn := range l.conns {
		_ = conn.Close()
	}
	_ = l.Close()
}
