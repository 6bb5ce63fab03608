package engine

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/residedb/reside/internal/effect"
)

// Errors of finders, mutators and transactions.
var (
	// ErrWrongType: the key holds a value of another kind.
	ErrWrongType = errors.New("reside: the key holds the wrong kind of value")
	// ErrRestart: a lock is missing; pass it up and call Tx.Restart.
	ErrRestart = errors.New("reside: restart the transaction with more keys")
	// ErrEmpty: a blocking operation found nothing; its caller may wait.
	ErrEmpty = errors.New("reside: nothing to take yet")
	// ErrBusy: a cut is open.
	ErrBusy = errors.New("reside: another cut is open")
	// ErrInTx: the calling goroutine holds a transaction that this call would wait for.
	ErrInTx = errors.New("reside: the call would wait for the transaction it is made in")
	// ErrNoMemory: MaxMemory is reached and nothing can be evicted.
	ErrNoMemory = errors.New("reside: used memory is over MaxMemory")
	// ErrTxDone: a transaction was used after its end.
	ErrTxDone = errors.New("reside: the transaction is over")
	// ErrReadOnly: a write inside a transaction that only reads.
	ErrReadOnly = errors.New("reside: write in a read-only transaction")
	// ErrClosed: the engine was closed.
	ErrClosed = errors.New("reside: the store is closed")
	// ErrInconsistent: the engine closed itself, because a panic interrupted a change. It matches ErrClosed.
	ErrInconsistent = fmt.Errorf("%w: a panic interrupted a write, so its data may be inconsistent; open it again", ErrClosed)
	// ErrNotDurable: a change stands, but it is not known whether it will last.
	ErrNotDurable = errors.New("reside: the change stands, but is not known to be durable")
	// ErrDisk: writes are refused since the disk has failed.
	ErrDisk = errors.New("reside: writes are refused, as they cannot be made durable")
	// ErrUnsaved: the disk has failed when a snapshot was taken.
	ErrUnsaved = errors.New("reside: the last snapshot has failed")
	// ErrReplica: a write on a replica, which only its primary changes.
	ErrReplica = errors.New("reside: the store is a follower, and its primary alone changes it")
	// ErrKeyNotReplicated: the key is not of the part that a replica has.
	ErrKeyNotReplicated = errors.New("reside: the key is outside the part that the store has of its primary")
	// ErrPartialReplica: a replica that has a part of the keys cannot stand in for its primary.
	ErrPartialReplica = errors.New("reside: the store has only a part of its primary's keys")
	// ErrNoReplicas: writes are refused, as too few replicas would get them.
	ErrNoReplicas = errors.New("reside: writes are refused, as too few replicas are in step")
	// ErrBehind: reads and writes are refused, because the store restarted without data that a replica has.
	ErrBehind = errors.New("reside: reads and writes are refused: a replica has data that this store has lost")
	// ErrSibling: an engine has other stripes or databases than it should.
	ErrSibling = errors.New("reside: the engine is no sibling")
	// ErrDB: there is no database of that number.
	ErrDB = errors.New("reside: there is no such database")
	// ErrTooLong: a string, a key or an element is longer than MaxString.
	ErrTooLong = effect.ErrTooLong
	// ErrMalformed: an effect does not fit its operation.
	ErrMalformed = errors.New("reside: malformed effect")
)

func quote(db int, kind Kind, key string, deadline int64) string {
	return fmt.Sprintf("db%d %s %q deadline=%d", db, kind, key, deadline)
}

func quoteBytes(s string) string { return strconv.Quote(s) }
