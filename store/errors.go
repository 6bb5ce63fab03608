package store

import (
	"errors"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// Errors of calls. Test for them with errors.Is.
var (
	// ErrWrongType: the key holds a value of another type.
	ErrWrongType = engine.ErrWrongType
	// ErrInTx: the call would wait for the transaction that it is made in. Use the
	// handle's In method, or the context from outside.
	ErrInTx = engine.ErrInTx
	// ErrNoMemory: MaxMemory is reached and nothing can be evicted.
	ErrNoMemory = engine.ErrNoMemory
	// ErrClosed: the store was closed.
	ErrClosed = engine.ErrClosed
	// ErrInconsistent: the store closed itself, because a panic interrupted a write. Its files are intact:
	// call Close and open it again. The error also matches ErrClosed.
	ErrInconsistent = engine.ErrInconsistent
	// ErrInternal: a script, a snapshot or other work of the store panicked. The log has the stack.
	ErrInternal = asynclog.ErrInternal
	// ErrTxDone: a Tx was used after its function returned, or a Watch after its
	// end.
	ErrTxDone = engine.ErrTxDone
	// ErrReadOnly: a write inside View.
	ErrReadOnly = engine.ErrReadOnly
	// ErrReplica: a write to a store that is a follower.
	ErrReplica = engine.ErrReplica
	// ErrKeyNotReplicated: the store follows a part of a server's keys, and this is none of them.
	ErrKeyNotReplicated = engine.ErrKeyNotReplicated
	// ErrPartialReplica: such a store cannot be promoted.
	ErrPartialReplica = engine.ErrPartialReplica
	// ErrNoReplicas: fewer replicas are in step than a server of the store wants for a write
	// (Redis: min-replicas-to-write).
	ErrNoReplicas = engine.ErrNoReplicas
	// ErrBehind: a read or write on a store that restarted without data that a replica has. See psync.Confirm.
	ErrBehind = engine.ErrBehind
	// ErrRemote: the store is one of package remote, and the call needs its data in the process.
	ErrRemote = command.ErrFar
	// ErrEmpty: a blocking call inside a transaction, where it must not block, found
	// nothing to take.
	ErrEmpty = engine.ErrEmpty
	// ErrChanged: a key of a Watch was changed before its Update.
	ErrChanged = runner.ErrChanged
)

// Errors of numbers.
var (
	// ErrNotInteger: the value is not an integer or out of range.
	ErrNotInteger error = arg.ErrNotInt
	// ErrNotFloat: the value is not a floating-point number.
	ErrNotFloat error = arg.ErrNotFloat
	// ErrOverflow: the result would not fit an int64.
	ErrOverflow error = command.ErrOverflow
	// ErrInfinite: the result would be infinite or no number.
	ErrInfinite error = command.ErrInfiniteSum
	// ErrNaN: a score is no number, or would become none.
	ErrNaN error = command.ErrNaN
)

// Errors of arguments.
var (
	// ErrNoSuchKey: the operation needs a key that is not there.
	ErrNoSuchKey error = command.ErrNoSuchKey
	// ErrSameKey: a key cannot be copied or moved to itself.
	ErrSameKey error = command.ErrSameObject
	// ErrDB: there is no database of that number.
	ErrDB = engine.ErrDB
	// ErrOffset: the offset is negative.
	ErrOffset = errors.New("reside: offset must not be negative")
	// ErrWidth: an integer in a bitmap has 1 to 64 bits, or to 63 without a sign.
	ErrWidth = errors.New("reside: bit field width must be 1 to 64 bits, or 1 to 63 if unsigned")
	// ErrOldID: an entry's ID is not behind those of the stream.
	ErrOldID error = command.ErrOldID
	// ErrNoGroup: the stream has no such group of consumers.
	ErrNoGroup error = command.ErrNoGroup
	// ErrExpiry: a time to live is not positive, or ends too late to be kept.
	ErrExpiry error = command.ErrExpiry
	// ErrOptions: options exclude each other, or their number does not fit.
	ErrOptions = errors.New("reside: invalid or conflicting options")
	// ErrCount: a number of elements is negative, or 0 where some are waited for.
	ErrCount = errors.New("reside: count must not be negative, and must be positive when popping from several keys or waiting")
	// ErrInvalidLocation: a point is not on the map, or an area has a size that is negative or no number.
	ErrInvalidLocation = errors.New("reside: invalid location: longitude must be within ±180, latitude within ±85.05, and a size must not be negative or NaN")
	// ErrNoKeys: an operation on several keys was given none.
	ErrNoKeys = errors.New("reside: operation requires at least one key")
	// ErrIndex: the index is outside the list.
	ErrIndex error = command.ErrIndex
	// ErrTooLong: a string, a key or an element would be longer than 512 MiB.
	ErrTooLong = engine.ErrTooLong
)
