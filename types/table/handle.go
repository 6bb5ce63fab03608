package table

import (
	"sync/atomic"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tuple"
)

// Go compiles the methods of a generic type again in each package that can reach the type. Those of Table therefore
// only convert values, and call the methods of handle and call, which work on encoded keys and records.

// A table is the state that a Table shares with the results of its method In.
type table struct {
	name    string
	storage *storage.Table
	home    *command.Target // of the store that was passed to Open
	client  *engine.Engine  // is closed with that store, and has its log
	key     *tuple.Codec
	indexes []*index // the declared indexes
	loops   *loopSet // those that a write may affect

	serverLimit int64 // the memory limit that a server has reported to Open, or 0

	// extract decodes a record, and adds to out its values for the declared index at the given position, or for
	// allIndexes. For notDeclared, it only decodes. It runs user code.
	extract func(record []byte, position int, out *indexValues) error

	// recode decodes a record, and encodes it again. It runs user code.
	recode func(record []byte) ([]byte, error)

	types   recordTypes
	initial *schema
	latest  atomic.Pointer[schema] // spares most calls the parsing of the stored schema

	changedFunctions []atomic.Bool // for each declared index, whether a record has other entries than its function gives

	catchingUp  chan struct{} // a semaphore, so that concurrent calls do not index the same records
	maintenance maintenance
}

// readsCopy reports whether the table was opened on a cluster node's local store, whose reads need no leader.
func (t *table) readsCopy() bool {
	_, ok := t.home.Remote.(*command.Copies)
	return ok
}

// A handle is a table together with the store, transaction or snapshot in which its calls run.
type handle struct {
	*table
	target   *command.Target
	snapshot *storage.Snapshot // nil outside a snapshot
}

func (h handle) inTx() bool { return h.target.Tx != nil }

// outsideTx returns a handle for the same database that is neither in a transaction nor in a snapshot.
func (h handle) outsideTx() handle {
	h.snapshot = nil
	if h.inTx() {
		h.target = h.home.WithDB(h.target.DB)
	}
	return h
}
