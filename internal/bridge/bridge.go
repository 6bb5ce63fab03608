// Package bridge gives Reside's other packages access to the unexported parts of a [store.Store].
//
// Go has no way to export a name to one module only, so package store exports these functions and marks them as
// deprecated. This package is their only caller.
//
//nolint:staticcheck // SA1019, as explained above
package bridge

import (
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

// Target returns the engine, transaction and database that a handle created on db operates on.
func Target(db store.DB) *command.Target { return store.At(db) }

// Engine returns the store's engine.
func Engine(s *store.Store) *engine.Engine { return store.Engine(s) }

// Persistence returns the store's persistence manager, or nil if the store is in memory only.
func Persistence(s *store.Store) *durable.Manager { return store.Keeper(s) }

// Replication returns the store's state in Redis's replication protocol.
func Replication(s *store.Store) *repl.Node { return store.Relay(s) }

// NewRemote returns a store that sends its commands to remote, and keeps its client-side cache in the engine
// nearCache. Operations on the whole store, such as Save, fail with store.ErrRemote.
func NewRemote(remote command.Remote, nearCache *engine.Engine, db int) *store.Store {
	return store.Far(remote, nearCache, db)
}

// WithClock closes s, an unused store from remote.New, and returns a store with the same options whose handles use
// clock. Network timeouts and retries still use the system clock.
func WithClock(s *store.Store, clock store.Clock) *store.Store {
	type client interface {
		WithClock(engine.Clock) *store.Store
	}
	_ = s.Close()
	return Target(s).Remote.(client).WithClock(engine.AdaptClock(clock))
}

// Fork returns an independent copy of s that uses the given clock. The two share values until one changes them.
// If d has backends, they must be empty; the copy is persisted there, with its log disabled. O(keys).
func Fork(s *store.Store, clock store.Clock, d store.Durability) (*store.Store, error) {
	return store.Fork(s, clock, d)
}

// MemoryBackends returns d with new in-memory backends and the log disabled. Unless d has save rules, the store
// takes a snapshot only on request.
func MemoryBackends(d store.Durability) store.Durability { return store.InMemory(d) }

// FakeOptions returns o adapted to a test fake. The store has few stripes, which makes it cheap to create but less
// concurrent.
func FakeOptions(o store.Options) store.Options { return store.Small(o) }

// Node returns the cluster node that s belongs to, or nil.
func Node(s *store.Store) sharding.Node {
	_, remote := Target(s).Client()
	if c, ok := remote.(sharding.Client); ok {
		return c.Node()
	}
	return nil
}
