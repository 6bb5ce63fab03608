package durable

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/persist"
)

// A reason says why a snapshot is taken.
type reason uint8

const (
	manual       reason = iota // requested, in the background
	foreground                 // requested by a caller that receives the error
	byRule                     // see checkRules
	rewriting                  // to compact the log
	repairingLog               // the log has failed
	openingLog                 // the log is being enabled
	numReasons
)

// Save takes a snapshot using all processors, and returns when it is durable. It returns ErrSaving if another
// snapshot is in progress.
func (m *Manager) Save(ctx context.Context) error {
	if m.snaps == nil {
		return ErrNoBackend
	}
	err := m.tryAcquire()

	// On a small disk, a rewrite is running most of the time, so Save would rarely succeed without waiting for it. A new
	// backup takes its first snapshot just after Open, when a program does not expect one. Nor does it expect a purge.
	forSpace := m.space != nil && m.space.rewriting.Load()
	forBackup := m.backup != nil && m.backup.saving.Load()
	if err == ErrSaving && (forSpace || forBackup || m.purge.running.Load()) {
		err = m.acquire(ctx)
	}
	if err != nil {
		return err
	}
	defer m.release()
	return m.saveForeground(ctx)
}

// onFlushAll takes a snapshot after FLUSHALL if the store has save rules but no log. Without that snapshot, the
// deleted keys would reappear after a restart.
func (m *Manager) onFlushAll(ctx context.Context) error {
	if m.snaps == nil || m.LogOn() || len(m.Config().Rules) == 0 {
		return nil
	}

	// A snapshot in progress may have begun before FLUSHALL, so a new one is needed.
	extended, cancel := ctxcall.WithGrace(ctx)
	defer cancel()
	err := m.SaveWhenIdle(extended)
	if err == nil || err == engine.ErrClosed { // Close saves, too
		return nil
	}
	return notDurable(ctx, err)
}

// SaveInBackground starts a snapshot and returns immediately. Status reports the result.
func (m *Manager) SaveInBackground() error { return m.startSave(manual) }

// Rewrite starts compacting the log: it takes a snapshot in the background, and then deletes the records before it.
// Status reports the result.
func (m *Manager) Rewrite() error { return m.startSave(rewriting) }

// startSave starts a background snapshot. It returns ErrSaving if another snapshot is in progress.
func (m *Manager) startSave(why reason) error {
	if m.snaps == nil {
		return ErrNoBackend
	}
	if err := m.eng.Failure(); err != nil {
		return err
	}

	// The clock is user code. If it panicked after tryAcquire, the save lock would never be released.
	now := m.eng.Now()
	if err := m.tryAcquire(); err != nil {
		return err
	}

	// The status is set before the goroutine starts. Otherwise a caller that polls Status could conclude that its
	// snapshot has already finished.
	m.withStatus(func(s *status) { s.begin(why, now) })

	// The goroutine takes over the save lock. If it does not start, Close is waiting for that lock.
	started := m.background(func(ctx context.Context) { _ = m.saveAndRelease(ctx, why) })
	if !started {
		m.release()
		return engine.ErrClosed
	}
	return nil
}

// saveAndRelease takes a throttled snapshot and then releases the save lock, which the caller must hold.
func (m *Manager) saveAndRelease(ctx context.Context, why reason) error {
	defer m.release()
	return m.save(ctx, throttled, why)
}

// withStatus passes the snapshot statistics to the callback change, with m.mu held.
func (m *Manager) withStatus(change func(*status)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.status)
}

// save writes a snapshot to the store's snapshot backend. It starts a new log segment at the snapshot and deletes
// the earlier ones, which also repairs a failed log. The caller must hold the save lock.
func (m *Manager) save(ctx context.Context, how pace, why reason) error {
	// The monitor must not measure the disk until the old files are deleted, or it would find the reserve missing.
	endSave := m.space.onSave()
	defer endSave()

	// A snapshot restarts only a log that is already suspended when the snapshot begins. An overflow and lost files
	// are therefore handled first.
	m.journal.suspendIfOverflowed()
	_ = m.checkFiles() // this snapshot replaces lost files, or fails too

	m.withStatus(func(s *status) { s.begin(why, m.eng.Now()) })

	// Active expiration may be behind, as just after Open, and the snapshot would retain the expired values.
	if why == manual || why == foreground || why == rewriting {
		m.eng.ExpireDue()
	}

	var recorded int64
	logWasOff := why != openingLog && !m.LogOn() // it stays off, because enabling it needs the save lock
	job := snapshotJob{
		eng:          m.eng,
		how:          how,
		withReplInfo: true,
		counts:       &m.status.counts,
		onSnapshot: func(tx *engine.Tx) string {
			m.onSnapshot(tx, why)
			recorded = m.journal.readMeter().recorded // the store is locked, so it counts exactly the saved records
			return m.History()
		},
	}
	about, err := m.takeContained(ctx, &job)

	// A caller that gives up, for example while the snapshot waits for a transaction, says nothing about the disk.
	gaveUp := err != nil && ctx.Err() != nil
	if !gaveUp {
		m.health.record(err)
	}

	// The log is restarted and trimmed only after the snapshot is durable. Until then a crash needs the old snapshot
	// and all records after it.
	var leftover bool
	if err == nil {
		m.saved.Store(true)
		leftover, err = m.advance(about.Position, logWasOff)
		leftover = leftover || m.hasSurplusSnapshots()
		ClearPostponed(m.files.fs)
	}

	// The journal may be buffering records for this snapshot, and their writers may be waiting for it.
	if err != nil {
		if detach := m.journal.abortRepair(err); detach {
			m.detachUnused(ctx)
		}
	}

	m.withStatus(func(s *status) {
		s.end(about.Position, m.eng.Now(), err)
		if err == nil {
			s.recorded = recorded
			m.purge.Done()
			m.purge.stopTimer()
			m.purge.leftover = leftover
		}
	})
	if errors.Is(err, asynclog.ErrInternal) {
		m.refuseAfterPanic(err)
	} else if err == nil || (why != foreground && !gaveUp) {
		m.updateDiskError(err)
	}

	// The rules read the status and the disk error that were just set, to schedule the next snapshot or a retry.
	m.checkRules()
	return err
}

// onSnapshot tells the journal the position of a snapshot that is beginning. It runs with the whole store locked.
func (m *Manager) onSnapshot(tx *engine.Tx, why reason) {
	if why == openingLog {
		// Attaching at the instant of the snapshot puts every transaction either in the snapshot or in the log.
		m.attach(tx)
		m.journal.open(m.log, m.History(), tx.Position())
		return
	}
	m.journal.onSnapshot(tx.Position())
}

// advance is called when the snapshot at position is durable. It repairs the log if necessary, and deletes the
// records that the snapshot covers. leftover reports that some of them remain. logWasOff says that the log was
// disabled when the snapshot began.
func (m *Manager) advance(position int64, logWasOff bool) (leftover bool, err error) {
	if logWasOff {
		err := m.discardLog()
		return err != nil, nil
	}

	// A log that was disabled during the snapshot may have later records, which a restart replays.
	if !m.LogOn() {
		return true, nil
	}

	mended, err := m.journal.repair(position)
	if err != nil {
		return true, err
	}

	// Records that were added during a repair have no timer, so they are written and synced here. A pending segment
	// start is written too, because Trim deletes a segment only if a later one starts at or before position.
	needsFlush := func() bool {
		if len(m.journal.segmentStarts) > 0 {
			return true
		}
		return mended && m.journal.hasPending()
	}
	m.journal.flushIf(needsFlush, mended)
	m.journal.skipOverflow(position)

	// A failure to delete old records does not fail the snapshot. The next snapshot tries again.
	trimmed := m.trimLog(position)
	return !trimmed, nil
}

// trimLog deletes the log records up to position, also from the memory-mapped tail. It logs a failure, and then
// returns false.
func (m *Manager) trimLog(position int64) (ok bool) {
	err := m.journal.withLog(func(log persist.Log) error {
		if files, ok := m.log.(*wal.Log); ok {
			files.EraseTail(position, &m.journal.mu)
		}
		return log.Trim(position)
	})
	if err != nil {
		m.eng.Log().Emit("trim", slog.LevelWarn, "cannot delete old records of the append-only log", "error", err)
	}
	if m.backup != nil {
		m.backup.onTrim()
	}
	return err == nil
}

// updateDiskError takes the result of a snapshot. A success makes the engine accept writes again. A failure makes
// it reject writes, if there are save rules and IgnoreSaveErrors is not set.
func (m *Manager) updateDiskError(err error) {
	config := m.Config()
	switch {
	case err == nil:
		m.eng.SetDiskError(nil)
	case vfs.IsFull(err) && m.space != nil && m.LogOn(): // the log has all writes, and rejects them when it cannot
	case len(config.Rules) > 0 && !config.IgnoreSaveErrors && !errors.Is(err, context.Canceled):
		rejection := fmt.Errorf("%w: %w: %w", engine.ErrDisk, engine.ErrSnapshotFailed, err)
		if vfs.IsFull(err) && !m.LogOn() {
			// Deletions stay possible, because they can make the next snapshot fit.
			rejection = &engine.FullError{Err: rejection}
		}
		m.eng.SetDiskError(rejection)
	}
}
