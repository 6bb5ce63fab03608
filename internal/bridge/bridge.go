// Package bridge gives Reside's other packages access to the unexported parts of a store.
//
// Go cannot export a name to one module only. Package store therefore embeds the types of this package in its own,
// under unexported names. Their fields and methods are unexported too, so only the functions here can reach them.
package bridge

import (
	"github.com/residedb/reside/internal/command"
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
