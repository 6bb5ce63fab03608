package durable

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// Target is where a store is to be: at a position of a history.
type Target struct {
	History  string
	Position int64
}

// Adopt puts an engine on another line, and with other, unless that is nil, its content
// in the place of all there is. While that happens, and the whole store is held, it calls
// at. If k keeps the engine, Adopt returns when all of it is durable; an error behind at
// means that it is not, yet. On an error before nothing has changed, and other is closed.
// Nobody writes meanwhile.
func Adopt(ctx context.Context, e *engine.Engine, m *Manager, other *engine.Engine, to Target, at func(*engine.Tx)) error {
	if m != nil {
		return m.adopt(ctx, other, to, at)
	}
	return replace(e, other, func(tx *engine.Tx) (int64, error) {
		at(tx)
		return to.Position, nil
	})
}

// replace puts the content of another engine in the place of all there is, unless it is
// nil.
func replace(e, other *engine.Engine, at func(*engine.Tx) (position int64, err error)) error {
	if other == nil {
		tx := e.Begin(nil, true, false)
		defer tx.End()
		_, err := at(tx)
		return err
	}
	err := e.SwapDataAt(other, at)
	if err != nil && err != errRetry {
		other.Close()
	}
	return err
}

func (m *Manager) adopt(ctx context.Context, other *engine.Engine, to Target, at func(*engine.Tx)) error {
	if err := m.acquire(ctx); err != nil {
		closeIfNotNil(other)
		return err
	}
	defer m.release()
	if m.snaps == nil {
		closeIfNotNil(other)
		return ErrNoBackend
	}
	err := errRetry
	for err == errRetry {
		if ctx.Err() != nil {
			closeIfNotNil(other)
			return ctx.Err()
		}
		m.journal.flushIf(func() bool { return true }, true)
		err = replace(m.eng, other, func(tx *engine.Tx) (int64, error) {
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
	return m.saveReplaced(ctx)
}

func closeIfNotNil(e *engine.Engine) {
	if e != nil {
		e.Close()
	}
}
