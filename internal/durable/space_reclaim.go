package durable

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// This file contains the ways in which a spaceMonitor frees disk space.

// An attempt describes a rewrite that a spaceMonitor started.
type attempt struct {
	free, total, memory int64 // in bytes, before the rewrite
	err                 error
	ended               time.Time
	pause               time.Duration // until another attempt is worthwhile under the same conditions
}

// sweep deletes the files that the last snapshot replaced, if space is short. They remain if the previous process died
// just after that snapshot. sweep must be called before the store is used.
func (s *spaceMonitor) sweep(ctx context.Context) {
	m := s.manager
	if m.found.Snapshot == nil || !m.LogOn() || m.Config().GrowthPercent == 0 {
		return
	}
	if u, ok := s.measure(ctx); !ok || !u.needsRewrite() || m.files.fs.Sync() != nil {
		return
	}
	files := completeSnapshots(s.snaps)
	for _, f := range files[:max(len(files)-max(s.Snapshots, 1), 0)] {
		_ = m.files.fs.Remove(f.Name) // the next snapshot tries again
	}
	_ = m.journal.withLog(func(log persist.Log) error { return log.Trim(m.found.Snapshot.Position) })
}

// makeRoom handles a disk that has no room for more writes. Writers wait while a rewrite may help. Otherwise they are
// rejected.
func (s *spaceMonitor) makeRoom(ctx context.Context, u measurement) {
	j := s.manager.journal
	ok := true
	for ok && !u.overflowed && !j.failed() {
		b := u.budget(u.pending(), s.manager.eng.Replica())
		switch {
		case b.full != nil && s.shouldRewrite(u):
			j.setBudget(u.flushed, budget{check: checkBytes, hard: u.limit.hard - u.flushed, full: u.limit.full})
			j.flushIf(j.hasPending, false)
			s.rewrite(ctx, u, rewriting)
		case b.full == nil || !s.awaitReclaim(ctx, u):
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
	logAtFault := !u.full() || u.removals() <= u.pending() && u.removals()+u.log > u.margin()/8
	return logAtFault && s.last.err == nil || s.worthwhile(u)
}

// worthwhile reports whether enough has changed since the last rewrite to try again.
func (s *spaceMonitor) worthwhile(u measurement) bool {
	last := &s.last
	return s.manager.eng.Memory() < last.memory-last.memory/8 ||
		last.err != nil && u.free > last.free+last.free/8+minFree ||
		time.Since(last.ended) >= last.pause
}

// awaitReclaim sleeps briefly and returns true if the disk may only seem full, because the files that the last rewrite
// replaced still occupy it. They may be open or wait for the archive, and some file systems free blocks late.
func (s *spaceMonitor) awaitReclaim(ctx context.Context, u measurement) bool {
	missing := s.last.total - u.total()
	u.free += missing
	if u.limit.full != nil || s.last.err != nil || time.Since(s.last.ended) > reclaimTimeout || missing < u.margin()/2 || u.full() {
		return false
	}
	s.manager.journal.setBudget(u.flushed, budget{check: checkBytes, hard: u.limit.hard - u.flushed})
	time.Sleep(reclaimPoll)
	return ctx.Err() == nil
}

// rewrite takes a snapshot and records the result in s.last.
func (s *spaceMonitor) rewrite(ctx context.Context, u measurement, why reason) {
	began := time.Now()
	a := attempt{free: u.free, total: u.total(), memory: s.manager.eng.Memory()}
	if began.Sub(s.last.ended) < reclaimTimeout {
		a.total = max(a.total, s.last.total)
	}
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
	m := s.manager
	if overflowed && s.Archive {
		m.eng.Log().Emit("archive", slog.LevelError, "disk is full: archived log will have a gap, take a new backup")
	}
	if overflowed || u.free >= minFree && (s.last.err == nil || s.worthwhile(u)) {
		s.rewrite(ctx, u, repairingLog)
		if s.last.err != nil && ctx.Err() == nil {
			m.failLog(s.last.err)
		}
	}
	j := m.journal
	j.mu.Lock()
	full := (j.state == broken || j.state == repairing) && !j.meter.overflowed && vfs.IsFull(j.err)
	if full && u.free >= minFree { // under j.mu, so that a repair clears the error afterwards
		m.eng.SetDiskError(&engine.FullError{Err: fmt.Errorf("%w: %w", engine.ErrDisk, j.err)})
	}
	j.mu.Unlock()
	if j.failed() {
		s.poll()
	}
}
