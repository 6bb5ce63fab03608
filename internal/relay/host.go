package relay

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
}

// AddHost registers a server until remove is called. The host must be comparable.
func (r *Relay) AddHost(h Host) (remove func()) {
	r.hosts.mu.Lock()
	defer r.hosts.mu.Unlock()
	r.hosts.all = append(r.hosts.all, h)
	return func() {
		r.hosts.mu.Lock()
		defer r.hosts.mu.Unlock()
		r.hosts.all = slices.DeleteFunc(r.hosts.all, func(other Host) bool { return other == h })
	}
}

// Hosts returns the servers of the store, oldest first.
func (r *Relay) Hosts() []Host {
	r.hosts.mu.Lock()
	defer r.hosts.mu.Unlock()
	return slices.Clone(r.hosts.all)
}
