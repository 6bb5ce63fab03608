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

// takeContained takes a snapshot to the keeper's own place, and returns a panic as an error.
func (k *Keeper) takeContained(ctx context.Context, t *taking) (about persist.Snapshot, err error) {
	err = k.eng.Contain("snapshot", func() error {
		about, err = t.to(ctx, k.snaps)
		return err
	})
	return about, err
}

// refuseAfterPanic refuses writes because a snapshot panicked, and retries until a snapshot succeeds.
func (k *Keeper) refuseAfterPanic(err error) {
	if k.Config().GoOn {
		return
	}
	k.eng.SetDiskError(fmt.Errorf("%w: %w: %w", engine.ErrDisk, engine.ErrSnapshotFailed, err))
	if !k.retrying.Swap(true) {
		k.retryIn(firstMend)
	}
}

// retryIn takes a snapshot after d, and repeats that with back-off while writes are refused for a panic.
func (k *Keeper) retryIn(d time.Duration) {
	refused := func() bool { return errors.Is(k.eng.DiskError(), asynclog.ErrInternal) && !k.eng.Closed() }
	k.later(d, func(ctx context.Context) {
		if refused() && k.tryTurn() == nil {
			_ = k.saveWithTurn(ctx, byHand) // Status has the error
		}
		if k.retrying.Store(false); refused() && !k.retrying.Swap(true) {
			k.retryIn(min(2*d, lastMend))
		}
	})
}

// runContained runs a background task. After a panic it restarts the keeper's recurring work, with a delay
// that doubles each time. The task itself is not repeated, because it may have given its turn back.
func (k *Keeper) runContained(f func(context.Context), delay time.Duration) {
	if k.eng.Contain("persistence", func() error { f(k.ctx); return nil }) == nil || k.eng.Closed() {
		return
	}
	restart := func(context.Context) {
		if k.note(func(*status) { k.healer = false }); k.journal.failed() {
			k.mendSoon()
		}
		k.retryIn(delay)
		k.look()
	}
	k.eng.Contained("persistence", func() {
		k.later(delay, func(context.Context) { k.runContained(restart, min(2*delay, lastMend)) })
	})()
}

// logSize returns the size of the log, or 0 if the log panics.
func (k *Keeper) logSize() (size int64) {
	k.eng.Contained(logTask, func() { size = k.log.Size() })()
	return size
}
