package engine

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/effect"
)

// Errors of finders, mutators and transactions.
var (
	// ErrWrongType: the key holds a value of another kind.
	ErrWrongType = errors.New("reside: key holds a value of another type")
	// ErrRestart: a lock is missing; pass it up and call Tx.Restart.
	ErrRestart = errors.New("reside: transaction must restart to lock more keys")
	// ErrEmpty: a blocking operation found nothing; its caller may wait.
	ErrEmpty = errors.New("reside: no element is available, and a call inside a transaction cannot block")
	// ErrSnapshotInProgress: a cut is open.
	ErrSnapshotInProgress = errors.New("reside: another snapshot is in progress")
	// ErrInTx: the calling goroutine holds a transaction that this call would wait for.
	ErrInTx = errors.New("reside: call inside a transaction would deadlock: use handle.In(tx) or the methods of tx")
	// ErrNoMemory: MaxMemory is reached and nothing can be evicted.
	ErrNoMemory = errors.New("reside: write rejected: MaxMemory is reached and no key can be evicted; raise the limit or set Options.Eviction")
	// ErrTxDone: a transaction was used after its end.
	ErrTxDone = errors.New("reside: transaction or watch has already ended")
	// ErrReadOnly: a write inside a transaction that only reads.
	ErrReadOnly = errors.New("reside: write in a read-only transaction: use Update instead of View")
	// ErrClosed: the engine was closed.
	ErrClosed = errors.New("reside: the store is closed")
	// ErrInconsistent: the engine closed itself, because a panic interrupted a change. It matches ErrClosed.
	ErrInconsistent = fmt.Errorf("%w: a panic interrupted a write, so its data may be inconsistent; open it again", ErrClosed)
	// ErrNotDurable: a change stands, but it is not known whether it will last.
	ErrNotDurable = errors.New("reside: write was applied in memory, but may not be durable")
	// ErrDisk: writes are refused since the disk has failed.
	ErrDisk = errors.New("reside: writes are rejected because persistence has failed")
	// ErrSnapshotFailed: the disk has failed when a snapshot was taken.
	ErrSnapshotFailed = errors.New("reside: last snapshot failed")
	// ErrReplica: a write on a replica, which only its primary changes.
	ErrReplica = errors.New("reside: store is a read-only replica: write to the primary, or call Promote")
	// ErrKeyNotReplicated: the key is not of the part that a replica has.
	ErrKeyNotReplicated = errors.New("reside: key is outside the subset that this partial replica copies: read it from the primary")
	// ErrPartialReplica: a replica that has a part of the keys cannot stand in for its primary.
	ErrPartialReplica = errors.New("reside: a partial replica cannot be promoted: it has only a subset of the primary's keys")
	// ErrNoReplicas: writes are refused, as too few replicas would get them.
	ErrNoReplicas = errors.New("reside: write rejected: fewer replicas are up to date than min-replicas-to-write requires")
	// ErrBehind: reads and writes are refused, because the store restarted without data that a replica has.
	ErrBehind = errors.New("reside: reads and writes are rejected: a replica has data that this store has lost; promote that replica, or accept the loss with psync.Confirm")
	// ErrIncompatible: an engine has other stripes or databases than it should.
	ErrIncompatible = errors.New("reside: cannot combine engines with different numbers of stripes or databases")
	// ErrDB: there is no database of that number.
	ErrDB = errors.New("reside: database does not exist; see Options.Databases")
	// ErrTooLong: a string, a key or an element is longer than MaxString.
	ErrTooLong = effect.ErrTooLong
	// ErrMalformed: an effect does not fit its operation.
	ErrMalformed = errors.New("reside: malformed effect in a log record or snapshot")
)

// WrongTypeRemedy is the advice that ends the message of a wrong-type error.
const WrongTypeRemedy = "use a handle of the key's type, or delete the key"

// A wrongTypeError is an ErrWrongType that names the key and the types.
type wrongTypeError struct {
	key  string // at most maxQuotedKey+1 bytes of it
	have Kind
	want [3]Kind // the accepted kinds, padded with None
}

// WrongType returns the error for an operation that found e, but accepts only the given kinds, of which there are at
// most three. The error matches ErrWrongType.
func WrongType(e *Entry, want ...Kind) error {
	key := e.Key()
	err := &wrongTypeError{key: string(key[:min(len(key), maxQuotedKey+1)]), have: e.Kind()}
	copy(err.want[:], want)
	return err
}

// IsWrongType reports whether err is ErrWrongType or a result of WrongType. It does not unwrap err.
func IsWrongType(err error) bool {
	_, ok := err.(*wrongTypeError) //nolint:errorlint // a wrapped error is not the result of this op
	return ok || err == ErrWrongType
}

func (e *wrongTypeError) Unwrap() error { return ErrWrongType }

func (e *wrongTypeError) Error() string {
	var want []string
	for _, kind := range e.want {
		if kind != None {
			want = append(want, kind.noun())
		}
	}
	return fmt.Sprintf("reside: key %s holds a %s, not a %s; %s",
		StringKey(e.key).Quote(), e.have.noun(), strings.Join(want, " or "), WrongTypeRemedy)
}

// noun returns the name of the kind in an error message.
func (k Kind) noun() string {
	if k == ZSet {
		return "sorted set"
	}
	return k.String()
}

func quote(db int, kind Kind, key string, deadline int64) string {
	return fmt.Sprintf("db%d %s %q deadline=%d", db, kind, key, deadline)
}

func quoteBytes(s string) string { return strconv.Quote(s) }
