package durable

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// guardedLog turns a panic of a log into an error. The journal then treats it as a disk failure: it refuses
// writes until a snapshot has repaired the log.
type guardedLog struct {
	persist.Log
	eng *engine.Engine
}

const logTask = "append log"

func (l *guardedLog) Begin(history string, position int64) error {
	return l.eng.Contain(logTask, func() error { return l.Log.Begin(history, position) })
}

func (l *guardedLog) Append(records []persist.Record) error {
	return l.eng.Contain(logTask, func() error { return l.Log.Append(records) })
}

func (l *guardedLog) Sync() error { return l.eng.Contain(logTask, l.Log.Sync) }

func (l *guardedLog) Trim(upTo int64) error {
	return l.eng.Contain(logTask, func() error { return l.Log.Trim(upTo) })
}

// takeContained runs the snapshot job t, writing to the store's snapshot backend, and converts a panic into an
// error.
func (m *Manager) takeContained(ctx context.Context, t *snapshotJob) (about persist.Snapshot, err error) {
	err = m.eng.Contain("snapshot", func() error {
		about, err = t.run(ctx, m.snaps)
		return err
	})
	return about, err
}

// refuseAfterPanic handles err, a panic during a snapshot. It makes the engine reject writes, and schedules new
// snapshots in the background until one succeeds. It does nothing if IgnoreSaveErrors is set.
func (m *Manager) refuseAfterPanic(err error) {
	if m.Config().IgnoreSaveErrors {
		return
	}
	m.eng.SetDiskError(fmt.Errorf("%w: %w: %w", engine.ErrDisk, engine.ErrSnapshotFailed, err))

	// Each retry that panics comes here again, and must not start a second series of retries.
	if already := m.retrying.Swap(true); !already {
		m.retryIn(minRepairDelay)
	}
}

// retryIn takes a snapshot after d, and repeats that with backoff as long as writes are rejected because of a
// panic.
func (m *Manager) retryIn(d time.Duration) {
	refused := func() bool { return errors.Is(m.eng.DiskError(), asynclog.ErrInternal) && !m.eng.Closed() }
	m.later(d, func(ctx context.Context) {
		if refused() {
			if err := m.tryAcquire(); err == nil {
				_ = m.saveAndRelease(ctx, manual) // Status has the error
			}
		}

		// The flag is cleared before the check. In the other order, a panic between the two steps would schedule no
		// retry, and writes would stay rejected.
		m.retrying.Store(false)
		if !refused() {
			return
		}
		if already := m.retrying.Swap(true); !already {
			m.retryIn(min(2*d, maxRepairDelay))
		}
	})
}

// runContained runs the background task f and recovers from a panic in it. After a panic it waits for delay, and
// then restarts the Manager's recurring work: log repair, snapshot retries and the check of the save rules. The
// delay doubles if that restart panics too. f itself is not run again, because it may expect to hold the save lock
// and have released it already.
func (m *Manager) runContained(f func(context.Context), delay time.Duration) {
	err := m.eng.Contain("persistence", func() error {
		f(m.ctx)
		return nil
	})
	if err == nil || m.eng.Closed() {
		return
	}

	restart := func(context.Context) {
		// If the panic ended a repair, the flag is still set and would prevent every later one.
		m.withStatus(func(*status) { m.repairScheduled = false })
		if m.journal.failed() {
			m.scheduleRepair()
		}
		m.retryIn(delay)
		m.checkRules()
	}

	// Setting a timer calls the store's clock, which may be the code that panicked.
	m.eng.Contained("persistence", func() {
		m.later(delay, func(context.Context) { m.runContained(restart, min(2*delay, maxRepairDelay)) })
	})()
}

// logSize returns the size of the log, or 0 if the log panics.
func (m *Manager) logSize() (size int64) {
	m.eng.Contained(logTask, func() { size = m.log.Size() })()
	return size
}
