package durable

import (
	"context"
	"errors"
	"time"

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

// firstSwapWait is how long the first attempt to replace the data waits for transactions.
const firstSwapWait = 100 * time.Millisecond

// errHeld means that an attempt to replace the data has given up waiting for a transaction, without effect.
var errHeld = errors.New("durable: internal signal: retry replacing the data when the running transactions have ended")

// retrySwap calls attempt, which takes the save lock and replaces the engine's data, until it is not held up by a
// transaction. An attempt blocks snapshots and writers, so its wait is limited, and a slow transaction is awaited
// between attempts instead. The limit doubles each time, so that a series of transactions cannot starve the caller.
func (m *Manager) retrySwap(ctx context.Context, attempt func(context.Context) error) error {
	for limit := firstSwapWait; ; limit *= 2 {
		err := attempt(engine.WithWaitHook(ctx, limitWait(limit)))
		if !errors.Is(err, errHeld) {
			return err
		}
		if err := engine.Attempt(ctx, m.awaitTransactions); err != nil {
			return err
		}
	}
}

// limitWait returns a hook that ends a wait with errHeld after the duration limit.
func limitWait(limit time.Duration) engine.WaitHook {
	return func(ctx context.Context, wait func(context.Context) error) error {
		ctx, cancel := context.WithTimeoutCause(ctx, limit, errHeld)
		defer cancel()
		err := wait(ctx)
		if errors.Is(err, context.DeadlineExceeded) && context.Cause(ctx) == errHeld {
			return errHeld
		}
		return err
	}
}

// awaitTransactions waits until no transaction holds a key.
func (m *Manager) awaitTransactions(ctx context.Context) error {
	tx, err := m.eng.BeginCtx(ctx, engine.Plan{AllKeys: true})
	if err != nil {
		return err
	}
	tx.Commit()
	return nil
}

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
