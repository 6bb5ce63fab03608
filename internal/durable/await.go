package durable

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
)

// syncKey is the context key set by WithSync.
type syncKey struct{}

// WithSync returns a copy of ctx with which writes return only when they are durable, regardless of the sync
// policy.
func WithSync(ctx context.Context) context.Context {
	if !syncRequested.Load() {
		syncRequested.Store(true)
	}
	return context.WithValue(ctx, syncKey{}, true)
}

// syncRequested is set once WithSync has been called. Until then, a write need not search its context.
var syncRequested atomic.Bool

// AwaitCommit waits until the commit point m is on disk or has been passed to the operating system, as the sync
// policy or WithSync requires.
func (j *journal) AwaitCommit(ctx context.Context, m engine.CommitPoint) error {
	if j.durable.Load() >= m.Position {
		return nil
	}
	err := j.awaitLog(ctx, m)
	if err != nil && j.savedInstead(ctx, m.Position, err) {
		return nil
	}
	return err
}

// awaitLog implements AwaitCommit for a record that reaches the log.
func (j *journal) awaitLog(ctx context.Context, m engine.CommitPoint) error {
	mode := waitPolicy
	switch policy := Policy(j.policy.Load()); {
	case m.Wrote && syncRequested.Load() && ctx.Value(syncKey{}) != nil:
		mode = waitExplicit
	case policy == Never:
		return j.checkLogged(m)
	case policy == EverySecond:
		mode = waitOS
		if j.handedOff.Load() >= m.Position {
			return nil
		}
	}
	err := j.await(ctx, m.Position, mode)
	if err == nil && mode == waitOS && m.Wrote {
		err = j.awaitOverdueSync(ctx)
	}
	switch {
	case err == nil && mode == waitOS:
		return j.checkLogged(m)
	case err == nil || err == errFuture: // errFuture: the position belongs to data that has been replaced
		return nil
	case m.Wrote:
		return fmt.Errorf("%w: %w", engine.ErrNotDurable, err)
	}
	return ctx.Err() // reads succeed even if the log has failed
}

// awaitOverdueSync blocks while the log's periodic fsync is running late, which limits the acknowledged writes that
// a power failure can lose. Admit makes the same check before a write starts. The check is repeated here because
// the fsync may have become late while the writer was waiting for the log.
func (j *journal) awaitOverdueSync(ctx context.Context) error {
	for j.blocked.Load() {
		j.mu.Lock()
		if j.overdue == 0 {
			j.mu.Unlock()
			return nil
		}
		change := j.changed()
		j.mu.Unlock()
		if err := waitClosed(ctx, change); err != nil {
			return err
		}
	}
	return nil
}

// MustWait reports whether AwaitCommit may block waiting for the log to reach m. If m is zero, it instead reports
// whether Admit may block a new write.
func (j *journal) MustWait(m engine.CommitPoint) bool {
	switch {
	case m.Position == 0:
		return j.blocked.Load()
	case j.durable.Load() >= m.Position:
		return false
	}
	p := Policy(j.policy.Load())
	return p == Always || p == EverySecond && j.handedOff.Load() < m.Position || p == Never && m.Wrote && j.blocked.Load()
}

// checkLogged returns ErrNotDurable if m belongs to a write whose record did not reach the log because the log
// failed. It does not wait.
func (j *journal) checkLogged(m engine.CommitPoint) error {
	if !m.Wrote || !j.blocked.Load() {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if (j.state == broken || j.state == repairing || j.meter.overflowed) && m.Position > j.written.Load() {
		return fmt.Errorf("%w: %w", engine.ErrNotDurable, j.err)
	}
	return nil
}

// errFuture is returned for a position after the last record.
var errFuture = errors.New("reside: cannot wait for a position that has not been committed yet")

// A waitMode specifies what a caller of await waits for.
type waitMode uint8

const (
	waitOS waitMode = iota // until the operating system has the record, not until it is on disk
	waitPolicy
	waitExplicit // until the record is on disk, at the caller's request
	waitRecovery // like waitExplicit, but keep waiting while the log has failed
)

// reached reports whether the log record at position has been synced to disk. If mode is waitOS, it is enough that
// the record has been passed to the operating system.
func (j *journal) reached(position int64, mode waitMode) bool {
	if mode == waitOS {
		return j.handedOff.Load() >= position
	}
	return j.durable.Load() >= position
}

// await waits until the log record at position is as durable as mode requires, and flushes the buffer itself if no
// flush is running. It returns an error if ctx is done or no record has that position. A log failure is an error
// too, except in mode waitRecovery, which waits for the repair.
//
// It returns without waiting in three cases: in mode waitPolicy while the log is being enabled, in mode waitOS
// while the log is not healthy, and in every mode once the log is disabled.
func (j *journal) await(ctx context.Context, position int64, mode waitMode) error {
	for !j.reached(position, mode) {
		j.mu.Lock()
		switch {
		case j.reached(position, mode): // since the check without the lock
			j.mu.Unlock()
			return nil
		case j.meter.overflowed: // wait for the snapshot
		case j.state == opening && mode == waitPolicy, j.state != running && mode == waitOS:
			j.mu.Unlock()
			return nil
		case j.state == off:
			defer j.mu.Unlock()
			return j.err
		case position > j.seq:
			j.mu.Unlock()
			return errFuture
		case j.state != running && j.state != opening && !j.rebasing && mode != waitRecovery:
			defer j.mu.Unlock()
			return j.err
		case j.state == running && !j.busy:
			j.acquireLocked()
			j.mu.Unlock()
			j.flush(mode != waitOS)
			continue
		}
		change := j.changed()
		if j.state == running && !j.meter.overflowed {
			change = j.released()
		}
		j.mu.Unlock()
		if err := waitClosed(ctx, change); err != nil {
			return err
		}
	}
	return nil
}
