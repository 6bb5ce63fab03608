// Package testcluster runs clusters on loopback inside a test's process. Package clustertest is its public form.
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

	"github.com/residedb/reside/internal/base/asynclog"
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

// Start bootstraps a cluster of n nodes and waits until all are ready. If configure is not nil, it adjusts the options
// of each node.
func Start(t testing.TB, n int, configure func(*cluster.Options)) *Cluster {
	t.Helper()
	c := &Cluster{t: t, configure: configure}
	indexes := make([]int, n)
	for i := range indexes {
		indexes[i] = c.reserve(n)
	}
	t.Cleanup(c.Close) // runs before the removal of the temporary directories that configure has created
	c.Open(indexes...)
	c.AwaitReady()
	return c
}

func (c *Cluster) reserve(size int) int {
	o := cluster.Options{Secret: Secret, Peers: c.Peers, Size: min(size, 3), Timeout: time.Second}
	o.Logger = asynclog.PanicsOnly // Kill and Close look like crashes
	if c.configure != nil {
		c.configure(&o)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Nodes = append(c.Nodes, nil)
	c.Options = append(c.Options, o)
	c.listeners = append(c.listeners, nil)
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
		o := c.Options[i]
		l := c.listeners[i]
		o.Addr = l.Addr().String()
		o.Listener = l
		o.Dial = c.dialer(l)
		opens.Go(func() {
			node, err := cluster.Open(ctx, o)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.Nodes[i] = cmp.Or(node, c.Nodes[i])
			errs[i] = err
		})
	}
	opens.Wait()
	return errors.Join(errs...)
}

// Node returns c.Nodes[i]. It may be called concurrently with Open.
func (c *Cluster) Node(i int) *cluster.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Nodes[i]
}

// Kill stops a node without notice to its peers.
func (c *Cluster) Kill(i int) {
	c.listeners[i].sever()
	<-c.Nodes[i].Done()
	_ = c.Nodes[i].Close()

	// A store checks for a closed connection once per millisecond. An earlier write could fail with ErrUnknown.
	time.Sleep(time.Millisecond)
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

// connected returns the running nodes that are not isolated.
func (c *Cluster) connected() []*cluster.Node {
	return slices.DeleteFunc(c.Running(), func(n *cluster.Node) bool {
		return c.listeners[slices.Index(c.Nodes, n)].isolated.Load()
	})
}

// Await waits until the status of every running node that is not isolated satisfies ok.
func (c *Cluster) Await(ok func(cluster.Status) bool) {
	c.t.Helper()
	deadline := time.Now().Add(timeout)
	for _, node := range c.connected() {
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

// AwaitHealthy waits until the running nodes that are not isolated are ready, and hold all voters, which have caught up.
func (c *Cluster) AwaitHealthy() {
	c.t.Helper()
	up := map[string]bool{}
	for _, node := range c.connected() {
		up[node.Status().Self] = true
	}
	c.Await(func(s cluster.Status) bool {
		return s.Ready && !slices.ContainsFunc(s.Shards, func(shard cluster.ShardStatus) bool {
			missing := func(m cluster.MemberStatus) bool { return m.Voter && (!m.CaughtUp || !up[m.Node]) }
			return !up[shard.Leader] || shard.MovingTo != "" || slices.ContainsFunc(shard.Members, missing)
		})
	})
}

// Leader waits until a running node that is not isolated leads the shard, and returns its index.
func (c *Cluster) Leader(shard int) (i int) {
	c.t.Helper()
	candidates := c.connected()
	if len(candidates) == 0 {
		c.t.Fatal("the cluster has no leader: all nodes are stopped or isolated")
	}
	c.Await(func(s cluster.Status) bool {
		i = slices.IndexFunc(c.Nodes, func(n *cluster.Node) bool {
			return slices.Contains(candidates, n) && n.Err() == nil && n.Status().Self == s.Shards[shard].Leader
		})
		return i >= 0
	})
	return i
}
