package durable

import (
	"context"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/vfs"
)

// This file contains the ways in which a spaceMonitor frees disk space.

// An attempt describes a rewrite that a spaceMonitor started.
type attempt struct {
	free, total, memory int64 // in bytes, before the rewrite
	err                 error
	ended               time.Time
	pause               time.Duration // until another attempt is worthwhile under the same conditions
}

// sweep deletes the files that the snapshot loaded by Open has replaced, if space is short. They remain if Close took
// that snapshot, or if the previous process died just after it. Unlike a rewrite, sweep needs no free space.
func (s *spaceMonitor) sweep(ctx context.Context) {
	m := s.manager
	if s.swept || m.found.Snapshot == nil || !m.LogOn() || m.Config().GrowthPercent == 0 {
		return
	}
	if u, ok := s.measure(ctx); !ok || !u.needsRewrite() {
		return
	}

	// After a full sync, a later snapshot may have a lower position, and trimming would delete records that it needs.
	// The save lock keeps one from being taken meanwhile. The flag makes Save wait instead of returning ErrSaving.
	s.rewriting.Store(true)
	defer s.rewriting.Store(false)
	if err := m.tryAcquire(); err != nil {
		return
	}
	defer m.release()
	s.swept = true
	superseded := m.History() != m.found.Snapshot.History
	m.withStatus(func(s *status) { superseded = superseded || s.save.Count+s.rewrite.Count > 0 })
	if superseded {
		return
	}

	// The previous process may have died between renaming the snapshot and syncing the directory. A power failure
	// could then undo the rename but not the deletions below.
	if err := m.files.fs.Sync(); err != nil {
		return
	}

	files := completeSnapshots(s.snaps)
	obsolete := max(len(files)-max(s.keep, 1), 0)
	for _, f := range files[:obsolete] {
		_ = m.files.fs.Remove(f.Name) // the next snapshot tries again
	}
	m.trimLog(m.found.Snapshot.Position)
}

// makeRoom handles a disk that has no room for more writes. Writers wait while a rewrite may help. Otherwise they are
// rejected.
func (s *spaceMonitor) makeRoom(ctx context.Context, u measurement) {
	j := s.manager.journal
	ok := true
	for ok && !u.overflowed && !j.failed() {
		b := u.budget(u.pending(), s.manager.eng.Replica())
		if b.full == nil {
			s.apply(u, b)
			return
		}

		if s.shouldRewrite(u) {
			// A soft limit of 0 makes new writers wait, so that they cannot take the room of the snapshot. The hard
			// limit stays as it is, for the writers that were already admitted.
			j.setBudget(u.flushed, budget{check: checkBytes, hard: u.limit.hard - u.flushed, full: u.limit.full})
			j.flushIf(j.hasPending, false)
			s.rewrite(ctx, u, rewriting)
		} else if waited := s.awaitReclaim(ctx, u); !waited {
			s.apply(u, b)
			return
		}
		u, ok = s.measure(ctx)
	}
}

// shouldRewrite reports whether a rewrite may help a store that has no room for writes.
func (s *spaceMonitor) shouldRewrite(u measurement) bool {
	if u.free < minFree || !s.manager.hasUnsavedRecords() {
		return false
	}

	// Replacing the log by a snapshot of the present size would make room for writes, or for more removals.
	helpsWrites := !u.full()
	helpsRemovals := u.removals() <= u.pending() && u.removals()+u.log > u.margin()/8
	logAtFault := helpsWrites || helpsRemovals

	// After a failed rewrite, the same attempt would fail again, and makeRoom would loop while writers wait.
	if logAtFault && s.last.err == nil {
		return true
	}
	return s.worthwhile(u)
}

// worthwhile reports whether enough has changed since the last rewrite to try again.
func (s *spaceMonitor) worthwhile(u measurement) bool {
	last := &s.last
	dataShrank := s.manager.eng.Memory() < last.memory-last.memory/8
	spaceFreed := last.err != nil && u.free > last.free+last.free/8+minFree
	return dataShrank || spaceFreed || time.Since(last.ended) >= last.pause
}

// awaitReclaim sleeps briefly and returns true if the disk may only seem full, because the files that the last rewrite
// replaced still occupy it. They may still be open, and some file systems free blocks late.
func (s *spaceMonitor) awaitReclaim(ctx context.Context, u measurement) bool {
	if u.limit.full != nil || s.last.err != nil || time.Since(s.last.ended) > reclaimTimeout {
		return false
	}

	// A rewrite does not change the total, so the difference may be space that has not been freed yet. Waiting helps
	// only if the disk would not be full with that space.
	missing := s.last.total - u.total()
	u.free += missing
	if missing < u.margin()/2 || u.full() {
		return false
	}

	// A soft limit of 0 without an error makes writers wait instead of failing.
	s.manager.journal.setBudget(u.flushed, budget{check: checkBytes, hard: u.limit.hard - u.flushed})
	time.Sleep(reclaimPoll)
	return ctx.Err() == nil
}

// rewrite takes a snapshot and records the result in s.last.
func (s *spaceMonitor) rewrite(ctx context.Context, u measurement, why reason) {
	began := time.Now()
	a := attempt{free: u.free, total: u.total(), memory: s.manager.eng.Memory()}

	// The space of the previous rewrite may still be missing from the total, and awaitReclaim must keep expecting it.
	if began.Sub(s.last.ended) < reclaimTimeout {
		a.total = max(a.total, s.last.total)
	}

	// The flag is set before the lock is taken, so that Save never returns ErrSaving because of this rewrite.
	s.rewriting.Store(true)
	defer s.rewriting.Store(false)
	a.err = s.manager.acquire(ctx)
	if a.err == nil {
		a.err = s.manager.saveAndRelease(ctx, why)
	}

	a.ended = time.Now()
	switch {
	case a.err == nil:
		a.pause = max(spaceInterval, 10*a.ended.Sub(began))
	case vfs.IsFull(a.err):
		a.pause = fullRetryAfter
	default:
		a.pause = retryAfter
	}
	s.last = a
}

// restartLog tries to take a snapshot from which the log can restart after it has run out of space. If that fails but
// a smaller snapshot would fit, it lets callers delete keys.
func (s *spaceMonitor) restartLog(ctx context.Context, u measurement, overflowed bool) {
	manager := s.manager

	// After an overflow, writers are waiting for a snapshot, so it is tried even if it is unlikely to fit.
	try := overflowed
	if !try && u.free >= minFree {
		try = s.last.err == nil || s.worthwhile(u)
	}
	if try {
		s.rewrite(ctx, u, repairingLog)
		if s.last.err != nil && ctx.Err() == nil {
			// This also ends an overflow, so that its writers receive the error.
			manager.failLog(s.last.err)
		}
	}

	j := manager.journal
	j.mu.Lock()
	failed := j.state == broken || j.state == repairing
	full := failed && !j.meter.overflowed && vfs.IsFull(j.err)
	if full && u.free >= minFree {
		// The error is set under j.mu. Otherwise a concurrent repair could finish first, and the error would then
		// reject writes to a working log.
		manager.eng.SetDiskError(&engine.FullError{Err: fmt.Errorf("%w: %w", engine.ErrDisk, j.err)})
	}
	j.mu.Unlock()

	if j.failed() {
		s.poll()
	}
}
