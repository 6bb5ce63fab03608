package durable

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// The save lock (Manager.saveSem) serializes taking a snapshot, replacing the data and enabling the log. Close
// acquires it and never releases it. Close thus waits for the operation in progress, and the Manager never touches
// a backend that another store may have opened since.

// tryAcquire takes the save lock without blocking. It returns ErrSaving if the lock is held, and ErrClosed if m is
// closed.
func (m *Manager) tryAcquire() error {
	select {
	case m.saveSem <- struct{}{}:
		return m.releaseIfClosed()
	default:
		// Close holds the lock forever, and ErrSaving would tell the caller to retry.
		if m.ctx.Err() != nil {
			return engine.ErrClosed
		}
		return ErrSaving
	}
}

// acquire takes the save lock, blocking until it is free, ctx is done or m is closed. On success the caller must
// call release.
func (m *Manager) acquire(ctx context.Context) error {
	select {
	case m.saveSem <- struct{}{}:
		// Close cancels m.ctx before it takes the lock, so this case can win although m is closed.
		return m.releaseIfClosed()
	case <-ctx.Done():
		return ctx.Err()
	case <-m.ctx.Done():
		return engine.ErrClosed
	}
}

// releaseIfClosed releases the save lock and returns ErrClosed if m is closed.
func (m *Manager) releaseIfClosed() error {
	if m.ctx.Err() == nil {
		return nil
	}
	m.release()
	return engine.ErrClosed
}

func (m *Manager) release() { <-m.saveSem }

// saveForeground takes a snapshot at full speed. The caller must hold the save lock. If m is closed meanwhile, the
// snapshot is canceled and the error is ErrClosed; Close then persists the final state.
func (m *Manager) saveForeground(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(m.ctx, func() { cancel(engine.ErrClosed) })
	defer stop()

	err := m.save(ctx, fullSpeed, foreground)
	if err != nil && context.Cause(ctx) == engine.ErrClosed {
		return engine.ErrClosed
	}
	return err
}
