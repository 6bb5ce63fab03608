package table

import (
	"context"
	"errors"
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

// A Snapshot holds one or several tables as they were at one moment. Read it with [Table.At]. It is safe for concurrent
// use.
//
// Writers and replication never wait for a snapshot. Instead the store retains the changes since its moment, up to
// store.Options.MaxTableHistory for all tables. Beyond that, the reads of the oldest snapshot fail with
// [ErrHistoryLost]. They also do once the table has been replaced as a whole, as by Drop, Flush, Restore or a replica's
// full sync.
type Snapshot struct {
	tables []tableID
	parts  []storage.Snapshot // by index in tables
}

// A tableID identifies a stored table in this process.
type tableID struct {
	engine *engine.Engine
	db     int
	key    string
}

// An AnyTable is a [*Table] with keys and records of any types.
type AnyTable interface {
	untypedHandle() handle
}

func (t *Table[K, V]) untypedHandle() handle {
	if t == nil {
		return handle{}
	}
	return t.handle
}

// NewSnapshot returns a snapshot of tables, which the caller must close. It has every transaction that was acknowledged
// before the call, and no part of one that is still open. Its clock is stopped, so its records do not expire. O(1) for
// each table.
//
// It waits only for a transaction that is replacing one of the tables and, on a replica, for an fsync.
//
// The tables must belong to one store that has their data in this process: in memory, in a directory, as a replica or a
// live copy, or in one shard of a cluster node's local store. Otherwise the error matches errors.ErrUnsupported.
func NewSnapshot(ctx context.Context, tables ...AnyTable) (*Snapshot, error) {
	if len(tables) == 0 {
		return nil, errorf(store.ErrOptions, "table: snapshot: no table is given")
	}
	s := &Snapshot{tables: make([]tableID, len(tables))}
	stored := make([]*storage.Table, len(tables))
	dbs := make([]int, len(tables))
	for i, t := range tables {
		if t == nil || t.untypedHandle().table == nil {
			return nil, errorf(store.ErrOptions, "table: snapshot: table %d is nil, or does not come from Open", i+1)
		}
		h := t.untypedHandle()
		id, err := h.locate()
		if err == nil && i > 0 && id.engine != s.tables[0].engine {
			err = errorf(errors.ErrUnsupported, "it is in another store or shard than the table %.100q; open both in one "+
				"store and, on a cluster, with the same hash tag in Options.Prefix", tables[0].untypedHandle().name)
		}
		if err != nil {
			return nil, h.wrap("snapshot", err)
		}
		s.tables[i] = id
		stored[i] = h.storage
		dbs[i] = id.db
	}

	var err error
	s.parts, err = storage.NewSnapshots(ctx, s.tables[0].engine, stored, dbs)
	if err != nil {
		return nil, tables[0].untypedHandle().wrap("snapshot", err)
	}
	return s, nil
}

// id returns the identity of the table. Its engine is nil unless the data is in this process, outside a transaction.
func (h handle) id() tableID {
	return tableID{h.storage.EngineOf(h.target), h.target.DB, h.storage.Name()}
}

// locate returns the identity of the table, or the reason why h can have no history.
func (h handle) locate() (tableID, error) {
	if h.inTx() || h.snapshot != nil {
		return tableID{}, errorf(store.ErrOptions, "the table must not be the result of In or At")
	}
	id := h.id()
	if id.engine == nil {
		return id, errorf(errors.ErrUnsupported, "the data is not in this process; open the table on a live copy "+
			"(package psync) or on a cluster node's Local store, or use a View if the read is short")
	}
	return id, nil
}

// Close releases the changes that the store retains for s. Later reads fail with store.ErrTxDone. Close may be called
// more than once, and on a nil snapshot. The garbage collector eventually closes a snapshot that is unreachable.
func (s *Snapshot) Close() {
	if s == nil {
		return
	}
	for i := range s.parts {
		s.parts[i].Close()
	}
}

// At returns a copy of t that reads s, instead of any transaction or snapshot that t is in. Its writes fail with
// store.ErrReadOnly, and all its calls fail with store.ErrOptions if s lacks the table. An index that was not up to
// date at the snapshot's moment causes [ErrIndexNotReady].
//
// Count and Len also take time in proportion to the number of changes since that moment. Other queries take time to
// skip the entries that have been added to their range.
func (t *Table[K, V]) At(s *Snapshot) *Table[K, V] { return &Table[K, V]{t.handle.at(s), t.codec} }

// noSnapshot is the snapshot of a handle for which At has not found the table.
var noSnapshot = new(storage.Snapshot)

var errNotInSnapshot = errorf(store.ErrOptions, "the snapshot is nil, or the table was not passed to NewSnapshot")

// at is not inlined for the same reason as in.
//
//go:noinline
func (h handle) at(s *Snapshot) handle {
	if h.inTx() {
		h = h.outsideTx()
	}
	h.snapshot = noSnapshot
	if s == nil {
		return h
	}
	if i := slices.Index(s.tables, h.id()); i >= 0 {
		h.snapshot = &s.parts[i]
	}
	return h
}

// explainSnapshot returns the error of a call on a snapshot that has failed with err.
func explainSnapshot(err error) error {
	switch {
	case errors.Is(err, store.ErrTxDone):
		return errorf(store.ErrTxDone, "the snapshot has been closed")
	case err == store.ErrReadOnly:
		return errorf(store.ErrReadOnly, "a snapshot is read-only; write through the table from Open")
	}
	return explainHistory(err)
}

// explainHistory returns err, or ErrHistoryLost with its cause.
func explainHistory(err error) error {
	switch {
	case errors.Is(err, engine.ErrHistoryExceeded):
		return errorf(ErrHistoryLost, "the changes since the reader began exceed store.Options.MaxTableHistory; "+
			"start again, and raise the limit if readers must outlast bulk writes or the build of an index")
	case errors.Is(err, engine.ErrHistoryReplaced):
		return errorf(ErrHistoryLost, "the table has been replaced since the reader began, "+
			"as by Drop, Flush, Restore or a full sync; start again")
	}
	return err
}
