package repl

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Host is a server of the store. The Go API changes the store's role through it. Its methods are called without
// locks, from any goroutine.
type Host interface {
	// Announced returns the address that the server announces to a primary. The host is "" for the address that the
	// connection comes from, and the port is 0 if the server does not listen on one.
	Announced() (host string, port int)
	// Clustered reports whether the server is a node of a cluster, which decides its role.
	Clustered() bool
	// HasReplicas reports whether a replica is connected to this server.
	HasReplicas() bool
	// Failover runs a failover to completion and returns the address of the new primary. Canceling ctx aborts it.
	Failover(ctx context.Context, f Failover) (primary string, err error)
}

// Failover holds the arguments of FAILOVER.
type Failover struct {
	To      string        // the address of the replica, or "" for any
	Timeout time.Duration // for the replica to catch up, or 0 for none
	Force   bool          // proceed after the timeout
}

// hosts are the servers of a store, oldest first.
type hosts struct {
	mu  sync.Mutex
	all []Host
	one [1]Host // backs all, so that a store with one server allocates nothing
}

// AddHost registers a server. The host must be comparable.
func (n *Node) AddHost(h Host) {
	n.hosts.mu.Lock()
	defer n.hosts.mu.Unlock()
	if n.hosts.all == nil {
		n.hosts.all = n.hosts.one[:0]
	}
	n.hosts.all = append(n.hosts.all, h)
	if len(n.hosts.all) > len(n.hosts.one) {
		n.hosts.one[0] = nil // all has moved, and a removed server must not stay reachable
	}
}

// RemoveHost unregisters a server, if it is registered.
func (n *Node) RemoveHost(h Host) {
	n.hosts.mu.Lock()
	defer n.hosts.mu.Unlock()
	n.hosts.all = slices.DeleteFunc(n.hosts.all, func(other Host) bool { return other == h })
}

// Hosts returns the RESP servers in this process that serve the store, oldest first.
func (n *Node) Hosts() []Host {
	n.hosts.mu.Lock()
	defer n.hosts.mu.Unlock()
	return slices.Clone(n.hosts.all)
}
