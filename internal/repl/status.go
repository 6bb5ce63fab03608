package repl

import "time"

// Counts are what a relay has done.
type Counts struct {
	Full     int64 // replicas that needed the whole content
	Missed   int64 // those of them that wanted to go on
	Partial  int64 // replicas that went on
	Sent     int64 // bytes
	Received int64
}

// Status is how a relay is doing.
type Status struct {
	Counts
	On        bool // there is a stream
	ID        string
	Offset    int64
	FormerID  string // "" for none
	FormerEnd int64
	First     int64 // the offset from which on the backlog has all
	Memory    int64 // bytes
	DB        int   // that a replica's stream has selected

	Link         *LinkState // nil for a primary, and for a follower of another store
	Replicas     []ReplicaStatus
	GoodReplicas int
	Dropped      error           // why a replica was cut off or refused last
	Behind       bool            // the guard holds
	Refused      []ReplicaStatus // the replicas that it has turned away, if they listen on a port
	Unfit        bool            // sentinel must not promote this replica
	Failover     FailoverState
}

// ReplicaStatus is how a replica is doing.
type ReplicaStatus struct {
	Peer
	State  State
	Offset int64         // that it has acknowledged
	Lag    time.Duration // since it was heard of
}

// Status tells how the relay is doing.
func (n *Node) Status() Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := Status{
		Counts: n.counts, On: n.on, ID: n.ids.ID, Offset: n.log.end, First: n.log.first, Memory: n.log.memory(), DB: n.db,
		GoodReplicas: n.goodReplicas(), Dropped: n.dropped, Behind: n.behind, Unfit: n.unfit(), Failover: n.failover,
	}
	if f := n.ids.Former; len(f) > 0 && f[0].End != noOffset {
		s.FormerID, s.FormerEnd = f[0].ID, f[0].End
	}
	if n.link != nil {
		state := n.link.state
		s.Link = &state
	}
	for _, p := range n.replicas {
		s.Replicas = append(s.Replicas, ReplicaStatus{p.Peer, p.state, p.ackOffset, time.Since(p.lastSeen)})
	}
	for _, x := range n.refused {
		if x.Port != 0 {
			s.Refused = append(s.Refused, ReplicaStatus{x.Peer, Refused, x.offset, time.Since(x.asked)})
		}
	}
	return s
}

// ResetCounts sets them to 0.
func (n *Node) ResetCounts() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts = Counts{}
	n.Commands.reset()
}
