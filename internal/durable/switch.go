package durable

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// LogOn reports whether records are written to the log.
func (m *Manager) LogOn() bool {
	m.journal.mu.Lock()
	defer m.journal.mu.Unlock()
	return m.journal.state != off
}

// SetLog switches the log on or off, on when the snapshot under way has ended. On it is, for all that was changed since, once a
// snapshot is durable that it goes on from; until then a write is not waited for. Off it
// keeps what it has; an error says that this is not all, as the disk has failed. It is off
// all the same, and writes are no longer refused for it.
func (m *Manager) SetLog(ctx context.Context, on bool) error {
	switch {
	case m.ctx.Err() != nil:
		return engine.ErrClosed
	case m.log == nil || m.snaps == nil:
		return ErrNoBackend
	case on == m.LogOn():
		return nil
	case !on:
		m.eng.Attach(nil)
		_, err := m.journal.stop()
		m.clearLogError()
		return err
	}
	if err := m.acquire(ctx); err != nil {
		return err
	}
	defer m.release()
	if m.LogOn() {
		return nil // somebody was quicker
	}
	return m.save(ctx, fullSpeed, openingLog)
}
