// Package bridge gives Reside's other packages access to the unexported parts of a store.
//
// Go cannot export a name to one module only. Package store therefore embeds the types of this package in its own,
// under unexported names. Their fields and methods are unexported too, so only the functions here can reach them.
package bridge

import (
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/sharding"
)

// A DB is a *store.Store, a *store.Tx or a *store.TxView.
type DB interface {
	target() *command.Target
}

// A DBRef makes the type that embeds it a DB.
type DBRef struct{ to *command.Target }

// NewDBRef returns a DBRef whose handles operate on to.
func NewDBRef(to *command.Target) DBRef { return DBRef{to} }

func (r DBRef) target() *command.Target { return r.to }

// Target returns the engine, transaction and database that a handle created on db operates on.
func Target(db DB) *command.Target { return db.target() }

// Node returns the cluster node that db belongs to, or nil.
func Node(db DB) sharding.Node {
	_, remote := Target(db).Client()
	if c, ok := remote.(sharding.Client); ok {
		return c.Node()
	}
	return nil
}

// A Store is a *store.Store.
type Store interface {
	DB
	parts() *StoreRef
}

// A StoreRef makes a DB that embeds it a Store.
type StoreRef struct {
	engine      *engine.Engine
	manager     *durable.Manager
	replication *repl.Node
}

// NewStoreRef returns a StoreRef for the parts of a store. manager is nil if the store is in memory only.
func NewStoreRef(e *engine.Engine, manager *durable.Manager, replication *repl.Node) StoreRef {
	return StoreRef{e, manager, replication}
}

func (r *StoreRef) parts() *StoreRef { return r } //nolint:unused // it makes store.Store implement Store

// Handles returns the state that the store's handles share.
func Handles(s Store) *handles.Registry { return Target(s).Handles }

// Engine returns the store's engine.
func Engine(s Store) *engine.Engine { return s.parts().engine }

// Persistence returns the store's persistence manager, or nil if the store is in memory only.
func Persistence(s Store) *durable.Manager { return s.parts().manager }

// Replication returns the store's state in Redis's replication protocol.
func Replication(s Store) *repl.Node { return s.parts().replication }
