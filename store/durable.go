package store

import (
	"context"
	"errors"
	"io"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// Errors of stores that are kept on disk.
var (
	// ErrNotDurable: the disk has failed, or a context has ended, while a write waited for
	// the disk. The change stands in memory; whether it will last is not known.
	ErrNotDurable = durable.ErrNotDurable
	// ErrDisk: a write was refused, and has changed nothing, since the disk has failed.
	// Reads go on. The store recovers by itself when the disk is well again.
	ErrDisk = durable.ErrDisk
	// ErrSaving: a snapshot is under way.
	ErrSaving = durable.ErrSaving
	// ErrTooSlow: what a snapshot is written to has taken nothing for a minute, while
	// another snapshot waited.
	ErrTooSlow = durable.ErrTooSlow
	// ErrBackupTooNew: a backup was taken after the point that was asked for.
	ErrBackupTooNew = durable.ErrBackupTooNew
	// ErrNoBackend: the store has no place that the call needs, for snapshots or a log.
	ErrNoBackend = durable.ErrNoBackend
)

// Recovered says what the store was opened with. It is the zero value for a store that is
// in memory only.
func (s *Store) Recovered() Recovered {
	if s.persistence == nil {
		return Recovered{}
	}
	return s.persistence.manager.Found()
}

// Save takes a snapshot and returns when it is on disk: ErrSaving if another is under
// way. Writers go on meanwhile. Where Durability's own Snapshots stall, it ends as Backup
// does; it is ErrSaving then until they have returned from that call. O(keys).
//
// Redis: SAVE
func (s *Store) Save(ctx context.Context) error {
	if err := runner.May(ctx, s.eng); err != nil {
		return err
	}
	if s.persistence == nil {
		return ErrNoBackend
	}
	return s.persistence.manager.Save(ctx)
}

// SaveInBackground begins a snapshot: ErrSaving if one is under way. PersistenceStatus tells what
// becomes of it.
//
// Redis: BGSAVE
func (s *Store) SaveInBackground() error {
	if s.persistence == nil {
		return ErrNoBackend
	}
	return s.persistence.manager.SaveInBackground()
}

// RewriteLog begins a snapshot from which the log goes on, and drops what the log had
// before. PersistenceStatus tells what becomes of it.
//
// Redis: BGREWRITEAOF
func (s *Store) RewriteLog() error {
	if s.persistence == nil {
		return ErrNoBackend
	}
	return s.persistence.manager.Rewrite()
}

// PersistenceStatus says how a store's snapshots and its log are doing:
//
//	History  string   // the name of the line of positions
//	Position int64    // of the last transaction
//	LastSave int64    // when the last snapshot was taken that is on disk, or the store was opened; unix ms
//	Changes  int64    // transactions since then
//
//	Saving    bool            // a snapshot is under way
//	Rewriting bool            // which is to make the log shorter
//	Begun     time.Duration   // how long it takes so far
//	Keys      int64           // how many keys of it, or of the last one, are written
//	Total     int64           // of so many
//
//	Save    Outcome   // of the last snapshot that was not made for the log
//	Rewrite Outcome   // of the last one that was to make the log shorter
//
//	LogOn   bool    // there is a log
//	LogSize int64   // bytes of it
//	LogBase int64   // bytes of the snapshot that it goes on from, 0 if that is not known
//	LogErr  error   // why it takes no records, nil if it does
//	Waiting int     // bytes of records that it has not taken yet
//	Written int64   // the position up to which it has them
//	Durable int64   // the position up to which they are on disk
//
// An Outcome is
//
//	Count int64           // how many have succeeded
//	Err   error           // why the last one has failed, nil if it did not
//	Took  time.Duration   // the last one, -1 ms if there was none
type PersistenceStatus = durable.Status

// PersistenceStatus says how the store's snapshots and its log are doing. It is the zero value for a store
// that is in memory only. (Redis: INFO persistence, LASTSAVE)
func (s *Store) PersistenceStatus() PersistenceStatus {
	if s.persistence == nil {
		return PersistenceStatus{}
	}
	return s.persistence.manager.Status()
}

// WithSync returns a context with which a write returns when it is on disk, whatever the
// store's Sync is. On a store without a log it changes nothing.
func WithSync(ctx context.Context) context.Context { return durable.WithSync(ctx) }

// Position is the number of the last transaction that has changed something. They are
// numbered 1, 2, 3 and so on.
func (s *Store) Position() int64 { return s.eng.Position() }

// WaitDurable waits until all transactions up to a position are on disk. It fails with
// ErrNoBackend without a log, and with ErrDisk if the log has failed.
//
// Redis: WAITAOF
func (s *Store) WaitDurable(ctx context.Context, position int64) error {
	if err := runner.May(ctx, s.eng); err != nil {
		return err
	}
	if s.persistence == nil {
		return ErrNoBackend
	}
	return s.persistence.manager.WaitDurable(ctx, position)
}

// Sync waits until all that was written so far is on disk, as WaitDurable does.
func (s *Store) Sync(ctx context.Context) error { return s.WaitDurable(ctx, s.Position()) }

// Digest is a hash of the whole content, in hexadecimal digits: all keys of all databases
// with their values and times to live. Two stores with the same content have the same
// digest, whatever led to it; it is not that of Redis's DEBUG DIGEST. Writers go on
// meanwhile. O(size of the content).
func (s *Store) Digest(ctx context.Context) (string, error) {
	if err := runner.May(ctx, s.eng); err != nil {
		return "", err
	}
	d, err := s.eng.Digest(ctx)
	return d.String(), err
}

// Backup writes the whole content at one position, which it returns. Writers go on
// meanwhile. The stream has checksums of all its parts; snapshot.Verify checks one.
// O(size of the content).
//
// Nobody waits for a w that stalls. Backup itself ends a second after ctx: a Write may still
// be under way then, and is the last. Who wants another snapshot meanwhile, as Save, Export
// and Digest do, has it as soon as w has taken all but 64 MiB, which are kept in memory. If
// there is more, and w takes nothing for a minute, Backup fails with ErrTooSlow.
func (s *Store) Backup(ctx context.Context, w io.Writer) (position int64, err error) {
	if err := runner.May(ctx, s.eng); err != nil {
		return 0, err
	}
	meta, err := durable.Backup(ctx, s.eng, s.persistence.managerOrNil(), s.origin, writerBackend{w})
	return meta.Position, err
}

// Restore replaces the whole content by that of a backup, at once, when all of it was
// read and found whole; on error nothing has changed. A store that is kept on disk is
// saved before Restore returns; if that fails with ErrNotDurable the new content stands.
// The store takes the memory of both contents meanwhile. Where r stalls it ends a second
// after ctx: a Read may still be under way then, and is the last.
func (s *Store) Restore(ctx context.Context, r io.Reader) error {
	if err := runner.May(ctx, s.eng); err != nil {
		return err
	}
	if s.eng.Replica() {
		return ErrReplica
	}
	in, err := snapshot.NewReader(ctxcall.Reader(ctx, r), snapshot.Options{Name: "backup"})
	if err != nil {
		return err
	}
	return errors.Join(durable.Restore(ctx, s.eng, s.persistence.managerOrNil(), in), in.Close())
}

func (k *persistence) managerOrNil() *durable.Keeper {
	if k == nil {
		return nil
	}
	return k.manager
}

// writerBackend is a place for one snapshot.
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
