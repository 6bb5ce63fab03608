package durable

import (
	"cmp"
	"context"
	"errors"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
)

// AwaitCommit waits until the commit point m is on disk or has been passed to the operating system, as the sync
// policy or WithSync requires. For a write, it waits until ctx has been done for ctxcall.Grace, and its error is an
// *engine.NotDurableError.
func (j *journal) AwaitCommit(ctx context.Context, m engine.CommitPoint) error {
	if j.durable.Load() >= m.Position {
		return nil
	}
	if err := j.awaitLog(ctx, m); err != nil {
		return j.continueWait(ctx, m, err)
	}
	return nil
}

// continueWait completes AwaitCommit after awaitLog has failed with err. It is separate so that the usual wait needs
// neither a timer nor an allocation for the grace period.
func (j *journal) continueWait(ctx context.Context, m engine.CommitPoint, err error) error {
	if !m.Wrote {
		return ctx.Err() // reads succeed even if the log has failed
	}

	extended, cancel := ctxcall.WithGrace(ctx)
	defer cancel()
	if ctx.Err() != nil {
		err = j.awaitLog(extended, m)
	}

	// A record that did not fit on the disk can still become durable in a snapshot, and then the write has succeeded.
	if err == nil || j.savedInstead(extended, m.Position, err) {
		return nil
	}
	return notDurable(ctx, err)
}

// errSlowDisk is the cause of ErrNotDurable after the grace period.
var errSlowDisk = asynclog.Errorf("the disk had not finished a second after the context was done")

// notDurable returns the error of a committed write with the context ctx, whose wait for the disk has failed with err.
func notDurable(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = errSlowDisk
	}
	return &engine.NotDurableError{Cause: ctxcall.Mask(ctx, err)}
}

// awaitLog waits for a record that reaches the log. It returns the error of ctx or of the log.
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
	case err == errFuture: // the position belongs to data that has been replaced
		return nil
	}
	return err
}

// awaitOverdueSync blocks while the log's periodic fsync is running late, which limits the acknowledged writes that
// a power failure can lose. Admit makes the same check before a write starts. The check is repeated here because
// the fsync may have become late while the writer was waiting for the log.
func (j *journal) awaitOverdueSync(ctx context.Context) error {
	if !j.blocked.Load() {
		return nil
	}
	j.mu.Lock()

	// Only an overdue sync matters here. The other reasons for blocked apply to writes that have not begun.
	if j.overdue == 0 {
		j.mu.Unlock()
		return nil
	}

	// The channel is taken under the same lock as the check, so that the end of the sync cannot be missed.
	caughtUp := j.caughtUp.wait()
	j.mu.Unlock()
	return waitClosed(ctx, caughtUp)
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

// checkLogged returns the log's failure if m belongs to a write whose record did not reach the log because of it. It
// does not wait.
func (j *journal) checkLogged(m engine.CommitPoint) error {
	// Both a failure and an overflow set blocked, so a healthy log needs no lock here.
	if !m.Wrote || !j.blocked.Load() {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	dropping := j.state == broken || j.state == repairing || j.meter.overflowed
	if dropping && m.Position > j.written.Load() {
		return cmp.Or(j.err, errReplaced)
	}
	return nil
}

// errReplaced is why a record is not logged while the log waits for a snapshot after rebase, which is not a failure.
var errReplaced = errors.New("the store's data is being replaced")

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
		// The context is user code. A panic in it after the flush lock has been taken would stop the log for good.
		done := ctx.Done()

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
			if err := j.lead(ctx, done, mode != waitOS); err != nil {
				return err
			}
			continue
		}

		// The next flush satisfies this caller, whoever starts it. Otherwise flushes without a sync could wake it any
		// number of times.
		if mode != waitOS {
			j.syncWanted = max(j.syncWanted, position)
		}

		// The channel is taken before j.mu is unlocked, so that no wakeup is lost. The flush in progress may have
		// taken its batch before this record was added, or may not sync, so the loop checks again.
		event := &j.changed
		if j.state == running && !j.meter.overflowed {
			event = &j.released
		}
		change := event.wait()
		j.mu.Unlock()
		if err := waitClosed(ctx, change); err != nil {
			return err
		}
	}
	return nil
}
