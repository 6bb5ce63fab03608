package engine

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/effect"
)

// Errors returned by lookups, mutators and transactions.
var (
	// ErrWrongType is returned when the key holds a value of another type.
	ErrWrongType = errors.New("reside: key holds a value of another type")
	// ErrRestart is returned when the transaction needs something that it cannot get while it holds what it has. The
	// caller must pass it up and call Tx.Restart.
	ErrRestart = errors.New("reside: internal signal: the transaction cannot take a lock that it needs; return this error so that it restarts")
	// ErrEmpty is returned when a blocking operation finds no element. The caller may wait for one.
	ErrEmpty = errors.New("reside: no element is available, and a call inside a transaction cannot block")
	// ErrSnapshotInProgress is returned when another snapshot is open.
	ErrSnapshotInProgress = errors.New("reside: another snapshot is in progress")
	// ErrInTx is returned when a call would wait for a transaction that the caller itself holds.
	ErrInTx = errs.ErrInTx
	// ErrNoMemory is returned when MaxMemory is reached and no key can be evicted.
	ErrNoMemory = errs.ErrNoMemory
	// ErrOversized is the kind of ErrNoMemory that freeing memory does not cure: one value or script exceeds a limit.
	ErrOversized = errs.ErrOversized
	// ErrTxDone is returned when a transaction is used after it has ended.
	ErrTxDone = errors.New("reside: transaction or watch has already ended")
	// ErrReadOnly is returned for a write in a read-only transaction.
	ErrReadOnly = errors.New("reside: write in a read-only transaction: use Update instead of View")
	// ErrFrozen is returned for an attempt to change the data or the role of a frozen engine. It matches ErrReadOnly.
	ErrFrozen error = frozenError{}
	// ErrClosed is returned when the engine is closed.
	ErrClosed = errs.ErrClosed
	// ErrInconsistent is returned when the engine has closed itself because a panic interrupted a change. It
	// matches ErrClosed.
	ErrInconsistent = fmt.Errorf("%w: a panic interrupted a write, so the data in memory may be inconsistent; call Close and reopen the store", ErrClosed)
	// ErrNotDurable is returned when a change was applied in memory but may not have been persisted.
	ErrNotDurable = errors.New("reside: write was applied in memory, but may not be durable")
	// ErrDisk is returned when a write is rejected because persistence has failed.
	ErrDisk = errors.New("reside: writes are rejected because persistence has failed")
	// ErrSnapshotFailed is returned when the last snapshot could not be saved.
	ErrSnapshotFailed = errors.New("reside: last snapshot failed")
	// ErrReplica is returned for a write to a read-only replica.
	ErrReplica = errors.New("reside: store is a read-only replica: write to the primary, or call Promote")
	// ErrNotSynced is returned for a read of an empty replica before its first sync. It matches ErrReplica.
	ErrNotSynced error = notSyncedError{}
	// ErrNotLeader is returned when a call had no effect, because the node no longer leads the shard. The call may be
	// repeated at the new leader.
	ErrNotLeader = errors.New("reside: this node no longer leads the shard")
	// ErrUnknown is returned when a write to a server or cluster may or may not have taken effect.
	ErrUnknown = errors.New("remote: outcome of the write is unknown")
	// ErrFeatureLevel is returned when a write is rejected because a member of the shard could not apply it.
	ErrFeatureLevel = errors.New("reside: write rejected: this feature needs a newer version on all nodes of the cluster; upgrade or remove the older nodes")
	// ErrKeyNotReplicated is returned when a key is outside the subset that a partial replica copies.
	ErrKeyNotReplicated = errors.New("reside: key is outside the subset that this partial replica copies: read it from the primary")
	// ErrPartialReplica is returned for an attempt to promote a replica that has only a subset of the keys.
	ErrPartialReplica = errors.New("reside: a partial replica cannot be promoted: it has only a subset of the primary's keys")
	// ErrNoReplicas is returned when a write is rejected because too few replicas are up to date.
	ErrNoReplicas = errors.New("reside: write rejected: fewer replicas are up to date than min-replicas-to-write requires")
	// ErrBehind is returned for reads and writes after the store has restarted without data that a replica has.
	ErrBehind = errors.New("reside: reads and writes are rejected: a replica has data that this store has lost; promote that replica, or accept the loss with psync.Confirm")
	// ErrIncompatible is returned when two engines differ in their number of stripes or databases.
	ErrIncompatible = errors.New("reside: cannot combine engines with different numbers of stripes or databases")
	// ErrDB is returned when a database number is out of range.
	ErrDB = errors.New("reside: database does not exist")
	// ErrTooLong is returned when a string, key or element is longer than MaxString.
	ErrTooLong = effect.ErrTooLong
	// ErrMalformed is returned when an effect is invalid for its operation or for the current data.
	ErrMalformed = errors.New("reside: log record or snapshot contains a malformed or inapplicable change")
)

type frozenError struct{}

func (frozenError) Error() string {
	return "reside: the store was opened read-only: use Open instead of OpenReadOnly to change its data"
}

func (frozenError) Unwrap() error { return ErrReadOnly }

type notSyncedError struct{}

func (notSyncedError) Error() string {
	return "reside: the follower has not received its primary's data yet: retry, or wait for the first sync, as psync.Start does"
}

func (notSyncedError) Unwrap() error { return ErrReplica }

// WrongTypeRemedy is the advice that ends the message of a wrong-type error.
const WrongTypeRemedy = "use a handle of the key's type, or delete the key"

// A wrongTypeError is an ErrWrongType that names the key and the types.
type wrongTypeError struct {
	key  string // at most maxQuotedKey+1 bytes of it
	have Kind
	want [3]Kind // the accepted kinds, padded with None
}

// WrongType returns the error for an operation on e when e has the wrong data type. want lists the types that the
// operation accepts, at most three. The error matches ErrWrongType.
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
	switch k {
	case ZSet:
		return "sorted set"
	case JSON:
		return "JSON document"
	case Bloom:
		return "Bloom filter"
	}
	return k.String()
}

func quote(db int, kind Kind, key string, deadline int64) string {
	return fmt.Sprintf("db%d %s %q deadline=%d", db, kind, key, deadline)
}

func quoteBytes(s string) string { return strconv.Quote(s) }

// A FullError rejects writes because the disk is full. It does not apply to calls that only delete whole keys, because
// those let the store recover.
type FullError struct {
	Err     error // wraps ErrDisk
	Logging bool  // the log still works, so the error applies only to calls that may add data
}

// Error returns the text of e.Err.
func (e *FullError) Error() string { return e.Err.Error() }

// Unwrap returns e.Err.
func (e *FullError) Unwrap() error { return e.Err }

// OnlyGrowth reports whether err, a result of Admit, applies only to calls that may add data.
func OnlyGrowth(err error) bool {
	full, ok := err.(*FullError) //nolint:errorlint // Admit does not wrap it, and errors.As would allocate
	return ok && full.Logging
}

// A NotDurableError reports that the caller's own transaction has committed, but may not have been persisted. The
// result of the transaction is valid. It matches ErrNotDurable.
type NotDurableError struct {
	Cause error // must not match a context's error
}

// Error returns the text of ErrNotDurable and the cause.
func (e *NotDurableError) Error() string { return ErrNotDurable.Error() + ": " + e.Cause.Error() }

// Unwrap returns ErrNotDurable and the cause.
func (e *NotDurableError) Unwrap() []error { return []error{ErrNotDurable, e.Cause} }
