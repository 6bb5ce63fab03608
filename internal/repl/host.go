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
	// Failover runs a failover to its end and returns the address of the new primary. Ending ctx aborts it.
	Failover(ctx context.Context, f Failover) (primary string, err error)
}

// Failover holds the arguments of FAILOVER.
type Failover struct {
	To      string        // the address of the replica, or "" for any
	Timeout time.Duration // for the replica to catch up, or 0 for none
	Force   bool          // go on after the timeout
}

// hosts are the servers of a store, oldest first.
type hosts struct {
	mu  sync.Mutex
	all []Host
	one [1]Host // backs all, so that a store with one server allocates nothing
}

// AddHost registers a server. The host must be comparable.
func (r *Node) AddHost(h Host) {
	r.hosts.mu.Lock()
	defer r.hosts.mu.Unlock()
	if r.hosts.all == nil {
		r.hosts.all = r.hosts.one[:0]
	}
	if r.hosts.all = append(r.hosts.all, h); len(r.hosts.all) > len(r.hosts.one) {
		r.hosts.one[0] = nil // all has moved, and a removed server must not stay reachable
	}
}

// RemoveHost unregisters a server, if it is registered.
func (r *Node) RemoveHost(h Host) {
	r.hosts.mu.Lock()
	defer r.hosts.mu.Unlock()
	r.hosts.all = slices.DeleteFunc(r.hosts.all, func(other Host) bool { return other == h })
}

// Hosts returns the servers of the store, oldest first.
func (r *Node) Hosts() []Host {
	r.hosts.mu.Lock()
	defer r.hosts.mu.Unlock()
	return slices.Clone(r.hosts.all)
}
