package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// Restore puts the content of a snapshot in the place of all that an engine has, in one
// moment, when all of it is read. If k keeps the engine, Restore returns when the new
// content is durable. On error the old one is there still, but for ErrNotDurable: the new
// one stands, and is made durable when the disk is well.
func Restore(ctx context.Context, e *engine.Engine, m *Manager, in persist.SnapshotReader) error {
	other, err := LoadTemp(ctx, e, in, nil)
	if err != nil {
		return err
	}
	return Replace(ctx, e, m, other)
}

// Replace is Restore of a content that an engine made by LoadTemp or Sibling has. That
// one is closed, on error too.
func Replace(ctx context.Context, e *engine.Engine, m *Manager, other *engine.Engine) error {
	return ReplaceIf(ctx, e, m, other, func() error { return nil })
}

// ReplaceIf is Replace unless may, which is asked while the whole store is held, has an error.
func ReplaceIf(ctx context.Context, e *engine.Engine, m *Manager, other *engine.Engine, check func() error) error {
	if m != nil {
		return m.replaceData(ctx, other, check)
	}
	return replace(e, other, func(tx *engine.Tx) (int64, error) { return tx.Position() + 1, check() })
}

// LoadTemp reads a snapshot into an engine of its own, whose keys do not expire before
// Replace. It tells of the progress, unless tell is nil.
func LoadTemp(ctx context.Context, e *engine.Engine, in persist.SnapshotReader, progress func(Progress)) (*engine.Engine, error) {
	if progress == nil {
		progress = func(Progress) {}
	}
	other := e.NewTemp()
	r := other.Recover()
	err := load(ctx, other, r, in, progress)
	if err = errors.Join(err, r.End(nil)); err != nil {
		other.Close()
		return nil, err
	}
	return other, nil
}

// replaceData takes over the content of another engine. Writers wait until it is durable.
func (m *Manager) replaceData(ctx context.Context, other *engine.Engine, check func() error) error {
	if err := m.acquire(ctx); err != nil {
		other.Close()
		return err
	}
	defer m.release()
	release := m.eng.PauseWrites()
	defer release()
	err := errRetry
	for err == errRetry && ctx.Err() == nil {
		m.journal.flushIf(func() bool { return true }, true)
		err = m.eng.SwapDataAt(other, func(tx *engine.Tx) (int64, error) {
			if err := check(); err != nil {
				return 0, err
			}
			return m.rebase(tx)
		})
	}
	if err != nil {
		other.Close()
		return err
	}
	return m.saveReplaced(ctx)
}

// saveReplaced makes durable what has replaced all there was. If that fails the keeper goes
// on trying.
func (m *Manager) saveReplaced(ctx context.Context) error {
	if m.snaps == nil {
		return nil
	}
	err := m.save(ctx, fullSpeed, manual)
	if m.journal.failed() {
		m.scheduleRepair()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotDurable, err)
	}
	return nil
}

// errRetry: records are on their way to the log.
var errRetry = errors.New("durable: records wait for the log")

// rebase gives the content that the engine is about to have its position.
func (m *Manager) rebase(tx *engine.Tx) (position int64, err error) {
	position = tx.Position() + 1
	if !m.journal.rebase(m.History(), position) {
		return 0, errRetry
	}
	return position, nil
}

// Reload takes a snapshot, reads it back, and puts what was read in the place of all that
// there is, which it should be equal to. Writers wait meanwhile. (DEBUG RELOAD)
func (m *Manager) Reload(ctx context.Context) error {
	if m.snaps == nil {
		return ErrNoBackend
	}
	if err := m.tryAcquire(); err != nil {
		return err
	}
	defer m.release()
	release := m.eng.PauseWrites()
	defer release()
	err := errRetry
	for err == errRetry {
		err = m.reload(ctx)
	}
	return err
}

// reload is Reload, unless something has expired meanwhile: errRetry.
func (m *Manager) reload(ctx context.Context) error {
	if err := m.saveForeground(ctx); err != nil {
		return err
	}
	in, err := m.snaps.Open(ctx)
	if err != nil {
		return err
	}
	other, err := LoadTemp(ctx, m.eng, in, nil)
	if err = errors.Join(err, in.Close()); err != nil {
		closeIfNotNil(other)
		return err
	}
	m.recordLoaded(other)
	if err = m.eng.SwapDataAt(other, sameAs(in.About().Position)); err != nil {
		other.Close()
	}
	return err
}

// sameAs accepts a content that is the engine's own of a position, if that is the
// engine's still: something may have expired meanwhile.
func sameAs(position int64) func(tx *engine.Tx) (int64, error) {
	return func(tx *engine.Tx) (int64, error) {
		if tx.Position() != position {
			return 0, errRetry
		}
		return position, nil
	}
}
