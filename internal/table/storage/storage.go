// Package storage runs the steps of a table's operations atomically, wherever the table is stored.
//
// A step is Go code that reads through a [Tx] and queues writes in it, between [Tx.Begin] and [Tx.Commit]. The same
// code runs in four ways:
//
//	local.go      in the process, under the locks of the table's two keys
//	snapshot.go   in the process, on an earlier version of the keys, if it only reads
//	script.go     on a server: optimistically, with its reads as the conditions of a script that applies its writes
//	draft.go      in a transaction on a server, with its reads as conditions of the commit
//
// A step may run several times, and on a server it first runs on guessed data. It must therefore reset its results at
// its start, and they count, like its error, only once Commit has accepted them. A step may hold locks, so it must not
// call user code. Its reads do not see its own writes, and their results are valid only until Commit.
package storage

import (
	"errors"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
)

// ErrMalformed is returned by a step that has read a record or a member that is not in the stored format.
var ErrMalformed = errors.New("a record or an index entry is malformed")

// A Table identifies the keys of a table. It is safe for concurrent use.
type Table struct {
	records, order engine.Key // in database 0

	// schema is the value of schemaField that a server last returned, which is the guess for the next step.
	schema atomic.Pointer[[]byte]

	// wholeSchema is the last schema in which isMigrating has found no unfinished migration.
	wholeSchema atomic.Pointer[[]byte]
}

// NewTable returns the Table with the given key prefix and name.
func NewTable(prefix, name string) *Table { return TableWithTag(prefix, protected.Tag(name)) }

// TableWithTag returns the Table whose keys have the given prefix and hash tag.
func TableWithTag(prefix, tag string) *Table {
	names := protected.Table.Names(prefix, tag)
	return &Table{records: engine.StringKey(names[0]), order: engine.StringKey(names[1])}
}

// Keys returns the names of the hash and of the sorted set.
func (t *Table) Keys() []string { return []string{string(t.records.B), string(t.order.B)} }

// Name returns the name of the hash, which identifies the table in its database.
func (t *Table) Name() string { return unsafe.String(unsafe.SliceData(t.records.B), len(t.records.B)) }
