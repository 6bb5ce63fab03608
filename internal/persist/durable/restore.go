package durable

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// Restore reads a complete snapshot and then atomically replaces all data of e with it. If m is not nil, Restore
// returns when the new data is durable.
//
// After an error the old data is unchanged, except for ErrNotDurable: then the new data is in use, and becomes
// durable when the disk recovers.
func Restore(ctx context.Context, e *engine.Engine, m *Manager, in persist.SnapshotReader) error {
	other, err := LoadTemp(ctx, e, in, nil)
	if err != nil {
		return err
	}
	return Replace(ctx, e, m, other)
}

// Replace atomically replaces all data of e with that of temp, an engine created by LoadTemp or NewTemp. It closes
// temp, even on error. Durability and errors are as for Restore.
func Replace(ctx context.Context, e *engine.Engine, m *Manager, temp *engine.Engine) error {
	return ReplaceIf(ctx, e, m, temp, func() error { return nil })
}

// ReplaceIf atomically replaces all data of e with that of the temporary engine other, as Replace does, but first
// calls check with the whole store locked. If check returns an error, nothing is replaced.
func ReplaceIf(ctx context.Context, e *engine.Engine, m *Manager, other *engine.Engine, check func() error) error {
	defer other.Close()
	if m != nil {
		return m.retrySwap(ctx, func(ctx context.Context) error { return m.replaceData(ctx, other, check) })
	}
	return replace(ctx, e, other, func(tx *engine.Tx) (int64, error) { return tx.Position() + 1, check() })
}

// LoadTemp loads a snapshot into a new temporary engine, for use with Replace. Keys do not expire while they are in
// the temporary engine. progress may be nil.
func LoadTemp(ctx context.Context, e *engine.Engine, in persist.SnapshotReader, progress func(Progress)) (*engine.Engine, error) {
	if progress == nil {
		progress = func(Progress) {}
	}
	warnIfNewer(e, in)

	other := e.NewTemp()
	r := other.Recover()
	err := load(ctx, other, r, in, progress)

	// End also detects a key that was only partly loaded.
	endErr := r.End(nil)
	if err = errors.Join(err, endErr); err != nil {
		other.Close()
		return nil, err
	}
	return other, nil
}

// replaceData implements ReplaceIf for a persistent store. Writes are paused until the new data is durable.
func (m *Manager) replaceData(ctx context.Context, other *engine.Engine, check func() error) error {
	// The save lock keeps a snapshot of the old data from committing after the swap. It is taken before the pause, so
	// that writers do not wait for a snapshot in progress.
	if err := m.acquire(ctx); err != nil {
		return err
	}
	defer m.release()

	// The log is suspended from the swap until the snapshot is durable. Without the pause, writes in that time would
	// be rejected with ErrDisk.
	release, err := m.eng.PauseWrites(ctx)
	if err != nil {
		return err
	}
	defer release()

	// The pause stops neither expiration nor writes that were already admitted. They can add records between the flush
	// and the swap, and rebase then asks for a retry.
	err = errRetry
	for err == errRetry && ctx.Err() == nil {
		m.journal.flushIf(func() bool { return true }, true)
		err = m.eng.SwapData(ctx, other, func(tx *engine.Tx) (int64, error) {
			// The check comes first, because only a snapshot can restart the log once rebase has suspended it.
			if err := check(); err != nil {
				return 0, err
			}
			return m.rebase(tx)
		})
	}
	if err == errRetry {
		err = ctx.Err()
	}
	if err != nil {
		return err
	}

	// The swap has no log record, so a restart finds the old data until this snapshot is durable.
	return m.saveReplaced(ctx)
}

// saveReplaced takes a snapshot after all data has been replaced. If that fails, or ctx has been done for
// ctxcall.Grace, it returns ErrNotDurable, and the repair of the log continues in the background.
func (m *Manager) saveReplaced(ctx context.Context) error {
	if m.snaps == nil {
		return nil
	}
	extended, cancel := ctxcall.WithGrace(ctx)
	defer cancel()
	err := m.save(extended, fullSpeed, manual)

	// The log was suspended by rebase and not by a failed flush, so onFlush has not scheduled a repair.
	if m.journal.failed() {
		m.scheduleRepair()
	}
	if err != nil {
		return notDurable(ctx, err)
	}
	return nil
}

// errRetry means that records were added concurrently, and the operation must be retried.
var errRetry = errors.New("durable: internal signal: retry replacing the data, because log records were added concurrently")

// rebase prepares the log for a replacement of all the engine's data. It assigns the new data the engine's current
// position plus one, tells the journal, and returns that position. It returns errRetry if earlier records still
// have to be flushed.
func (m *Manager) rebase(tx *engine.Tx) (position int64, err error) {
	// The swap takes a position of its own. At the old position, the new data would count as durable already.
	position = tx.Position() + 1
	if !m.journal.rebase(m.History(), position) {
		return 0, errRetry
	}
	return position, nil
}

// Reload implements DEBUG RELOAD. It takes a snapshot, reads it back, and replaces the engine's data with the
// result, which should be identical. Writes are paused meanwhile.
func (m *Manager) Reload(ctx context.Context) error {
	if m.snaps == nil {
		return ErrNoBackend
	}
	return m.retrySwap(ctx, m.pauseAndReload)
}

// pauseAndReload implements Reload, unless a transaction holds up the swap.
func (m *Manager) pauseAndReload(ctx context.Context) error {
	if err := m.tryAcquire(); err != nil {
		return err
	}
	defer m.release()

	// Each change between the snapshot and the swap forces a retry, so a busy store might never finish without the
	// pause.
	release, err := m.eng.PauseWrites(ctx)
	if err != nil {
		return err
	}
	defer release()
	err = errRetry
	for err == errRetry {
		err = m.reload(ctx)
	}
	return err
}

// reload makes one attempt at Reload. It returns errRetry if a key expired in the meantime.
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

	// The swap empties other, so its keys are counted first.
	m.recordLoaded(other)

	// A change since the snapshot would be lost in the swap, so sameAs refuses it. At the same position the data is
	// the same, and the log continues without a rebase.
	if err = m.eng.SwapData(ctx, other, sameAs(in.About().Position)); err != nil {
		other.Close()
	}
	return err
}

// sameAs returns a callback for SwapData that allows the swap only if the engine is still at position. Otherwise,
// for example after a key has expired, the callback returns errRetry.
func sameAs(position int64) func(tx *engine.Tx) (int64, error) {
	return func(tx *engine.Tx) (int64, error) {
		if tx.Position() != position {
			return 0, errRetry
		}
		return position, nil
	}
}
