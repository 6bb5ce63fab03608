package sharding

// Status is the state of a cluster as one node knows it. Package store/cluster exports it and its parts.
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
	ID      string
	Addr    string // empty if the node has never been reachable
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
	FirstSlot int
	LastSlot  int
	Leader    string // the ID of the node that serves the shard; empty if there is none
	Term      uint64 // the Raft term
	Keys      int64
	Members   []MemberStatus
	MovingTo  string // the ID of a node that is receiving a copy in order to become a voter, or empty

	FeatureLevel int // nodes with a lower MaxFeatureLevel are refused; 0 if unknown
}

// MemberStatus describes one copy of a shard.
type MemberStatus struct {
	Node     string // the ID of the node that stores the copy
	Voter    bool
	CaughtUp bool   // the copy is reachable and keeps up with the leader
	Lag      uint64 // the committed log entries that the copy lacks; 0 without a leader
}
