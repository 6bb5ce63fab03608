package store

import (
	"errors"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// Errors of store operations. Test for them with [errors.Is].
var (
	// ErrWrongType is returned when a key holds a value of a type that the operation does not accept.
	ErrWrongType = engine.ErrWrongType
	// ErrInTx is returned by a call inside a transaction that would wait for that transaction. Join the transaction
	// with the handle's In method. For a key that the transaction does not use, a context from outside also works.
	ErrInTx = engine.ErrInTx
	// ErrOtherStore is returned by a handle that has joined a transaction of another store or database, and by a call
	// whose handles belong to different stores or transactions.
	ErrOtherStore = command.ErrOtherStore
	// ErrNoMemory is returned by a write when MaxMemory is reached and no key can be evicted, or when
	// the value alone would exceed MaxMemory.
	ErrNoMemory = engine.ErrNoMemory
	// ErrClosed is returned after the store has been closed.
	ErrClosed = engine.ErrClosed
	// ErrInconsistent is returned after the store has closed itself because a panic interrupted a write. Its files
	// are intact: call Close and open it again. The error also matches ErrClosed.
	ErrInconsistent = engine.ErrInconsistent
	// ErrInternal is returned when a script, a snapshot or other work of the store panicked. The stack is logged.
	ErrInternal = asynclog.ErrInternal
	// ErrTxDone is returned when a Tx is used after its function has returned, or a Watch after it has ended.
	ErrTxDone = engine.ErrTxDone
	// ErrReadOnly is returned by a write inside View, and by a write to a store from OpenReadOnly.
	ErrReadOnly = engine.ErrReadOnly
	// ErrReplica is returned by a write to a follower.
	ErrReplica = engine.ErrReplica
	// ErrNotSynced is returned by a read of a follower that has no data and has not completed its first sync. The error
	// also matches ErrReplica.
	ErrNotSynced = engine.ErrNotSynced
	// ErrKeyNotReplicated is returned when the store replicates only a subset of its primary's keys, and the key is
	// outside that subset.
	ErrKeyNotReplicated = engine.ErrKeyNotReplicated
	// ErrPartialReplica is returned by an attempt to promote a store that replicates only a subset of its primary's
	// keys.
	ErrPartialReplica = engine.ErrPartialReplica
	// ErrNoReplicas is returned by a write when fewer replicas are up to date than the server setting
	// min-replicas-to-write requires.
	ErrNoReplicas = engine.ErrNoReplicas
	// ErrBehind is returned by reads and writes of a store that restarted without data that a replica still has.
	// See psync.Confirm.
	ErrBehind = engine.ErrBehind
	// ErrRemote is returned by a store of package remote for an operation that needs the data in this process.
	// The page store/DEPLOYMENT.md lists the calls that each deployment lacks.
	ErrRemote = command.ErrRemoteUnsupported
	// ErrEmpty is returned when a blocking call finds no element inside a transaction, where it cannot block.
	ErrEmpty = engine.ErrEmpty
	// ErrChanged is returned by Watch.Update when a watched key has changed. A transaction on a remote store, a write to
	// a table (package types/table) and the Update of a handle return it when they give up after repeated conflicts with
	// other writers. Inside a transaction, the Update of a table or a handle also returns it if its function writes the
	// value that is being updated.
	ErrChanged = runner.ErrChanged
	// ErrSpared is returned by DeletePrefix and DeleteMatching when they have deleted the selected keys, except those
	// of tables or queues. The error names up to ten of these.
	ErrSpared = errors.New("reside: the deletion has spared tables or queues")
)

// Errors of numeric operations.
var (
	// ErrNotInteger is returned when the stored value is not a 64-bit integer.
	ErrNotInteger error = arg.ErrNotInt
	// ErrNotFloat is returned when the stored value is not a floating-point number.
	ErrNotFloat error = arg.ErrNotFloat
	// ErrOverflow is returned when a result would not fit in an int64, or in its bit field.
	ErrOverflow error = command.ErrOverflow
	// ErrInfinite is returned when a result would be infinite or NaN.
	ErrInfinite error = command.ErrInfiniteSum
	// ErrNaN is returned when a score is NaN or would become NaN.
	ErrNaN error = command.ErrNaN
)

// Errors of JSON documents and Bloom filters.
var (
	// ErrJSONPath is returned when a path is malformed, or does not lead to a value that a write can change.
	ErrJSONPath = command.ErrJSONPath
	// ErrFilterFull is returned when an element does not fit in a Bloom filter that cannot grow.
	ErrFilterFull = command.ErrFilterFull
)

// Errors caused by arguments.
var (
	// ErrNoSuchKey is returned when an operation requires a key that does not exist.
	ErrNoSuchKey error = command.ErrNoSuchKey
	// ErrSameKey is returned by an attempt to copy or move a key to itself.
	ErrSameKey error = command.ErrSameObject
	// ErrDB is returned when a database number is out of range.
	ErrDB = engine.ErrDB
	// ErrOffset is returned for a negative offset.
	ErrOffset = errors.New("reside: offset must not be negative")
	// ErrWidth is returned for a bit field that is not 1 to 64 bits wide, or 1 to 63 if it is unsigned.
	ErrWidth = errors.New("reside: bit field width must be 1 to 64 bits, or 1 to 63 if unsigned")
	// ErrOldID is returned when the ID of a new entry is not greater than the stream's last ID.
	ErrOldID error = command.ErrOldID
	// ErrNoGroup is returned when a consumer group, or its stream, does not exist.
	ErrNoGroup error = command.ErrNoGroup
	// ErrExpiry is returned when a TTL is not positive, or the expiration time is too large to store.
	ErrExpiry = errs.ErrExpiry
	// ErrOptions is returned for options that are invalid, that conflict, or whose number does not match the keys.
	ErrOptions = errs.ErrOptions
	// ErrCount is returned for a negative count, for a count of 0 in a pop that waits or uses several keys, and for one
	// above 16,777,216 in SampleRepeating.
	ErrCount = errors.New("reside: count must not be negative, and must be positive when popping from several keys or waiting")
	// ErrInvalidLocation is returned when coordinates are out of range, or the size of an area is negative or NaN.
	ErrInvalidLocation = errors.New("reside: invalid location: longitude must be within ±180, latitude within ±85.05, and a search radius, width or height must not be negative or NaN")
	// ErrNoKeys is returned when an operation on several keys is given no key.
	ErrNoKeys = errors.New("reside: operation requires at least one key")
	// ErrIndex is returned when an index is outside the list.
	ErrIndex error = command.ErrIndex
	// ErrTooLong is returned when a string, a key or an element would be longer than 512 MiB. A table (package
	// types/table) has lower limits: 64 KiB for a key or an index value, 256 MiB for an encoded record, and 64 MiB for
	// all index entries of a record.
	ErrTooLong = engine.ErrTooLong
)
