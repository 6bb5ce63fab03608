package storage

import (
	"context"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/engine"
)

// A Mode is a set of flags that describe a step.
type Mode uint8

// The flags of a step. A step with none reads the latest data.
const (
	Stale    Mode = 1 << iota // it only reads, and may use a replica, a node's copy or the last committed state
	Writes                    // it may write
	Grows                     // its writes are rejected if the store is full
	Optional                  // on a server that is a replica, it fails instead of waiting for a failover
)

// A source serves the reads of a step, and commits it.
type source interface {
	header() header
	field(name []byte) []byte
	numFields() int64
	members(dst [][]byte, s Span) [][]byte
	count(low, high []byte) int64
	last(s Span) []byte
	now() int64
	expired(deadline int64) bool

	// records returns, in buf, the stored records of the first members, with nil for a missing one. It reads as many
	// as is efficient, and none only if it fails. They are valid until its next call.
	records(buf *recordBuffer, members [][]byte) [][]byte

	// commit implements Tx.Commit.
	commit(ctx context.Context, err error) (again bool, _ error)
}

// A recordBuffer holds the results of source.records.
type recordBuffer [4 * hash.MaxPrefetch][]byte

// A Tx runs steps on one table, one after another. On a server, the reads of one step are the guesses for the next. A
// Tx is not safe for concurrent use.
type Tx struct {
	table  *Table
	target *command.Target
	keys   [2]engine.Key // the hash and the sorted set

	// If Snapshot is not nil, the steps read it, and must be Stale.
	Snapshot *Snapshot

	source source // of the latest step; one of the following
	local  localSource
	past   snapshotSource
	script scriptSource
	draft  *draft // nil outside a transaction on a server

	timer engine.CallTimer // of a step in a store of this process; otherwise zero

	// The state of one run of a step.
	batch
	err        error // the first failure of a read
	nextExpiry int64
	noPending  bool
	found      [][]byte // the memory for the results of Members
	items      int      // the greatest result of Fit

	maxItems int // the limit for Fit, or 0 for none

	time    int64 // see Expiry
	counter int64 // see Counter
	lastID  int64 // likewise

	// The memory of EachRecord.
	record  Record
	records recordBuffer
}

// Indexes into Tx.keys.
const (
	recordsKey = iota
	orderKey
)

var txPool = sync.Pool{New: func() any { return new(Tx) }}

// maxPooledBytes is the size of the largest buffer that is returned to a pool.
const maxPooledBytes = 64 << 10

// NewTx returns a Tx for table t at the given target. The caller must call [Tx.Release].
func NewTx(target *command.Target, t *Table) *Tx {
	tx := txPool.Get().(*Tx)
	tx.table = t
	tx.target = target
	tx.keys[recordsKey] = t.records.In(target.DB)
	tx.keys[orderKey] = t.order.In(target.DB)
	return tx
}

// Release frees tx, which must not be in a step.
func (tx *Tx) Release() {
	if tx.draft != nil {
		tx.draft.forget()
		tx.draft = nil
	}
	if tx.past.snapshot != nil {
		tx.past.release()
	}
	tx.reset()
	tx.Snapshot = nil
	tx.table = nil
	tx.target = nil
	tx.source = nil
	tx.record = Record{}
	tx.script = scriptSource{}
	tx.time = 0
	tx.maxItems = 0
	if cap(tx.buf) <= maxPooledBytes {
		txPool.Put(tx)
	}
}

// Begin starts a step. In this process, it locks the table's keys. The caller must defer [Tx.End] first, because Begin
// may read a custom clock under those locks, and that may panic.
func (tx *Tx) Begin(ctx context.Context, mode Mode) error {
	tx.reset()
	switch {
	case tx.Snapshot != nil && mode != Stale:
		return engine.ErrReadOnly
	case tx.Snapshot != nil:
		return tx.beginSnapshot(ctx, tx.Snapshot)
	case tx.target.Remote == nil:
		tx.timer = tx.target.Engine.StartCall()
		if mode == Stale && tx.target.Tx == nil {
			return tx.beginCommitted(ctx)
		}
		return tx.beginLocal(ctx, mode)
	case tx.target.Tx != nil:
		return tx.beginDraft(ctx, mode)
	}

	began, err := tx.beginOnCopy(ctx, mode)
	if began || err != nil {
		return err
	}
	tx.beginScript(mode)
	return nil
}

// Commit ends a run of the step, whose result is err. It applies the step's writes unless the step has failed, releases
// the locks, and waits until the results may be exposed. It returns the final error of the step.
//
// If again is true, the run does not count, as when it has read data that a server no longer has. The caller must then
// run the step and call Commit again, without another Begin.
func (tx *Tx) Commit(ctx context.Context, err error) (again bool, _ error) {
	// A failed read takes precedence over the step's own error, which may follow from it.
	if tx.err != nil {
		err = tx.err
	}
	again, err = tx.source.commit(ctx, err)
	if again {
		tx.reset()
	}
	return again, err
}

// End ends a step, whether or not it has begun or committed. After a panic, it releases the locks.
func (tx *Tx) End() {
	tx.local.close()
	tx.past.unpin()
	tx.timer.StopKeys(tx.keys[:])
	tx.timer = engine.CallTimer{}
}

// Do runs step between Begin and Commit, as often as necessary.
func (tx *Tx) Do(ctx context.Context, mode Mode, step func(*Tx) error) error {
	defer tx.End()
	if err := tx.Begin(ctx, mode); err != nil {
		return err
	}
	for {
		again, err := tx.Commit(ctx, step(tx))
		if !again {
			return err
		}
	}
}

// reset prepares tx for a run of a step.
func (tx *Tx) reset() {
	tx.batch.reset()
	tx.err = nil
	tx.nextExpiry = 0
	tx.noPending = false
	tx.items = 0
	clear(tx.found)
	tx.found = tx.found[:0]
}

// fail records the failure of a read, unless err is nil.
func (tx *Tx) fail(err error) {
	if tx.err == nil {
		tx.err = err
	}
}

// Expiry returns the earliest expiration time in the table after the last step, or 0 if no record has a TTL. If there
// is one, now is the time of that step.
func (tx *Tx) Expiry() (next, now int64) { return earliest(tx.nextExpiry, tx.firstDeadline), tx.time }

// earliest returns the earlier of two expiration times, of which 0 means none.
func earliest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
