package durable

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
)

// Timing of a spaceMonitor.
const (
	spaceInterval  = time.Second      // between checks while the store is written or the disk is full
	reclaimTimeout = 10 * time.Second // see awaitReclaim
	reclaimPoll    = 10 * time.Millisecond
	fullRetryAfter = time.Minute // after a snapshot that did not fit, if little has changed
)

// A spaceMonitor keeps a store's files within their volume. Each check measures the disk, rewrites the log if
// necessary, and gives the journal a new budget. Checks run on request, one at a time.
type spaceMonitor struct {
	manager *Manager
	snaps   *snapdir.Directory
	keep    int // see Options.KeepSnapshots
	health  health
	turn    chan struct{} // full while a writer waits for a check; see journal.awaitBudget

	checked   atomic.Int64 // time of the last check, in Unix ms
	polling   atomic.Bool  // a timer will request a check
	rewriting atomic.Bool  // a check holds the save lock, or waits for it

	mu      sync.Mutex
	running bool          // a goroutine serves requests
	next    chan struct{} // closed after the next check; nil if none is requested
	saving  chan struct{} // closed when the latest snapshot has ended

	// Only checks use these fields, and Open before the first check.
	snapshotSize int64
	sizedAfter   chan struct{} // the value of saving for which snapshotSize is valid
	last         attempt
	swept        bool // sweep has nothing more to delete
}

func newSpaceMonitor(m *Manager, snaps *snapdir.Directory, keep int) *spaceMonitor {
	s := &spaceMonitor{manager: m, snaps: snaps, keep: keep, saving: make(chan struct{}), turn: make(chan struct{}, 1)}
	s.health = health{log: m.eng.Log(), failed: "disk is full", recovered: "disk has room again"}

	// No snapshot is in progress, so the first measurement must not wait.
	close(s.saving)
	return s
}

// request schedules a check, and returns a channel that is closed when it is done. It does nothing if s is nil.
func (s *spaceMonitor) request() <-chan struct{} {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	// A check in progress may have measured the disk before the caller's change, so the caller gets the next one.
	if s.next == nil {
		s.next = make(chan struct{})
	}
	if !s.running {
		s.running = s.manager.background(s.serve)
	}
	return s.next
}

// await requests a check and waits for it.
func (s *spaceMonitor) await(ctx context.Context) error {
	select {
	case <-s.request():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-s.manager.ctx.Done():
		// No check runs after Close, so the requested channel may never be closed.
		return engine.ErrClosed
	}
}

// onFlush requests a check if one is due. It does nothing if s is nil.
func (s *spaceMonitor) onFlush() {
	if s == nil {
		return
	}
	if m := s.manager.journal.readMeter(); m.recorded >= m.limit.check {
		s.request()
		return
	}
	if due := elapsed(&s.checked, s.manager.eng.Now(), spaceInterval); due {
		s.request()
	}
}

// elapsed reports whether now is at least d away from *last, and if so stores it there. Times are in Unix ms.
func elapsed(last *atomic.Int64, now int64, d time.Duration) bool {
	was := last.Load()

	// The absolute value keeps the checks running after the clock was set back.
	if milliseconds(now-was).Abs() < d {
		return false
	}
	return last.CompareAndSwap(was, now)
}

// onSave is called when a snapshot begins, and end when it has ended. s may be nil.
func (s *spaceMonitor) onSave() (end func()) {
	if s == nil {
		return func() {}
	}
	saving := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saving = saving
	return func() {
		close(saving)
		s.request()
	}
}

// serve runs checks until none is requested.
func (s *spaceMonitor) serve(ctx context.Context) {
	for ctx.Err() == nil {
		// running is cleared under the same lock as next is read. Otherwise a request could rely on a goroutine that
		// is about to return.
		s.mu.Lock()
		done := s.next
		s.next = nil
		s.running = done != nil
		s.mu.Unlock()
		if done == nil {
			return
		}

		release := sync.OnceFunc(func() { close(done) })
		err := s.manager.eng.Contain("persistence", func() error {
			s.check(ctx, release)
			return nil
		})

		// After a panic there may be no new budget. The log fails before the writers are released, so that they get an
		// error instead of requesting checks forever.
		if err != nil {
			s.manager.failLog(err)
		}
		release()
	}
}

// A measurement is the state of the disk and of the journal at one time.
type measurement struct {
	diskUsage
	meter
}

func (u measurement) pending() int64 { return u.recorded - u.flushed }

// measure returns the current state. It waits for a snapshot in progress, which occupies the reserve. ok is false if
// the free space is unknown or ctx is done.
func (s *spaceMonitor) measure(ctx context.Context) (usage measurement, ok bool) {
	latest := func() chan struct{} {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.saving
	}

	for {
		saving := latest()
		if err := waitClosed(ctx, saving); err != nil {
			return usage, false
		}

		// The meter is read before the free space, so that a concurrent flush counts twice instead of not at all.
		usage.meter = s.manager.journal.readMeter()
		if usage.free, ok = vfs.Free(s.manager.files.fs); !ok {
			return usage, false
		}

		if s.sizedAfter != saving {
			if files := completeSnapshots(s.snaps); len(files) > 0 {
				s.snapshotSize = files[len(files)-1].Size
			}
			s.sizedAfter = saving
		}
		usage.snapshot = s.snapshotSize
		usage.log = s.manager.logSize()

		// If a snapshot began meanwhile, the numbers may mix the old files with the new ones.
		if latest() != saving {
			continue
		}

		// Files that only the backup needs must neither cause a rewrite nor make writers wait.
		isShort := usage.needsRewrite() || usage.full() || usage.writes() <= usage.pending()
		if backup := s.manager.backup; isShort && backup != nil && backup.releaseFiles() {
			continue
		}
		return usage, true
	}
}

// completeSnapshots returns the complete snapshots in dir, oldest first.
func completeSnapshots(dir *snapdir.Directory) []snapdir.File {
	files, _ := dir.List() // the next snapshot reports the error
	return slices.DeleteFunc(files, func(f snapdir.File) bool { return f.Unfinished })
}

// check makes room if necessary and updates the journal's budget. It calls release early if writers can continue during
// a rewrite.
func (s *spaceMonitor) check(ctx context.Context, release func()) {
	j := s.manager.journal
	s.sweep(ctx)
	usage, ok := s.measure(ctx)

	// A log that has run out of space is restarted first. That changes the files, so the budget needs a new
	// measurement.
	overflowed := j.suspendIfOverflowed()
	failedFull := !overflowed && ok && vfs.IsFull(j.failure())
	if overflowed || failedFull {
		s.restartLog(ctx, usage, overflowed)
		usage, ok = s.measure(ctx)
	}

	switch {
	case ctx.Err() != nil:
	case !ok || !s.manager.LogOn() || s.manager.Config().GrowthPercent == 0:
		s.apply(usage, unlimited)
	case j.failed():
		// Writes are rejected anyway, and the snapshot that repairs the log requests another check.
	case !usage.full() && usage.writes() > usage.pending():
		s.apply(usage, usage.budget(usage.pending(), s.manager.eng.Replica()))
		if usage.needsRewrite() && (s.last.err == nil || s.worthwhile(usage)) {
			// The new budget is in place, so the writers need not wait for the rewrite. If they were released before
			// apply, they would find the old budget exhausted and wait again.
			release()
			s.rewrite(ctx, usage, rewriting)
		}
	default:
		s.makeRoom(ctx, usage)
	}
}

// apply gives the journal the budget b.
func (s *spaceMonitor) apply(u measurement, b budget) {
	s.manager.journal.setBudget(u.flushed, b)
	s.health.record(b.full)
	if b.full != nil {
		s.poll()
	}
}

// poll schedules a check, so that the store notices free space without a write.
func (s *spaceMonitor) poll() {
	if already := s.polling.Swap(true); !already {
		s.manager.later(spaceInterval, func(context.Context) {
			// The flag is cleared first, because the requested check may have to schedule the next poll.
			s.polling.Store(false)
			s.request()
		})
	}
}
