package backup

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"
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

	isCorrupt bool     // an object that the newest data needs is missing or corrupt
	oldest    Snapshot // makeRoom has deleted the objects before it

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
	isRepair := m.isCorrupt
	pruneDue := max(head.Pruned, m.pruned.Load()) < head.Oldest.From
	switch {
	case snapshotDue && (!pruneDue || m.pause > 0 || isRepair):
		w.isVisitor = false // the snapshot includes the expirations
		task = func(ctx context.Context) (*periodicSnapshot, error) { return w.uploadPeriodic(ctx, &head, isRepair) }
	case pruneDue:
		task = func(ctx context.Context) (*periodicSnapshot, error) { return nil, w.prune(ctx, &head) }
	case maySnapshot && !w.isVisitor && time.Since(m.checked) >= checkInterval:
		m.checked = time.Now()
		task = func(ctx context.Context) (*periodicSnapshot, error) { return nil, w.findMissing(ctx, &head) }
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
	if w.maintenance.isCorrupt || w.isVisitor {
		return w.maintenance.isCorrupt
	}
	isOld := head.Position != head.Base.Position && w.snapshotAge() >= w.snapshotPeriod()
	return isOld || head.Weight >= head.maxWeight()
}

// maxWeight returns the weight at which a snapshot is due after e.
func (e *Entry) maxWeight() int64 { return max(minSnapshotWeight, e.Base.Size) }

// snapshotAge returns the age of the newest snapshot. The absolute value keeps them coming after the clock was set back.
func (w *Writer) snapshotAge() time.Duration {
	return time.UnixMilli(w.source.Now()).Sub(time.UnixMilli(w.head.Base.Clock)).Abs()
}

// snapshotPeriod returns the length of the "day" of the daily snapshots.
func (w *Writer) snapshotPeriod() time.Duration { return min(maxSnapshotAge, w.opts.Retention) }

// awaitMaintenance waits for the running task. It returns false if there is none, or deadline fires first.
func (w *Writer) awaitMaintenance(ctx context.Context, deadline <-chan time.Time) bool {
	if !w.maintenance.isRunning() {
		return false
	}
	select {
	case result := <-w.maintenance.done:
		w.endMaintenance(ctx, result)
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
func (w *Writer) endMaintenance(ctx context.Context, result taskResult) {
	m := &w.maintenance
	m.cancel()
	m.done = nil
	m.uploaded = result.uploaded
	w.progress.setMaintenanceErr(result.err)
	if result.err == nil || w.noteMissing(result.err) || w.makeRoom(ctx, result.err, m.pause > 0) {
		m.pause = 0
		return
	}
	m.failed = time.Now()
	m.pause = min(max(2*m.pause, minMaintenancePause), maxMaintenancePause)
	w.log.Emit("backup maintenance", slog.LevelWarn, "backup cannot upload a snapshot or delete old objects, so it grows",
		"error", result.err)
}

// uploadPeriodic uploads a snapshot that is not older than head. isRepair means that the earlier ones may be unusable.
func (w *Writer) uploadPeriodic(ctx context.Context, head *Entry, isRepair bool) (*periodicSnapshot, error) {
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

	// A snapshot that is larger than the records before it only saves the requests for many small entries. That is worth
	// its storage for the newest data, but not for every past moment.
	recordBytes := head.Weight - (u.From-head.Base.From)*entryWeight
	u.Interim = !isRepair && recordBytes < u.Size
	if !isRepair {
		w.thin(ctx, head)
	}
	return &periodicSnapshot{u.Snapshot, w.oldestNeeded(ctx, head, 0, false), u.history, head.Weight}, nil
}

// findMissing returns errMissing if another program has deleted an object that a restore from head needs, as a bucket's
// lifecycle rule does. The uploads would go on succeeding, and be useless.
func (w *Writer) findMissing(ctx context.Context, head *Entry) error {
	if err := w.client.checkExist(ctx, head); errors.Is(err, errMissing) {
		return err
	}
	return nil // the rounds report an outage
}

// noteMissing reports whether err is errMissing, and then makes a snapshot due.
func (w *Writer) noteMissing(err error) bool {
	isMissing := errors.Is(err, errMissing)
	if isMissing && !w.maintenance.isCorrupt {
		w.noteLoss()
		w.log.Emit("backup missing", slog.LevelError, "objects of the backup are missing: uploading a new snapshot",
			"error", err)
		w.maintenance.isCorrupt = true
		w.maintenance.pause = 0
	}
	return isMissing
}

// repair returns the result of a check, unless an object is missing. It then uploads a snapshot, for the next round to
// commit.
func (w *Writer) repair(ctx context.Context, result error) error {
	if !w.noteMissing(result) {
		return result
	}
	w.finishSnapshot(ctx)
	if w.maintenance.uploaded == nil {
		return result
	}
	return errAgain
}

// finishSnapshot waits until the snapshot that is due, if any, has been uploaded or has failed.
func (w *Writer) finishSnapshot(ctx context.Context) {
	resume := w.pauseTimeout()
	defer resume()
	for w.maintenance.uploaded == nil && w.isSnapshotDue() {
		w.startMaintenance(ctx, true)
		if ended := w.awaitMaintenance(ctx, nil); !ended {
			return
		}
	}
}
