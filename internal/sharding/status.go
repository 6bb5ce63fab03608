package sharding

// Status is the state of a cluster as one node knows it. Its fields and those of its parts are documented at the
// types of the same names in package store/cluster.
type Status struct {
	Cluster  string
	Self     string
	Ready    bool
	Nodes    []NodeStatus
	Shards   []ShardStatus
	Problems []string
	Stopped  error `json:"-"` // why the node has stopped, or nil

	LeaderChanges     int64
	SnapshotsSent     int64
	SnapshotsReceived int64
}

// NodeStatus describes a node.
type NodeStatus struct {
	ID      string
	Addr    string
	State   string
	Durable bool
	Copies  int
	Leads   int
	Keys    int64
	Memory  int64

	Version         string
	MaxFeatureLevel int
}

// ShardStatus describes a shard.
type ShardStatus struct {
	FirstSlot int
	LastSlot  int
	Leader    string
	Term      uint64
	Keys      int64
	Members   []MemberStatus
	MovingTo  string

	FeatureLevel int
}

// MemberStatus describes one copy of a shard.
type MemberStatus struct {
	Node     string
	Voter    bool
	CaughtUp bool
	Lag      uint64
}
