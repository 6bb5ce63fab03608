package store

import (
	"context"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/durable"
)

// Persistence errors.
var (
	// ErrNotDurable is returned when a write has been applied in memory, but may not survive a restart: the disk has
	// failed, or has not finished a second after the context was done. The call's other results are valid, such as the
	// element of a pop. It never matches the context's error, which means that an atomic call had no effect.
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

// manager returns the persistence manager, or nil if the store is in memory only.
func (s *Store) manager() *durable.Manager { return bridge.Persistence(s) }

// Save takes a snapshot and returns when it is on disk. Writes continue meanwhile. It returns ErrSaving if another
// snapshot is in progress. O(keys).
//
// Save deletes the earlier log and snapshots, and with them the values that have been deleted or overwritten.
// SECURITY.md lists the copies that remain.
//
// If a custom Options.Snapshots backend stalls, Save gives up as Backup does. Later calls return ErrSaving until
// the stalled call to the backend has returned.
//
// Redis: SAVE
func (s *Store) Save(ctx context.Context) error {
	if err := runner.Check(ctx, s.eng); err != nil {
		return err
	}
	if s.manager() == nil {
		return ErrNoBackend
	}
	return s.manager().Save(ctx)
}

// SaveInBackground starts a snapshot and returns immediately. [Store.PersistenceStatus] reports its progress and
// result. It returns ErrSaving if another snapshot is in progress.
//
// Redis: BGSAVE
func (s *Store) SaveInBackground() error {
	if s.manager() == nil {
		return ErrNoBackend
	}
	return s.manager().SaveInBackground()
}

// RewriteLog starts compacting the append log: it takes a snapshot in the background, and then deletes the log
// records that the snapshot covers. [Store.PersistenceStatus] reports its progress and result.
//
// Redis: BGREWRITEAOF
func (s *Store) RewriteLog() error {
	if s.manager() == nil {
		return ErrNoBackend
	}
	return s.manager().Rewrite()
}

// WithSync returns a context that makes a write wait until it is synced to disk, regardless of Options.Sync. Inside
// a transaction, it makes the commit wait. If a persistent store has no append log, the write fails with ErrNoBackend and
// has no effect. A remote store waits with WAITAOF, and fails likewise if the server cannot. On a store in memory,
// WithSync has no effect.
func WithSync(ctx context.Context) context.Context { return engine.WithSync(ctx) }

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
	if s.manager() == nil {
		return ErrNoBackend
	}
	return s.manager().WaitDurable(ctx, position)
}

// Sync waits until all earlier writes are synced to disk. Its errors are those of WaitDurable.
func (s *Store) Sync(ctx context.Context) error { return s.WaitDurable(ctx, s.Position()) }
