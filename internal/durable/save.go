package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// reason is why a snapshot is taken.
type reason uint8

const (
	manual       reason = iota // in the background
	foreground                 // by a caller, who is told himself if it fails
	byRule                     // see look
	rewriting                  // to make the log shorter
	repairingLog               // the log has failed
	openingLog                 // the log is switched on
	numReasons
)

// Save takes a snapshot, with all processors, and returns when it is durable: ErrSaving
// if one is under way.
func (m *Manager) Save(ctx context.Context) error {
	if m.snaps == nil {
		return ErrNoBackend
	}
	if err := m.tryAcquire(); err != nil {
		return err
	}
	defer m.release()
	return m.saveForeground(ctx)
}

// onFlushAll saves after all keys were deleted, if snapshots alone keep the store: or else the
// keys would be back after the next start. (FLUSHALL)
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

// SaveInBackground begins a snapshot. Status tells what becomes of it.
func (m *Manager) SaveInBackground() error { return m.startSave(manual) }

// Rewrite begins a snapshot from which the log goes on, and drops what the log had
// before. Status tells what becomes of it.
func (m *Manager) Rewrite() error { return m.startSave(rewriting) }

// startSave begins a snapshot in the background.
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

// saveAndRelease takes a snapshot in the background and gives the turn back.
func (m *Manager) saveAndRelease(ctx context.Context, why reason) error {
	defer m.release()
	return m.save(ctx, throttled, why)
}

// withStatus changes the status.
func (m *Manager) withStatus(change func(*status)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.status)
}

// save takes a snapshot to the keeper's own place. A segment of the log begins there, and
// what came before is dropped; a log that has failed is mended by it. The caller has the
// turn.
func (m *Manager) save(ctx context.Context, how pace, why reason) error {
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

// onSnapshot runs while the cut is made.
func (m *Manager) onSnapshot(tx *engine.Tx, why reason) {
	if why == openingLog {
		tx.Attach(m.journal)
		m.journal.open(m.log, m.History(), tx.Position())
		return
	}
	m.journal.onSnapshot(tx.Position())
}

// advance lets the log go on from a snapshot that is durable.
func (m *Manager) advance(position int64) error {
	if !m.LogOn() {
		return nil
	}
	mended, err := m.journal.repair(position)
	if err != nil {
		return err
	}
	m.journal.flushIf(func() bool { return mended && m.journal.hasPending() || len(m.journal.segmentStarts) > 0 }, mended)
	// What cannot be removed is no failure of the snapshot, and the next one tries again.
	_ = m.journal.withLog(func(log persist.Log) error { return log.Trim(position) })
	return nil
}

// updateDiskError makes writes be refused after a snapshot has failed, if there are rules for
// them, and no more after one has succeeded.
func (m *Manager) updateDiskError(err error) {
	config := m.Config()
	switch {
	case err == nil:
		m.eng.SetDiskError(nil)
	case len(config.Rules) > 0 && !config.IgnoreSaveErrors && !errors.Is(err, context.Canceled):
		m.eng.SetDiskError(fmt.Errorf("%w: %w: %w", engine.ErrDisk, engine.ErrSnapshotFailed, err))
	}
}
