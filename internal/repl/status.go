package repl

import "time"

// Counts holds a node's replication statistics.
type Counts struct {
	Full     int64 // full syncs served
	Missed   int64 // full syncs served to replicas that asked for a partial resync
	Partial  int64 // partial resyncs served
	Sent     int64 // bytes
	Received int64
}

// Status describes a node's replication state.
type Status struct {
	Counts
	On        bool // the replication stream is active
	ID        string
	Offset    int64
	FormerID  string // previous replication ID, or ""
	FormerEnd int64
	First     int64 // first offset in the backlog
	Memory    int64 // size of the backlog in bytes
	DB        int   // database selected in the stream from the primary

	Link         *LinkState // nil for a primary, and for a follower of another store
	Replicas     []ReplicaStatus
	GoodReplicas int
	Dropped      error           // why a replica was last disconnected or refused
	Behind       bool            // the data-loss guard is engaged
	Refused      []ReplicaStatus // replicas refused by the guard, if they listen on a port
	Unfit        bool            // sentinel must not promote this replica
	Failover     FailoverState
}

// ReplicaStatus describes one replica of a node.
type ReplicaStatus struct {
	Peer
	State  State
	Offset int64         // last acknowledged offset
	Lag    time.Duration // time since its last message
}

// Status returns the node's current replication state.
func (n *Node) Status() Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	status := Status{
		Counts:       n.counts,
		On:           n.on,
		ID:           n.ids.ID,
		Offset:       n.log.end,
		First:        n.log.first,
		Memory:       n.log.memory(),
		DB:           n.db,
		GoodReplicas: n.goodReplicas(),
		Dropped:      n.dropped,
		Behind:       n.behind,
		Unfit:        n.unfit(),
		Failover:     n.failover,
	}
	if f := n.ids.Former; len(f) > 0 && f[0].End != noOffset {
		status.FormerID = f[0].ID
		status.FormerEnd = f[0].End
	}
	if n.link != nil {
		// The state is copied, because the caller reads it without n.mu.
		state := n.link.state
		status.Link = &state
	}

	for _, p := range n.replicas {
		status.Replicas = append(status.Replicas, ReplicaStatus{p.Peer, p.state, p.ackOffset, time.Since(p.lastSeen)})
	}
	for _, x := range n.refused {
		if x.Port != 0 {
			status.Refused = append(status.Refused, ReplicaStatus{x.Peer, Refused, x.offset, time.Since(x.asked)})
		}
	}
	return status
}

// ResetCounts resets the replication and command statistics to zero.
func (n *Node) ResetCounts() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts = Counts{}
	n.Commands.reset()
}
