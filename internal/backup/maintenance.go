package backup

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/persist"
)

// This file runs a Writer's work beside its rounds: periodic snapshots, checks for missing objects, and deletions.

const (
	// A snapshot is due when the newest one is as old as maxSnapshotAge or the retention, and when the entries after it
	// outweigh both it and minSnapshotWeight.
	maxSnapshotAge    = 24 * time.Hour
	minSnapshotWeight = 64 << 20

	// checkInterval is the time between checks that no needed object is missing, while entries are appended.
	checkInterval = 10 * time.Minute

	// The pause after a failure doubles between these bounds.
	minMaintenancePause = time.Minute
	maxMaintenancePause = time.Hour
)

// maintenance is the state of the work that runs beside the rounds, one task at a time.
type maintenance struct {
	done   chan taskResult // nil if no task is running
	cancel context.CancelFunc
	pruned atomic.Int64 // see Entry.Pruned; the task sets it

	uploaded *periodicSnapshot // waits for its entry
	checked  time.Time         // when the last check for missing objects began
	failed   time.Time         // when the last task failed
	pause    time.Duration     // after that failure, or 0
}

func (m *maintenance) isRunning() bool { return m.done != nil }

type taskResult struct {
	uploaded *periodicSnapshot // or nil
	err      error
}

// A periodicSnapshot is an uploaded snapshot of data that the chain has too.
type periodicSnapshot struct {
	base, oldest Snapshot
	history      string
	weight       int64 // of the entries before base
}

// startMaintenance starts a task if one is due. Unless maySnapshot is set, the task only deletes objects.
func (w *Writer) startMaintenance(ctx context.Context, maySnapshot bool) {
	m := &w.maintenance
	head := w.head
	if m.isRunning() || !head.hasBase() || time.Since(m.failed) < m.pause {
		return
	}

	// Deleting comes first, because a store that is always due for a snapshot would otherwise never get to it. A failure
	// to delete must not prevent snapshots either, so after one they come first.
	var task func(context.Context) (*periodicSnapshot, error)
	snapshotDue := maySnapshot && w.isSnapshotDue()
	pruneDue := max(head.Pruned, m.pruned.Load()) < head.Oldest.From
	switch {
	case snapshotDue && (!pruneDue || m.pause > 0):
		task = func(ctx context.Context) (*periodicSnapshot, error) { return w.uploadPeriodic(ctx, &head) }
	case pruneDue:
		task = func(ctx context.Context) (*periodicSnapshot, error) { return nil, w.prune(ctx, &head) }
	case maySnapshot && time.Since(m.checked) >= checkInterval:
		m.checked = time.Now()
		task = func(ctx context.Context) (*periodicSnapshot, error) { return w.replaceMissing(ctx, &head) }
	default:
		return
	}

	ctx, m.cancel = context.WithCancel(ctx)
	done := make(chan taskResult, 1)
	m.done = done
	go func() {
		var r taskResult
		r.err = contain(w.log, func() (err error) {
			r.uploaded, err = task(ctx)
			return err
		})
		done <- r
	}()
}

func (w *Writer) isSnapshotDue() bool {
	head := &w.head
	if head.Weight >= max(minSnapshotWeight, head.Base.Size) {
		return true
	}

	// The absolute value keeps the snapshots coming after the clock was set back.
	age := time.Duration(w.source.Now()-head.Base.Clock) * time.Millisecond
	return head.Position != head.Base.Position && age.Abs() >= w.snapshotPeriod()
}

func (w *Writer) snapshotPeriod() time.Duration { return min(maxSnapshotAge, w.opts.Retention) }

// awaitMaintenance waits for the running task. It returns false if deadline fires first.
func (w *Writer) awaitMaintenance(deadline <-chan time.Time) bool {
	select {
	case result := <-w.maintenance.done:
		w.endMaintenance(result)
		return true
	case <-deadline:
		return false
	}
}

// stopMaintenance cancels the running task, if there is one, and discards its result.
func (w *Writer) stopMaintenance() {
	m := &w.maintenance
	if m.isRunning() {
		m.cancel()
		<-m.done
		m.done = nil
	}
}

// endMaintenance records the result of the running task.
func (w *Writer) endMaintenance(result taskResult) {
	m := &w.maintenance
	m.cancel()
	m.done = nil
	m.uploaded = result.uploaded
	w.progress.setMaintenanceErr(result.err)
	if result.err == nil {
		m.pause = 0
		return
	}
	m.failed = time.Now()
	m.pause = min(max(2*m.pause, minMaintenancePause), maxMaintenancePause)
	w.log.Emit("backup maintenance", slog.LevelWarn, "backup cannot upload a snapshot or delete old objects, so it grows",
		"error", result.err)
}

// uploadPeriodic uploads a snapshot that is not older than head.
func (w *Writer) uploadPeriodic(ctx context.Context, head *Entry) (*periodicSnapshot, error) {
	// In a bucket that has changed, the upload would be wasted. The next round finds that out too.
	if _, err := w.client.header(ctx, head.Sequence); errors.Is(err, errMissing) {
		return nil, nil
	}
	f, err := w.source.OpenSnapshot(ctx, true)
	if err != nil {
		return nil, err
	}
	var u snapshotUpload
	if err := w.uploadSnapshot(ctx, f, &u, head.Sequence+1); err != nil {
		return nil, err
	}
	u.From = head.Sequence + 1
	u.Claim = head.lastClaim()
	return &periodicSnapshot{u.Snapshot, w.oldestNeeded(ctx, head), u.history, head.Weight}, nil
}

// replaceMissing uploads a snapshot if another program has deleted an object that a restore from head needs, as a
// bucket's lifecycle rule does. Otherwise the uploads would go on succeeding, and be useless.
func (w *Writer) replaceMissing(ctx context.Context, head *Entry) (*periodicSnapshot, error) {
	err := w.client.checkExist(ctx, head)
	if !errors.Is(err, persist.ErrCorrupt) {
		return nil, nil // the rounds report an outage
	}
	w.log.Emit("backup missing", slog.LevelError, "objects of the backup are missing: uploading a new snapshot",
		"error", err)
	return w.uploadPeriodic(ctx, head)
}
