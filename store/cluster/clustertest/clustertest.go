// Package clustertest runs a cluster inside a test, so that code which uses package cluster can be tested through
// crashes, restarts and partitions.
//
//	c := clustertest.Start(t, 3, nil)
//	leader := c.Leader("visits")
//	service := newService(c.Node((leader + 1) % 3).Store())
//	c.Kill(leader)
//	// The service's calls now wait for the next leader. Writes in flight may fail with cluster.ErrUnknown.
//
// The nodes are real. They listen on loopback and hold elections in real time, so they do not work with
// testing/synctest. A failover takes about twice [cluster.Options.Timeout]. A shorter timeout speeds a test up, but can
// cause further elections on a busy machine.
package clustertest

import (
	"slices"
	"testing"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
)

// A Cluster is a set of nodes, which are numbered from 0. They are killed at the end of the test.
//
// Its methods fail the test after an error, or after waiting for a leader or a state for several minutes. Except for
// Node, they must be called from the test's goroutine.
type Cluster struct {
	t     testing.TB
	nodes *testcluster.Cluster
}

// Start bootstraps a cluster of n nodes, and waits until all are ready.
//
// If configure is not nil, Start calls it once for each node to adjust its options, in which Peers, Secret and Size are
// already set. It must not set Addr, Listener or Dial. For a node that keeps its data across a restart, set Dir to
// t.TempDir(). The nodes log only panics, unless configure changes Logger.
func Start(t testing.TB, n int, configure func(node int, o *cluster.Options)) *Cluster {
	t.Helper()
	if n < 1 {
		t.Fatalf("clustertest: cannot start %d nodes: a cluster needs at least one", n)
	}
	next := 0
	return &Cluster{t, testcluster.Start(t, n, func(o *cluster.Options) {
		if configure != nil {
			configure(next, o)
		}
		if o.Addr != "" || o.Listener != nil || o.Dial != nil {
			t.Fatal("clustertest: configure must not set Addr, Listener or Dial, because the cluster has its own network")
		}
		next++
	})}
}

// Node returns a node, even if it has stopped. After Restart, it returns a new value with new stores.
func (c *Cluster) Node(node int) *cluster.Node { return c.nodes.Node(node) }

// Leader waits until the shard of key has a leader that is running and not isolated, and returns that node's number.
// With one shard, which is the default, all keys have the same leader.
func (c *Cluster) Leader(key string) int {
	c.t.Helper()
	return c.nodes.Leader(sharding.OfKey([]byte(key), max(c.nodes.Options[0].Shards, 1)))
}

// Kill stops a node as if its process had crashed: its connections are closed, and it hands nothing over.
func (c *Cluster) Kill(node int) { c.nodes.Kill(node) }

// Stop stops a node gracefully with [cluster.Node.Close], as a deployment does.
func (c *Cluster) Stop(node int) {
	c.t.Helper()
	if err := c.Node(node).Close(); err != nil {
		c.t.Fatalf("clustertest: cannot stop node %d gracefully: %v", node, err)
	}
}

// Restart opens stopped or killed nodes again, concurrently, with the same options but at new addresses. They are not
// isolated. Restart does not wait for them to catch up, so call AwaitHealthy before the next fault.
func (c *Cluster) Restart(nodes ...int) {
	c.t.Helper()
	for i, node := range nodes {
		if c.Node(node).Err() == nil || slices.Contains(nodes[:i], node) {
			c.t.Fatalf("clustertest: cannot restart node %d while it is running: call Stop or Kill first", node)
		}
		c.Kill(node) // releases the directory of a node that has failed by itself
	}
	c.nodes.Open(nodes...)
}

// Isolate silently drops all traffic between a node and the other nodes, until Heal is called. The node keeps running,
// and its stores and Redis clients can still call it.
func (c *Cluster) Isolate(node int) { c.nodes.Isolate(node) }

// Heal reconnects all isolated nodes. It does not wait for them to catch up.
func (c *Cluster) Heal() { c.nodes.Heal() }

// AwaitHealthy waits until the nodes that are running and not isolated are ready, and hold all voters of all shards, and
// until those voters have caught up. A missing voter must therefore be restarted or reconnected, unless another node
// can replace it.
func (c *Cluster) AwaitHealthy() {
	c.t.Helper()
	c.nodes.AwaitHealthy()
}
