package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/vfs"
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
	if err == ErrSaving && m.space != nil && m.space.rewriting.Load() { // on a small disk, that is most of the time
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
	err := m.SaveWhenIdle(ctx)
	if err == nil || err == engine.ErrClosed { // Close saves, too
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNotDurable, err)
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
	now := m.eng.Now()
	if err := m.tryAcquire(); err != nil {
		return err
	}
	m.withStatus(func(s *status) { s.begin(why, now) })
	if !m.background(func(ctx context.Context) { _ = m.saveAndRelease(ctx, why) }) {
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
	defer m.space.onSave()()
	m.journal.suspendIfOverflowed()
	_ = m.checkFiles() // this snapshot replaces lost files, or fails too
	m.withStatus(func(s *status) { s.begin(why, m.eng.Now()) })
	t := snapshotJob{eng: m.eng, how: how, withReplInfo: true, counts: &m.status.counts, onSnapshot: func(tx *engine.Tx) string {
		m.onSnapshot(tx, why)
		return m.History()
	}}
	about, err := m.takeContained(ctx, &t)
	if err == nil || ctx.Err() == nil {
		m.health.record(err)
	}
	if err == nil {
		m.saved.Store(true)
		err = m.advance(about.Position)
	}
	if err != nil && m.journal.abortRepair(err) {
		m.eng.Attach(nil)
	}
	m.withStatus(func(s *status) { s.end(about.Position, m.eng.Now(), err) })
	if errors.Is(err, asynclog.ErrInternal) {
		m.refuseAfterPanic(err)
	} else if err == nil || why != foreground {
		m.updateDiskError(err)
	}
	m.checkRules()
	return err
}

// onSnapshot tells the journal the position of a snapshot that is beginning. It runs with the whole store locked.
func (m *Manager) onSnapshot(tx *engine.Tx, why reason) {
	if why == openingLog {
		tx.Attach(m.journal)
		m.journal.open(m.log, m.History(), tx.Position())
		return
	}
	m.journal.onSnapshot(tx.Position())
}

// advance is called when the snapshot at position is durable. It repairs the log if necessary, and deletes the
// records that the snapshot covers.
func (m *Manager) advance(position int64) error {
	if !m.LogOn() {
		return nil
	}
	mended, err := m.journal.repair(position)
	if err != nil {
		return err
	}
	m.journal.flushIf(func() bool { return mended && m.journal.hasPending() || len(m.journal.segmentStarts) > 0 }, mended)
	m.journal.skipOverflow(position)
	// A failure to delete old records does not fail the snapshot. The next snapshot tries again.
	_ = m.journal.withLog(func(log persist.Log) error { return log.Trim(position) })
	return nil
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
			rejection = &engine.FullError{Err: rejection}
		}
		m.eng.SetDiskError(rejection)
	}
}
