package table

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/store"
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

	// extract decodes a record, and adds to out its values for the declared index at the given position, or for
	// allIndexes. For notDeclared, it only decodes. It runs user code.
	extract func(record []byte, position int, out *indexValues) error

	// recode decodes a record, and encodes it again. It runs user code.
	recode func(record []byte) ([]byte, error)

	types   recordTypes
	initial *schema
	latest  atomic.Pointer[schema] // spares most calls the parsing of the stored schema

	catchingUp  chan struct{} // a semaphore, so that concurrent calls do not index the same records
	maintenance maintenance

	warnedOutdated atomic.Bool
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

// A call is the state of one call of a method. It is pooled.
type call struct {
	handle
	tx     *storage.Tx // nil before the first step
	schema *schema     // as of the running step

	field  []byte // the section of the records, followed by key
	key    []byte
	value  []byte // an encoded record
	values indexValues
	match  storage.Match

	entries storage.Entries   // memory for the entries of the record that is being written
	claimed map[string][]byte // the keys by unique entry, in a step that writes several records; otherwise nil
	unique  uniqueness

	migrates bool // the call is Migrate's, on the new table

	scanner
	loop loop
}

var callPool = sync.Pool{New: func() any { return new(call) }}

// begin returns a new call. The caller must call end.
func (h handle) begin() *call {
	c := callPool.Get().(*call)
	c.handle = h
	return c
}

// maxPooledBytes is the size of the largest buffer that is returned to a pool.
const maxPooledBytes = 256 << 10

func (c *call) end() {
	c.endTx()
	c.handle = handle{}
	c.schema = nil
	c.claimed = nil
	c.migrates = false
	c.unique = uniqueness{}
	c.scan = scan{}
	if cap(c.value)+cap(c.match.Value)+cap(c.values.buf)+cap(c.copies) <= maxPooledBytes {
		callPool.Put(c)
	}
}

func (c *call) beginTx() {
	if c.tx == nil {
		c.tx = storage.Begin(c.target, c.storage)
		c.tx.Snapshot = c.snapshot
	}
}

// endTx forgets the reads of the call's steps, which a Tx on a server keeps as guesses.
func (c *call) endTx() {
	if c.tx != nil {
		c.tx.End()
		c.tx = nil
	}
}

// setKey encodes the key at p.
func (c *call) setKey(p unsafe.Pointer) (err error) {
	c.field = storage.Keys.Append(c.field[:0])
	start := len(c.field)
	c.field, err = appendTuple(c.field, c.table.key, p)
	c.key = c.field[start:]
	return err
}

// run runs step atomically, after it has set c.schema. See package storage for the rules that step must follow.
func (c *call) run(ctx context.Context, mode storage.Mode, step func() error) error {
	return c.runUnchecked(ctx, mode, func() (err error) {
		var marked bool
		c.schema, marked, err = c.readSchema(c.tx)
		if err != nil {
			return err
		}
		if !marked {
			return errOrderLost
		}
		return step()
	})
}

// runUnchecked is like run for a step that reads the header itself.
func (c *call) runUnchecked(ctx context.Context, mode storage.Mode, step func() error) error {
	c.beginTx()
	if c.snapshot == noSnapshot {
		return errNotInSnapshot
	}
	err := c.tx.Run(ctx, mode, step)
	if c.snapshot != nil {
		return explainSnapshot(err)
	}

	mayNotHaveRun := err != nil && ctx.Err() != nil
	if !mayNotHaveRun && !c.tx.ReadSnapshot() {
		c.noteExpiry(c.tx.Expiry())
	}
	return err
}

// wrap adds the table and the operation to err. It returns nil if err is nil.
func (t *table) wrap(op string, err error) error {
	switch {
	case err == nil:
		return nil
	case err == storage.ErrMalformed:
		err = errorf(ErrCorrupt, "%w", err)
	case errors.Is(err, store.ErrWrongType):
		err = errorf(err, "one of the keys %.200q holds another type; use another name, or delete the key", t.storage.Keys())
	}
	return fmt.Errorf("table %.100q: %s: %w", t.name, op, err)
}

// finish ends c, and returns err with the table and the operation.
func (c *call) finish(op string, err error) error {
	err = c.wrap(op, err)
	c.end()
	return err
}
