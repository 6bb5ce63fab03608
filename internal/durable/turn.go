package durable

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// One at a time takes snapshots, replaces the content or switches the log on. Close takes
// the turn, too, and keeps it: so it waits for what is under way, and nothing of the
// keeper's touches a place that may be another store's by then.

// tryAcquire takes the turn: ErrSaving if somebody has it.
func (m *Manager) tryAcquire() error {
	select {
	case m.saveSem <- struct{}{}:
		return m.releaseIfClosed()
	default:
		if m.ctx.Err() != nil {
			return engine.ErrClosed
		}
		return ErrSaving
	}
}

// acquire waits for the turn, which the caller has then to give back.
func (m *Manager) acquire(ctx context.Context) error {
	select {
	case m.saveSem <- struct{}{}:
		return m.releaseIfClosed()
	case <-ctx.Done():
		return ctx.Err()
	case <-m.ctx.Done():
		return engine.ErrClosed
	}
}

// releaseIfClosed gives the turn back at once if the keeper is closed.
func (m *Manager) releaseIfClosed() error {
	if m.ctx.Err() == nil {
		return nil
	}
	m.release()
	return engine.ErrClosed
}

func (m *Manager) release() { <-m.saveSem }

// saveForeground takes a snapshot for a caller who has the turn. It ends with the keeper: what
// Close keeps is all that there is.
func (m *Manager) saveForeground(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(m.ctx, func() { cancel(engine.ErrClosed) })()
	err := m.save(ctx, fullSpeed, foreground)
	if err != nil && context.Cause(ctx) == engine.ErrClosed {
		return engine.ErrClosed
	}
	return err
}
