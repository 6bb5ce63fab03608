// Package sharding describes a node of package store/cluster to the packages that must not depend on Raft: the
// server, the remote store, the metrics and the debug page.
package sharding

import (
	"cmp"
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
)

// A Node is this process's member of a cluster. Its methods are safe for concurrent use, and do not block.
type Node interface {
	// View returns the current routing table. It costs one atomic load.
	View() *View
	// Copy returns the read-only engine that holds the node's committed data of a shard. It is the same engine for
	// the life of the node. While the node has no copy, the engine's Partial method reports true, and lookups of
	// missing keys fail with engine.ErrKeyNotReplicated.
	Copy(shard int) *engine.Engine
	// Status returns the state of the cluster.
	Status() Status
}

// A View is an immutable routing table. It may be outdated, which costs time but not correctness.
type View struct {
	Nodes   []hashslot.Node // the reachable nodes, sorted by ID; see Primaries for their roles
	Stored  [][]int         // by node, the shards of which it has a copy; may be nil
	Self    int             // the index of this node in Nodes
	Shards  []Route         // the length never changes
	Changed <-chan struct{} // closed when the view has been replaced
}

// Primaries returns, for each node, the index of the node that Redis clients are to regard as its primary. A node that
// leads a shard is its own primary. If no shard has a leader, all elements are hashslot.None.
//
// Any other node is a replica of the leader of whose shards it lacks the fewest, and then of the one with the fewest
// replicas. The result does not depend on Self, so nodes with the same knowledge agree.
func (v *View) Primaries() []int {
	primaries := slices.Repeat([]int{hashslot.None}, len(v.Nodes))
	var leaders []int
	for _, r := range v.Shards {
		if r.Leader != hashslot.None && primaries[r.Leader] == hashslot.None {
			primaries[r.Leader] = r.Leader
			leaders = append(leaders, r.Leader)
		}
	}
	replicas := make([]int, len(v.Nodes))
	for node, primary := range primaries {
		if primary == hashslot.None && len(leaders) > 0 {
			primaries[node] = slices.MinFunc(leaders, func(a, b int) int {
				return cmp.Or(v.missing(node, a)-v.missing(node, b), replicas[a]-replicas[b])
			})
			replicas[primaries[node]]++
		}
	}
	return primaries
}

// missing returns the number of the leader's shards that node does not store.
func (v *View) missing(node, leader int) (count int) {
	for shard, r := range v.Shards {
		if r.Leader == leader && (v.Stored == nil || !slices.Contains(v.Stored[node], shard)) {
			count++
		}
	}
	return count
}

// A Route says where the commands of a shard run.
type Route struct {
	// Leader is the index in View.Nodes of the node that serves the shard, or hashslot.None.
	Leader int
	// Fork is the working engine of the shard if Leader is this node, and otherwise nil. Each period of leadership
	// has a new engine, which is closed after it has left the view.
	//
	// No result from it may be exposed until its AwaitCommit, called after the command, has succeeded. That fails
	// with engine.ErrUnknown if the commit point includes a write, and otherwise with engine.ErrNotLeader.
	Fork *engine.Engine
	// Down explains why the shard cannot get a leader. It is empty if there is a leader or one is expected soon.
	Down string
}

// OfSlot returns the shard of a hash slot in a cluster with the given number of shards.
func OfSlot(slot, shards int) int { return slot * shards / hashslot.Count }

// OfKey returns the shard of a key in a cluster with the given number of shards.
func OfKey(key []byte, shards int) int {
	if shards == 1 {
		return 0
	}
	return OfSlot(hashslot.KeySlot(key), shards)
}

// Slots returns the hash slots of a shard in a cluster with the given number of shards.
func Slots(shard, shards int) hashslot.Range {
	first := func(shard int) int { return (shard*hashslot.Count + shards - 1) / shards }
	return hashslot.Range{First: first(shard), Last: first(shard+1) - 1}
}
