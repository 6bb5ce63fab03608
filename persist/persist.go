// Package persist defines the two interfaces through which a store persists its data: a [Snapshotter] periodically
// saves the whole dataset, and a [Log] records every change in between.
//
// A store opened with a directory implements both with files, which packages snapshot and appendlog can read. To
// persist a store elsewhere, such as in a blob store or a database, implement the two interfaces and check the
// implementation with package persisttest.
//
// # Data model
//
// Every transaction that changes data has a position: 1, 2, 3 and so on. Its changes form a [Record], a list of
// deterministic effects with absolute times from which the transaction can be replayed. A [Snapshot] is the whole
// dataset at one position. The dataset at any position is therefore an earlier snapshot plus the records in
// between:
//
//	position   0 ........ 1000 .................. 1700
//	                        │                       │
//	snapshots               ▉ at 1000               │
//	records          ...999 1000 1001 1002 ...   1700
//	                             └──── applied ─────┘
//
// A snapshot also consists of effects, grouped into chunks, so one loader handles both. Effects are opaque to an
// implementation, which stores and returns them unchanged.
//
// A history ID identifies one sequence of positions, like a timeline in PostgreSQL. A store that branches from the
// middle of a history, as after point-in-time recovery, gets a new ID. Positions in different histories are
// unrelated.
//
// # Call sequence
//
// Over its lifetime, a store calls:
//
//	Snapshotter.Open, chunks         load the newest snapshot, if any
//	Log.Replay                       apply the records after it
//	Log.Begin                        set the position of new records
//	Log.Append, Log.Append, Log.Sync ...
//
// and, for each snapshot:
//
//	Snapshotter.Create, chunks, Commit      concurrently with calls to the log
//	Log.Trim                                release the records that the snapshot covers
//
// Calls to a Log are serialized. Only one snapshot is written at a time, but its chunks are written concurrently.
package persist

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/effect"
)

// Record holds the changes made by one transaction.
type Record struct {
	// Position is the record's sequence number in its history, one more than that of the previous record.
	Position int64
	// Clock is the transaction's time in Unix milliseconds. It is not monotonic.
	Clock int64
	// Effects holds the encoded changes. Only a store interprets them.
	Effects []byte
}

// Snapshot holds the metadata of a snapshot.
type Snapshot struct {
	History   string // history ID: 32 hexadecimal digits
	Position  int64  // position of the last transaction included
	Clock     int64  // when it was taken, in unix milliseconds
	Databases int    // number of databases in the store
	Keys      int64  // number of keys, including expired keys not yet deleted
	Parts     int    // number of parts; Chunk.Part ranges from 0 to Parts-1
	Timed     int64  // number of hashes with field TTLs
	Imports   string // opaque record of the Redis files that the store has imported; a backend may drop it
}

// Chunk is a piece of a snapshot, typically about 64 KiB.
type Chunk struct {
	// Part is the partition of the snapshot that the chunk belongs to. Chunks of the same part must be read back in
	// the order they were written. Chunks of different parts are unordered.
	Part int
	// Keys is the number of keys that start in the chunk.
	Keys int
	// Effects holds the encoded keys. Only a store interprets them.
	Effects []byte
	// Offset is the byte offset of the chunk's first key in the source file, for use in error messages. It is 0 if
	// unknown, and in chunks being written.
	Offset int64
}

// Snapshotter stores snapshots. The store makes one call at a time. A snapshot may be read back in different chunks
// and parts than were written, as long as they produce the same keys. An implementation that understands effects
// can therefore use a foreign format such as RDB.
type Snapshotter interface {
	// Create starts a snapshot. Existing snapshots must remain unchanged until Commit, and a snapshot that is never
	// committed must have no effect. ctx applies to the whole snapshot: once it is done, Write and Commit return
	// its error.
	Create(ctx context.Context, about Snapshot) (SnapshotWriter, error)
	// Open opens the most recently committed snapshot, regardless of its position, or returns ErrNoSnapshot if
	// there is none. A corrupt snapshot is an error, which is a *CorruptionError if the location is known. ctx
	// applies to all reads: once it is done, Next returns its error.
	Open(ctx context.Context) (SnapshotReader, error)
}

// SnapshotWriter receives the chunks of one snapshot. The caller must finish with Commit or Abort.
type SnapshotWriter interface {
	// Write adds a chunk. It must not retain the chunk's bytes after it returns. It is called concurrently for
	// different parts.
	Write(Chunk) error
	// Commit makes the snapshot the newest one. If it returns nil, the snapshot is durable; otherwise the snapshot
	// is discarded, as by Abort. Commit is called only after all Write calls have returned, and must fail if any of
	// them failed.
	Commit() error
	// Abort discards the snapshot. After Commit it does nothing.
	Abort() error
}

// SnapshotReader reads a snapshot. It is used by one goroutine at a time.
type SnapshotReader interface {
	// About returns the snapshot's metadata.
	About() Snapshot
	// Next returns the next chunk, whose bytes the caller owns. It returns io.EOF only after the whole snapshot has
	// been read and found intact. Any other error means that the snapshot is corrupt or unreadable.
	Next() (Chunk, error)
	// Close releases the reader. It may be called before the end of the snapshot.
	Close() error
}

// IntoReader is a SnapshotReader that can reuse the buffers of earlier chunks. A store uses it when available,
// because allocation is a large part of the cost of reading a chunk.
type IntoReader interface {
	SnapshotReader
	// NextInto is like Next but passes ownership of buf to the reader, which may use it for this chunk or a later
	// one.
	NextInto(buf []byte) (Chunk, error)
}

// Log stores records in order. The store makes one call at a time, except that Size may be called concurrently.
type Log interface {
	// Replay calls apply for every record whose position is greater than after, in order and without gaps. A record
	// is valid only during the call. If apply returns an error, Replay stops and returns it.
	//
	// A tail torn by a crash or power failure is truncated and reported in the result. Corruption elsewhere is a
	// *CorruptionError. It is an error if the records belong to a history other than the given one. If history is
	// empty, any history is accepted and is reported in the result.
	//
	// If Replay is called at all, it is called before any other method.
	Replay(ctx context.Context, history string, after int64, apply func(Record) error) (Recovery, error)
	// Begin declares that the next record belongs to history and follows position. It is called before the first
	// Append, and with the position of each snapshot while that snapshot is taken.
	//
	// If a durable snapshot exists at position, then position may be past the end of the log or in a different
	// history. That happens after an error, after a period without logging, and when the dataset is replaced.
	//
	// Begin makes the records appended so far durable, as Sync does, unless an earlier call failed.
	Begin(history string, position int64) error
	// Append adds records, which are in order and without gaps. It must not retain their bytes. When it returns,
	// the records must survive a process crash, but need not survive a power failure. After an error, Append must
	// fail until Begin is called.
	Append(records []Record) error
	// Sync makes all appended records durable. After an error, their durability is unknown, and Append must fail
	// until Begin is called.
	Sync() error
	// Trim declares that the records up to and including position upTo are covered by a snapshot and will not be
	// replayed. The log may delete them but need not.
	Trim(upTo int64) error
	// Size returns the size of the log in bytes. It may be called concurrently with other methods.
	Size() int64
	// Close closes the log without syncing it.
	Close() error
}

// Recovery is the result of Log.Replay.
type Recovery struct {
	History  string             // history ID; "" if the log was empty
	Position int64              // position of the last record, or of the start of the log; never less than Replay's after
	Records  int64              // number of records applied
	Torn     int64              // length in bytes of the torn tail that was truncated
	Lost     int64              // position of the first record lost in the torn tail; 0 if none
	Repaired []*CorruptionError // corrupt data that was dropped, if repair was enabled
}

// Errors returned when opening a store or reading its files. Test for them with errors.Is.
var (
	// ErrNoSnapshot is returned by Snapshotter.Open when no snapshot has been committed.
	ErrNoSnapshot = errors.New("persist: no snapshot found")
	// ErrLocked is returned when the directory is in use by another process, or by another store in this process.
	ErrLocked = errors.New("persist: the directory is in use by another process or store")
	// ErrVersion is returned when a file has a newer format version than this library supports.
	ErrVersion = errors.New("persist: file has a later version of the format than Reside can read")
	// ErrHistory is returned when log records or a snapshot belong to a different history than expected.
	ErrHistory = errors.New("persist: data belongs to another store or timeline (history ID mismatch)")
	// ErrGap is returned when records between the snapshot and the rest of the log are missing.
	ErrGap = errors.New("persist: log records are missing")
	// ErrTooLong is returned when a string, key or element is longer than 512 MiB.
	ErrTooLong = effect.ErrTooLong
	// ErrCorrupt matches every *CorruptionError.
	ErrCorrupt = errors.New("persist: data is corrupt")
)

// A CorruptionError reports the location of corrupt data. It matches [ErrCorrupt].
type CorruptionError struct {
	File    string // file name
	Offset  int64  // offset of the first byte known to be corrupt, or of the structure that contains it
	Reason  string // human-readable description
	Dropped int64  // bytes dropped by repair; 0 if repair was not enabled
}

// Error returns a message with the file, offset and reason.
func (e *CorruptionError) Error() string {
	return fmt.Sprintf("persist: %s is corrupt at offset %d: %s", e.File, e.Offset, e.Reason)
}

// Is reports whether the target is ErrCorrupt.
func (e *CorruptionError) Is(target error) bool { return target == ErrCorrupt }
