package durable

import (
	"cmp"
	"context"
	"log/slog"
	"runtime"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/persist"
)

// This file connects a store that is being opened to its continuous backup, and loads data from one.

// A RestoreError is the reason why an empty directory could not be filled from its backup. The remedies for a
// directory do not apply to it.
type RestoreError struct{ Err error }

// Error returns the text of Err.
func (e *RestoreError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *RestoreError) Unwrap() error { return e.Err }

// A dirState describes a store's directory before recovery.
type dirState struct {
	wasEmpty  bool             // it had no data
	hasMarker bool             // it had the marker file of a backup
	restored  *effect.ReplInfo // the replication state of the data that was restored into it, or nil
}

// restoreIfEmpty creates the backup's writer if opts asks for one, and then restores a directory that has no data.
func (m *Manager) restoreIfEmpty(ctx context.Context, opts Options) (dir dirState, err error) {
	if !opts.InDir {
		return dir, nil
	}
	names, err := opts.Dir.List()
	if err != nil {
		return dir, err
	}
	dir.hasMarker = slices.Contains(names, backup.MarkerName)
	dir.wasEmpty = !slices.ContainsFunc(names, isSnapshot) && !slices.ContainsFunc(names, isSegment)
	if opts.Backup.Bucket == nil {
		return dir, nil
	}

	m.backup = &backupSource{manager: m, log: m.log.(*wal.Log)} // a backup requires Options.InDir
	m.backup.writer, err = backup.NewWriter(opts.Dir, m.backup, m.eng.Log(), opts.Backup)
	if err != nil || !dir.wasEmpty {
		return dir, err
	}

	r := restorer{manager: m, opts: opts}
	defer r.discard()
	if err := m.backup.writer.Restore(ctx, &r); err != nil {
		return dir, &RestoreError{err}
	}

	// A new backup has no snapshot from which recovery would take the ID.
	m.setHistory(r.origin.History)
	dir.restored = &effect.ReplInfo{}
	*dir.restored = r.replInfo
	return dir, nil
}

// connectBackup is called when recovery has found the end of the data. It claims the backup, unless restoreIfEmpty has.
func (m *Manager) connectBackup(ctx context.Context, dir dirState) error {
	if dir.restored != nil {
		return nil
	}
	if dir.hasMarker {
		if err := backup.Reconcile(m.files.fs, m.History(), m.status.opened, dir.wasEmpty); err != nil {
			return err
		}
	}
	if m.backup == nil {
		return nil
	}
	return m.backup.writer.Connect(ctx, m.status.opened)
}

// A restorer implements backup.Restorer. It loads the data into a temporary engine, in which no key expires, and saves
// it as the directory's first snapshot. A crash therefore leaves the directory empty or complete.
type restorer struct {
	manager  *Manager
	opts     Options
	temp     *engine.Engine
	origin   Origin
	replInfo effect.ReplInfo
}

// discard frees the loaded data.
func (r *restorer) discard() {
	if r.temp == nil {
		return
	}
	r.temp.Close()
	r.temp = nil

	// The data is about to be loaded again. The next regular collection would wait until the heap has doubled. Pooled
	// objects still refer to the data, and survive one collection.
	runtime.GC()
	runtime.GC()
}

func (r *restorer) Load(ctx context.Context, plan *backup.Plan) (history string, err error) {
	r.discard()
	r.origin = Origin{}
	r.replInfo = effect.ReplInfo{}
	if plan != nil {
		r.temp = r.manager.eng.NewTemp()
		r.origin, r.replInfo, err = LoadBackup(ctx, r.temp, plan, r.manager.eng.Log(), r.opts.Progress)
		if err != nil {
			return "", err
		}
		if err := r.opts.checkImports(r.temp, r.origin.Position); err != nil {
			return "", err
		}
	}

	// The old directory may have later records, so the data branches from its history. A follower's records are those of
	// its primary wherever it runs, and it needs their ID to resume.
	if !isFromPrimary(r.origin.History) {
		r.origin.History = newHistory(0)
	}
	return r.origin.History, nil
}

func (r *restorer) Save(ctx context.Context) error {
	job := snapshotJob{eng: r.temp, how: fullSpeed, counts: new(counts), onSnapshot: historyFunc(nil, &r.origin)}

	// Without the replication state, a primary could not tell that its replicas have later writes, and a partial replica
	// would become a primary. A snapshot cannot mark an offset as outdated, so only this Open gets such a one.
	if r.replInfo.ID != "" && !r.replInfo.Outdated {
		job.replInfo = effect.AppendReplInfo(nil, r.replInfo)
	}
	_, err := job.run(ctx, r.manager.snaps)
	return err
}

// progressLogInterval is the time between the messages of a long download.
const progressLogInterval = 10 * time.Second

// LoadBackup loads the data of plan into e, and returns its origin and its replication state. The origin's Clock is
// that of the last record, or of the snapshot if no record follows it. It reports its progress to log and to progress,
// which may be nil.
//
// The engine must be empty and not yet in use. After an error it must be discarded.
func LoadBackup(
	ctx context.Context, e *engine.Engine, plan *backup.Plan, log *asynclog.Log, progress func(Progress),
) (Origin, effect.ReplInfo, error) {
	logged := time.Now()
	report := func(p Progress) {
		if progress != nil {
			progress(p)
		}
		if time.Since(logged) >= progressLogInterval {
			logged = time.Now()
			log.Emit("backup progress", slog.LevelInfo, "loading the backup", "phase", p.Phase, "done", p.Done, "total", p.Total)
		}
	}
	base := plan.Base
	from := Origin{History: plan.Last.History, Position: base.Position, Clock: base.Clock}

	r := e.Recover()
	err := plan.LoadSnapshot(ctx, func(in persist.SnapshotReader) error {
		if err := load(ctx, e, r, in, report); err != nil {
			return err
		}
		e.SetPosition(base.Position)
		return nil
	})
	read := func(apply func(persist.Record) error) error {
		return plan.Replay(ctx, apply, func() {
			report(Progress{"log", from.Position - base.Position, plan.Last.Position - base.Position})
		})
	}
	if err == nil {
		err = replayLog(r, read, func(rec persist.Record) {
			from.Position = rec.Position
			from.Clock = rec.Clock
		})
	}
	endErr := r.End(nil)
	return from, r.ReplInfo(), cmp.Or(err, endErr)
}
