package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/residedb/reside/internal/engine"
)

// AwaitCommit waits until the commit point m is on disk or has been passed to the operating system, as the sync
// policy or WithSync requires.
func (j *journal) AwaitCommit(ctx context.Context, m engine.CommitPoint) error {
	if j.durable.Load() >= m.Position {
		return nil
	}
	err := j.awaitLog(ctx, m)

	// A record that did not fit on the disk can still become durable in a snapshot, and then the write has succeeded.
	if err != nil && j.savedInstead(ctx, m.Position, err) {
		return nil
	}
	return err
}

// awaitLog implements AwaitCommit for a record that reaches the log.
func (j *journal) awaitLog(ctx context.Context, point engine.CommitPoint) error {
	mode := waitPolicy
	switch policy := Policy(j.policy.Load()); {
	case point.Wrote && engine.WantsSync(ctx):
		mode = waitExplicit
	case policy == Never:
		return j.checkLogged(point)
	case policy == EverySecond:
		mode = waitOS
		if j.handedOff.Load() >= point.Position {
			return nil
		}
	}

	err := j.await(ctx, point.Position, mode)
	if err == nil && mode == waitOS && point.Wrote {
		err = j.awaitOverdueSync(ctx)
	}

	switch {
	case err == nil && mode == waitOS:
		// In this mode await also returns nil if the log has failed, so a writer must check that its record was
		// written.
		return j.checkLogged(point)
	case err == nil || err == errFuture: // errFuture: the position belongs to data that has been replaced
		return nil
	case point.Wrote:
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

		// Only an overdue sync matters here. The other reasons for blocked apply to writes that have not begun.
		if j.overdue == 0 {
			j.mu.Unlock()
			return nil
		}

		// The channel is taken under the same lock as the check, so that the end of the sync cannot be missed.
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
	case !m.Wrote && j.waived.Load() >= m.Position:
		// A table's reads omit the commits for which they would wait, and must not omit an acknowledged one.
		return false
	}

	switch Policy(j.policy.Load()) {
	case Always:
		return true
	case EverySecond:
		return j.handedOff.Load() < m.Position
	case Never:
		// The caller does not wait, but checkLogged may have a failure to report.
		return m.Wrote && j.blocked.Load()
	}
	return false
}

// checkLogged returns ErrNotDurable if m belongs to a write whose record did not reach the log because the log
// failed. It does not wait.
func (j *journal) checkLogged(m engine.CommitPoint) error {
	// Both a failure and an overflow set blocked, so a healthy log needs no lock here.
	if !m.Wrote || !j.blocked.Load() {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	dropping := j.state == broken || j.state == repairing || j.meter.overflowed
	if dropping && m.Position > j.written.Load() {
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
		case j.reached(position, mode):
			// A flush has finished since the check without the lock. The cases below could wait for a wakeup that has
			// already happened, or report a later failure for a record that is safe.
			j.mu.Unlock()
			return nil
		case j.meter.overflowed:
			// A snapshot will make the record durable. This case precedes the others because an overflow also suspends
			// the log, which they would take for a failure.
		case j.state == opening && mode == waitPolicy, j.state != running && mode == waitOS:
			j.waived.Store(max(j.waived.Load(), position))
			j.mu.Unlock()
			return nil
		case j.state == off:
			defer j.mu.Unlock()
			return j.err
		case position > j.seq:
			// No flush would reach this position, so the loop would spin.
			j.mu.Unlock()
			return errFuture
		case j.state != running && j.state != opening && !j.rebasing && mode != waitRecovery:
			defer j.mu.Unlock()
			return j.err
		case j.state == running && !j.busy:
			// This caller leads the group commit. It takes the flush lock before it unlocks j.mu, so that later
			// callers wait below and share the next flush.
			j.acquireLocked()
			j.mu.Unlock()
			j.flush(mode != waitOS)
			continue
		}

		// The channel is taken before j.mu is unlocked, so that no wakeup is lost. The flush in progress may have
		// taken its batch before this record was added, or may not sync, so the loop checks again.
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
