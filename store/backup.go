package store

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
)

// Backup configures the continuous backup of a store. The store uploads its log and periodic snapshots in the
// background, and no write waits for that. A failed upload is logged, appears in [Store.PersistenceStatus] and is
// retried. A backup needs a store from [Open] with its append log and without custom backends.
//
// What Open does depends on the directory and the bucket:
//
//	Directory  Bucket                  Result
//	any        empty                   starts a new backup
//	empty      closed by Store.Close   restores the data, and continues the backup
//	empty      not closed              persist.ErrLocked, unless TakeOver is set and its store is silent
//	empty      unreachable             an error; the store never starts empty
//	has data   last written from it    continues the backup
//	has data   has other writes        ErrBackupConflict
//	has data   unreachable             opens within five seconds, and keeps trying
//
// A copy of a directory, and one whose backup another store has opened since, must wait for the backup as an empty one
// does.
//
// A store that later finds another writer in its bucket rejects all writes with an error that matches
// ErrBackupConflict and ErrDisk.
type Backup struct {
	// To receives the backup. Each store needs its own bucket or prefix. See bucket.Dir in package persist/bucket, and
	// s3.Open in the module persist/s3. The default is nil, which disables the backup.
	To persist.Bucket
	// Interval is how long writes are collected before they are uploaded in the background. Each upload is one small
	// read and one write of the bucket. The loss of the machine loses the writes of one interval, plus the time of an
	// upload. The default is one second.
	Interval time.Duration
	// Retention is how far back [OpenBackup] can go. Older objects are deleted while the store is written. The default
	// is 7 days.
	Retention time.Duration
	// TakeOver lets another directory continue a backup that was not closed, as after the loss of a machine. Open first
	// watches the backup for three of its intervals plus seven seconds, at most a minute, and returns persist.ErrLocked if
	// its store is running. TakeOver also makes this store send heartbeats, without which an idle store looks lost. Set it
	// on all instances or on none. The default is false.
	TakeOver bool
}

// Errors of a continuous backup.
var (
	// ErrBackupConflict is returned by Open and by writes when the bucket has been written from another directory, or
	// has writes that this directory has lost.
	ErrBackupConflict = backup.ErrConflict
	// ErrBackupIncomplete is returned by Close when it could not complete the backup and mark it as closed.
	// The next Open of the directory uploads them. It is also returned for a backup whose first snapshot is missing.
	ErrBackupIncomplete = backup.ErrIncomplete
)

// backupOptions converts d.Backup to the options of its writer and fills in the defaults.
func (d *Durability) backupOptions() backup.Options {
	return backup.Options{
		Bucket:    d.Backup.To,
		Interval:  cmp.Or(d.Backup.Interval, time.Second),
		Retention: cmp.Or(d.Backup.Retention, 7*24*time.Hour),
		TakeOver:  d.Backup.TakeOver,
		Timeout:   d.LockTimeout,
	}
}

// SyncBackup waits until the continuous backup has all earlier writes, and checks that its last entry and its snapshot
// exist. It starts an upload at once, which concurrent callers share, and replaces a missing snapshot. O(1) requests.
// While the bucket is unreachable it waits until ctx is done, and its error then includes the cause.
//
// It returns ErrNoBackend if the store has no Options.Backup, and ErrBackupConflict if another store has taken the
// backup over.
func (s *Store) SyncBackup(ctx context.Context) error {
	if err := runner.Check(ctx, s.eng); err != nil {
		return err
	}
	if s.manager() == nil {
		return durable.ErrNoBackup
	}
	return s.manager().SyncBackup(ctx)
}

// maxBackupDatabases limits the databases that OpenBackup allocates only because a backup says so.
const maxBackupDatabases = 1 << 14

// OpenBackup returns an in-memory store with the contents that the continuous backup in b had at p. The zero Point
// selects the newest contents. OpenBackup only reads b, so the store that writes it may be running. The default of
// o.Databases is that store's, and o must not set a field of [Durability].
// O(size of one snapshot and the log after it).
//
// Keys that have expired by o.Clock are missing, so set that to read the keys of a past moment with a TTL.
//
// It returns persist.ErrNoSnapshot if b holds no backup, and persist.ErrGap if p is before the retention window, in a
// gap, a position after the end, or a time that a wrong clock has made ambiguous. A later time selects the newest
// contents. To continue from the result, call Backup on it and Restore that in a persistent store.
func OpenBackup(ctx context.Context, b persist.Bucket, p Point, o Options) (*Store, error) {
	to := backup.Point{Position: p.Position}
	if !p.Time.IsZero() {
		to.Time = max(p.Time.UnixMilli(), 1) // 0 would select the newest contents
	}
	hasBoth := to.Position != 0 && to.Time != 0
	if b == nil || hasBoth || to.Position < 0 {
		return nil, fmt.Errorf("%w: OpenBackup needs a bucket, and at most one of a positive Position and a Time", ErrOptions)
	}

	if err := o.checkInMemory("OpenBackup"); err != nil {
		return nil, err
	}

	var s *Store
	err := backup.Retry(ctx, b, func(r *backup.Reader) error {
		plan, err := r.Plan(ctx, to)
		if err != nil {
			return err
		}
		o := o
		o.Databases = cmp.Or(o.Databases, min(plan.Last.Databases, maxBackupDatabases))
		return plan.Load(ctx, func() error {
			e := newEngine(o)
			from, _, err := durable.LoadBackup(ctx, e, &plan, e.Log(), nil)
			if err != nil {
				e.Close()
				return err
			}
			plan.LogCorruption(e.Log())
			e.Log().Emit("recovery", slog.LevelInfo, "past state loaded",
				"position", from.Position, "as_of", time.UnixMilli(from.Clock).UTC())
			s = newStore(e, o.Backlog)
			s.origin = &from
			return nil
		})
	})
	if err != nil {
		return nil, fmt.Errorf("reside: cannot open the backup: %w", err)
	}
	return s, nil
}
