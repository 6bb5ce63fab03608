package cluster

import "github.com/residedb/reside/internal/sharding"

// Status returns the state of the cluster as this node knows it. Facts about reachable nodes are usually less than half
// an election timeout old. It does not block.
func (n *Node) Status() Status { return newStatus(n.core.Status()) }

// Status is the state of a cluster.
type Status struct {
	Cluster  string        // the cluster's ID; empty until the node has joined
	Self     string        // the ID of the reporting node
	Ready    bool          // the result of the node's Ready method
	Nodes    []NodeStatus  // sorted by ID
	Shards   []ShardStatus // indexed by shard
	Problems []string      // conditions that need an operator's attention

	LeaderChanges     int64 // changes of leader that this node has observed
	SnapshotsSent     int64 // copies that this node has sent
	SnapshotsReceived int64 // copies that this node has received
}

// NodeStatus describes a node.
type NodeStatus struct {
	ID      string // the node's ID
	Addr    string // its address; empty if the node has never been reachable
	State   string // "up", "closing", "leaving", "closed" or "unreachable"
	Durable bool   // the node has a directory
	Copies  int    // the number of shards that it stores
	Leads   int    // the number of shards that it leads
	Keys    int64  // the keys in its copies
	Memory  int64  // the accounted bytes of its copies

	Version         string // the version of its module store/cluster, or "(devel)"; empty if it has not reported one
	MaxFeatureLevel int    // the highest feature level that it supports; 0 if unknown
}

// ShardStatus describes a shard.
type ShardStatus struct {
	FirstSlot int            // the first hash slot of the shard
	LastSlot  int            // its last hash slot, inclusive
	Leader    string         // the ID of the node that serves the shard; empty if there is none
	Term      uint64         // the Raft term
	Keys      int64          // the number of keys in the shard
	Members   []MemberStatus // the copies of the shard
	MovingTo  string         // the ID of a node that is receiving a copy in order to become a voter, or empty

	FeatureLevel int // nodes with a lower MaxFeatureLevel are refused; 0 if unknown
}

// MemberStatus describes one copy of a shard.
type MemberStatus struct {
	Node     string // the ID of the node that stores the copy
	Voter    bool   // the copy votes in elections and counts toward the majority
	CaughtUp bool   // the copy is reachable and keeps up with the leader
	Lag      uint64 // the committed log entries that the copy lacks; 0 without a leader
}

func newStatus(s sharding.Status) Status {
	return Status{
		Cluster:           s.Cluster,
		Self:              s.Self,
		Ready:             s.Ready,
		Nodes:             convertAll(s.Nodes, func(n sharding.NodeStatus) NodeStatus { return NodeStatus(n) }),
		Shards:            convertAll(s.Shards, newShardStatus),
		Problems:          s.Problems,
		LeaderChanges:     s.LeaderChanges,
		SnapshotsSent:     s.SnapshotsSent,
		SnapshotsReceived: s.SnapshotsReceived,
	}
}

func newShardStatus(s sharding.ShardStatus) ShardStatus {
	return ShardStatus{
		FirstSlot:    s.FirstSlot,
		LastSlot:     s.LastSlot,
		Leader:       s.Leader,
		Term:         s.Term,
		Keys:         s.Keys,
		Members:      convertAll(s.Members, func(m sharding.MemberStatus) MemberStatus { return MemberStatus(m) }),
		MovingTo:     s.MovingTo,
		FeatureLevel: s.FeatureLevel,
	}
}

// convertAll converts each element of list. It preserves the difference between nil and empty, which JSON shows.
func convertAll[From, To any](list []From, convert func(From) To) []To {
	if list == nil {
		return nil
	}
	converted := make([]To, len(list))
	for i, element := range list {
		converted[i] = convert(element)
	}
	return converted
}
