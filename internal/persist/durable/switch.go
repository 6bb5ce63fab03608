package durable

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/engine"
)

// LogOn reports whether the append log is enabled.
func (m *Manager) LogOn() bool {
	m.journal.mu.Lock()
	defer m.journal.mu.Unlock()
	return m.journal.state != off
}

// SetLog enables or disables the append log.
//
// Enabling waits for any snapshot in progress, and then takes a snapshot from which the log continues. Until that
// snapshot is durable, writes do not wait for the log.
//
// Disabling leaves the log's files in place, and has no effect if ctx is done while it waits for a transaction. Any
// other error means that the disk has failed and the log is incomplete. The log is then disabled regardless, and its
// failure no longer causes writes to be rejected.
func (m *Manager) SetLog(ctx context.Context, on bool) error {
	switch {
	case m.ctx.Err() != nil:
		return engine.ErrClosed
	case m.log == nil || m.snaps == nil:
		return ErrNoBackend
	case on == m.LogOn():
		return nil
	case !on && m.backup != nil:
		return errBackupNeedsLog
	case !on:
		// The journal is detached first, so that the final flush of stop includes every record that it has received.
		if err := m.detachIf(ctx, func() bool { return true }); err != nil {
			return err
		}
		_, err := m.journal.stop()
		m.clearLogError()
		return err
	}

	if err := m.acquire(ctx); err != nil {
		return err
	}
	defer m.release()
	if m.LogOn() {
		return nil // a concurrent call enabled it
	}

	// The log lacks the changes made while it was off, so it can only continue from a new snapshot.
	return m.save(ctx, fullSpeed, openingLog)
}

// errSyncWithoutLog rejects a write that asks for a sync while the log is disabled.
var errSyncWithoutLog = fmt.Errorf("reside: write rejected: WithSync needs the append log: %w", ErrNoBackend)

// attach passes the engine's records to the journal. tx must lock the whole store.
func (m *Manager) attach(tx *engine.Tx) {
	tx.Attach(m.journal)
	m.eng.SetSyncError(nil)
}

// detachIf locks the whole store, and detaches the journal from the engine if cond then reports true.
func (m *Manager) detachIf(ctx context.Context, cond func() bool) error {
	tx, err := m.eng.BeginKeyless(ctx, true)
	if err != nil {
		return err
	}
	defer tx.End()
	if cond() {
		m.eng.SetSyncError(&errSyncWithoutLog)
		tx.Attach(nil)
	}
	return nil
}

// detachUnused detaches the journal after the log has failed to start. If ctx is done while it waits for a transaction,
// it finishes in the background.
func (m *Manager) detachUnused(ctx context.Context) {
	// A later call may have enabled the log by the time that the store is locked.
	unused := func() bool { return !m.LogOn() }
	if err := m.detachIf(ctx, unused); err != nil {
		m.background(func(ctx context.Context) { _ = m.detachIf(ctx, unused) }) // fails only if m is closed
	}
}
