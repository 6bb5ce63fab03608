package store

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/residedb/reside/internal/backup"
	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// Persistence errors.
var (
	// ErrNotDurable is returned when the disk fails or the context is done while a write waits for the disk. The
	// write has been applied in memory, but may not survive a restart.
	ErrNotDurable = durable.ErrNotDurable
	// ErrDisk is returned when a write is rejected, without effect, because the disk has failed or is full. Reads
	// still succeed. The store recovers automatically when the disk works again, or enough keys have been deleted.
	ErrDisk = durable.ErrDisk
	// ErrSaving is returned when another snapshot is in progress.
	ErrSaving = durable.ErrSaving
	// ErrTooSlow is returned when the destination of a snapshot accepts no data for a minute while another snapshot
	// is waiting to start.
	ErrTooSlow = durable.ErrTooSlow
	// ErrBackupTooNew is returned by OpenPast when the backup was taken after the requested point.
	ErrBackupTooNew = durable.ErrBackupTooNew
	// ErrNoBackend is returned when a call needs a snapshot or log backend that the store does not have.
	ErrNoBackend = durable.ErrNoBackend
)

// Recovered describes the snapshot and log that were loaded when the store was opened. It returns the zero value
// for a store without persistence, unless OpenReadOnly returned that store.
func (s *Store) Recovered() Recovered {
	if s.recovered != nil {
		return *s.recovered
	}
	if s.persistence == nil {
		return Recovered{}
	}
	return Recovered(s.persistence.manager.Found())
}

// Save takes a snapshot and returns when it is on disk. Writes continue meanwhile. It returns ErrSaving if another
// snapshot is in progress. O(keys).
//
// If a custom Durability.Snapshots backend stalls, Save gives up as Backup does. Later calls return ErrSaving until
// the stalled call to the backend has returned.
//
// Redis: SAVE
func (s *Store) Save(ctx context.Context) error {
	if err := runner.Check(ctx, s.eng); err != nil {
		return err
	}
	if s.persistence == nil {
		return ErrNoBackend
	}
	return s.persistence.manager.Save(ctx)
}

// SaveInBackground starts a snapshot and returns immediately. [Store.PersistenceStatus] reports its progress and
// result. It returns ErrSaving if another snapshot is in progress.
//
// Redis: BGSAVE
func (s *Store) SaveInBackground() error {
	if s.persistence == nil {
		return ErrNoBackend
	}
	return s.persistence.manager.SaveInBackground()
}

// RewriteLog starts compacting the append log: it takes a snapshot in the background, and then deletes the log
// records that the snapshot covers. [Store.PersistenceStatus] reports its progress and result.
//
// Redis: BGREWRITEAOF
func (s *Store) RewriteLog() error {
	if s.persistence == nil {
		return ErrNoBackend
	}
	return s.persistence.manager.Rewrite()
}

// PersistenceStatus describes the state of a store's snapshots and append log.
type PersistenceStatus struct {
	History  string // ID of the sequence of transactions that positions refer to
	Position int64  // position of the last transaction
	LastSave int64  // Unix time in ms of the last completed snapshot, or of opening the store
	Changes  int64  // number of transactions since LastSave

	Saving    bool          // a snapshot is in progress
	Rewriting bool          // the snapshot in progress is for a log rewrite
	Begun     time.Duration // time since the snapshot in progress started
	Keys      int64         // keys written so far to the current or last snapshot
	Total     int64         // keys in that snapshot

	// Save is the result of ordinary snapshots, and Rewrite is that of log rewrites. Their fields are:
	//
	//	Count int64         // number of successful attempts
	//	Err   error         // error of the last attempt, or nil
	//	Took  time.Duration // duration of the last attempt; -1 ms if there was none
	Save, Rewrite durable.Outcome

	LogOn   bool  // the append log is enabled
	LogSize int64 // size of the log in bytes
	LogBase int64 // size in bytes of the snapshot that the log continues; 0 if unknown
	LogErr  error // the error that keeps the log from accepting records, or nil
	Waiting int   // bytes of records not yet written to the log
	Written int64 // position of the last record written to the log
	Durable int64 // position of the last record synced to disk

	// Backup is the state of the continuous backup. Its fields are:
	//
	//	On       bool          // Durability.Backup is set
	//	Position int64         // position of the last transaction in the bucket
	//	Lag      time.Duration // age of the oldest write that the bucket may lack; 0 if it has all
	//	Err      error         // why the last upload or deletion failed, or nil; only ErrBackupConflict is not retried
	Backup backup.Status
}

// PersistenceStatus returns the state of the store's snapshots and append log. It returns the zero value for a
// store without persistence.
//
// Redis: INFO persistence, LASTSAVE
func (s *Store) PersistenceStatus() PersistenceStatus {
	if s.persistence == nil {
		return PersistenceStatus{}
	}
	return PersistenceStatus(s.persistence.manager.Status())
}

// WithSync returns a context that makes a write wait until it is synced to disk, regardless of Durability.Sync. It
// has no effect on a store without an append log, for which Sync returns an error. A remote store logs a warning.
func WithSync(ctx context.Context) context.Context { return durable.WithSync(ctx) }

// Position returns the sequence number of the last transaction that changed the store. Such transactions are
// numbered consecutively from 1.
func (s *Store) Position() int64 { return s.eng.Position() }

// WaitDurable waits until all transactions up to and including position are synced to disk. It returns ErrNoBackend
// if the store has no append log, and ErrDisk if the log has failed.
//
// Redis: WAITAOF
func (s *Store) WaitDurable(ctx context.Context, position int64) error {
	if err := runner.Check(ctx, s.eng); err != nil {
		return err
	}
	if s.persistence == nil {
		return ErrNoBackend
	}
	return s.persistence.manager.WaitDurable(ctx, position)
}

// Sync waits until all earlier writes are synced to disk. Its errors are those of WaitDurable.
func (s *Store) Sync(ctx context.Context) error { return s.WaitDurable(ctx, s.Position()) }

// Digest returns a hexadecimal hash of the keys, values and expiration times of all databases. Stores with equal
// contents have equal digests, regardless of the operations that produced them. The digest differs from Redis's
// DEBUG DIGEST. It includes the activity times of stream consumers, which Redis's replication protocol does not
// carry. Writes continue meanwhile. O(size of the data).
func (s *Store) Digest(ctx context.Context) (string, error) {
	if err := runner.Check(ctx, s.eng); err != nil {
		return "", err
	}
	d, err := s.eng.Digest(ctx)
	return d.String(), err
}

// Backup writes a point-in-time snapshot of the store to w and returns its position. Writes continue meanwhile.
// Every part of the output has a checksum, which snapshot.Verify checks. O(size of the data).
//
// A stalled w does not block other callers. Backup returns at most a second after ctx is done; one last call to
// w.Write may then still be in progress.
//
// Only one snapshot runs at a time. If Save, Export or Digest is waiting, Backup buffers the last 64 MiB in memory
// so that the other call can start. If more than that remains and w accepts no data for a minute, Backup fails with
// ErrTooSlow.
func (s *Store) Backup(ctx context.Context, w io.Writer) (position int64, err error) {
	if err := runner.Check(ctx, s.eng); err != nil {
		return 0, err
	}
	meta, err := durable.Backup(ctx, s.eng, s.persistence.managerOrNil(), s.origin, writerBackend{w})
	return meta.Position, err
}

// Restore atomically replaces the store's contents with a backup read from r. It reads and verifies the whole
// backup first, so the old and new contents are both in memory for a while, and an error leaves the store
// unchanged. A persistent store saves the new contents before Restore returns; if that fails, Restore returns
// ErrNotDurable and the new contents remain. The old snapshot and log are deleted, so take a backup first if you may
// need the old contents.
//
// If r stalls, Restore returns at most a second after ctx is done; one last call to r.Read may then still be in
// progress.
func (s *Store) Restore(ctx context.Context, r io.Reader) error {
	if err := runner.Check(ctx, s.eng); err != nil {
		return err
	}
	if s.eng.Replica() {
		return s.eng.ReplicaError()
	}
	in, err := snapshot.NewReader(ctxcall.Reader(ctx, r), snapshot.Options{Name: "backup"})
	if err != nil {
		return err
	}
	return errors.Join(durable.Restore(ctx, s.eng, s.persistence.managerOrNil(), in), in.Close())
}

func (k *persistence) managerOrNil() *durable.Manager {
	if k == nil {
		return nil
	}
	return k.manager
}

// A writerBackend is a snapshot backend that writes one snapshot to an io.Writer.
type writerBackend struct{ to io.Writer }

func (s writerBackend) Create(ctx context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	w, err := snapshot.NewWriter(ctxWriter{ctx, s.to}, meta, snapshot.Options{})
	if err != nil {
		return nil, err
	}
	return streamWriter{w}, nil
}

type streamWriter struct{ *snapshot.Writer }

func (w streamWriter) Commit() error { return w.Close() }
func (w streamWriter) Abort() error  { return nil }
