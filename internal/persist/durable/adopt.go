package durable

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// A Target is the history and position that Adopt moves a store to.
type Target struct {
	History  string
	Position int64
}

// Adopt switches e to the history ID and log position in target. If newData is not nil, its data replaces that of
// e. Otherwise the position must be e's current one. Adopt calls onSwitch during the switch, with the whole store
// locked. There must be no concurrent writes.
//
// If m is not nil, Adopt returns when the switch is durable. If Adopt fails after calling onSwitch, the switch has
// happened but is not durable yet. If it fails earlier, e's data is unchanged, and the caller must
// close newData or pass it to Adopt again.
func Adopt(ctx context.Context, e *engine.Engine, m *Manager, newData *engine.Engine, target Target, onSwitch func(*engine.Tx)) error {
	if m == nil {
		return replace(ctx, e, newData, func(tx *engine.Tx) (int64, error) {
			onSwitch(tx)
			return target.Position, nil
		})
	}

	// A new ID alone waits only for writers, as a snapshot does. retrySwap would wait for Views too.
	if newData == nil {
		return m.adopt(ctx, nil, target, onSwitch)
	}
	return m.retrySwap(ctx, func(ctx context.Context) error { return m.adopt(ctx, newData, target, onSwitch) })
}

// replace calls onSwitch with the whole store locked. If onSwitch succeeds and newData is not nil, it then replaces
// the data of e with that of newData.
func replace(ctx context.Context, e, newData *engine.Engine, onSwitch func(*engine.Tx) (position int64, err error)) error {
	if newData == nil {
		return engine.Attempt(ctx, func(ctx context.Context) error {
			tx, err := e.BeginKeyless(ctx, true)
			if err != nil {
				return err
			}
			defer tx.End()
			_, err = onSwitch(tx)
			return err
		})
	}

	return e.SwapData(ctx, newData, onSwitch)
}

func (m *Manager) adopt(ctx context.Context, other *engine.Engine, to Target, at func(*engine.Tx)) error {
	// The save lock is held until the new data is saved. Otherwise a snapshot of the old data could commit after the
	// switch, and the log would be trimmed at a position of the old history.
	if err := m.acquire(ctx); err != nil {
		return err
	}
	defer m.release()
	if m.snaps == nil {
		return ErrNoBackend
	}
	err := errRetry
	for err == errRetry {
		if ctx.Err() != nil {
			return ctx.Err()
		}

		// The journal switches only when it has no records of the old history left. They are flushed before the store
		// is locked, so that readers do not wait for the disk. A record or a flush that begins in between causes a
		// retry.
		m.journal.flushIf(func() bool { return true }, true)
		err = replace(ctx, m.eng, other, func(tx *engine.Tx) (int64, error) {
			// This is the only step that can fail, so it comes first: a retry must find nothing changed.
			if !m.journal.rebase(to.History, to.Position) {
				return 0, errRetry
			}
			m.setHistory(to.History)
			at(tx)
			return to.Position, nil
		})
	}

	if err != nil {
		return err
	}

	// Until this snapshot is durable, a restart finds the old history, and the log stays suspended.
	return m.saveReplaced(ctx)
}

func closeIfNotNil(e *engine.Engine) {
	if e != nil {
		e.Close()
	}
}
