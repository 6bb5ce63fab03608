package cache

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
)

// A watchdog abandons the calls that exceed Options.LoadTimeout or outlive their cache. All calls have the same
// timeout, so one timer serves them all. It does not refer to the cache.
type watchdog struct {
	timeout time.Duration

	mu          sync.Mutex
	first, last *call       // the running calls, oldest first
	timer       *time.Timer // nil unless it is pending
	orphans     int         // the running calls that all callers have left at some time
	closed      error       // the result of all calls once the cache is closed
}

// A watch is the part of a call that the lock of the watchdog guards.
type watch struct {
	running    bool
	orphan     bool
	prev, next *call
	ownTimer   *time.Timer // only in a testing/synctest bubble, whose timers do not fire outside it
}

// start watches l, which begins at the given time by the system clock.
func (w *watchdog) start(l *call, now time.Time) {
	l.deadline = now.Add(w.timeout)
	w.mu.Lock()
	defer w.mu.Unlock()
	l.watch.running = true
	l.watch.prev = w.last
	if w.last == nil {
		w.first = l
	} else {
		w.last.watch.next = l
	}
	w.last = l

	switch {
	case w.closed != nil:
		w.abandon(l, w.closed)
	case clocks.IsFake(now):
		l.watch.ownTimer = time.AfterFunc(w.timeout, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.timeOut(l)
		})
	case w.timer == nil:
		w.timer = time.AfterFunc(w.timeout, w.check)
	}
}

// stop ends l with the loader's error. It reports false if l has been abandoned.
func (w *watchdog) stop(l *call, err error) bool {
	w.mu.Lock()
	running := w.unlink(l)
	w.mu.Unlock()
	if running {
		l.err = err
		close(l.ended)
	}
	return running
}

// maxOrphans limits the calls that run on without a caller. Otherwise a source that hangs would get another one for each
// missing key, however few callers there are.
const maxOrphans = 1024

var errOrphan = fmt.Errorf("reside: cache load canceled, because too many loads have no caller: %w", context.Canceled)

// keepOrphan lets l run on after its last caller has left, or else abandons it and reports false.
func (w *watchdog) keepOrphan(l *call) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !l.watch.running || l.watch.orphan {
		return true
	}
	if w.orphans < maxOrphans {
		l.watch.orphan = true
		w.orphans++
		return true
	}
	if !l.waiters.CompareAndSwap(0, canceled) { // another caller has joined
		return true
	}
	w.abandon(l, errOrphan)
	return false
}

// check abandons the overdue calls, and starts the timer for the oldest of the others.
func (w *watchdog) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = nil
	var next *call
	for l := w.first; l != nil; l = next {
		next = l.watch.next
		if l.watch.ownTimer != nil {
			continue
		}
		if left := time.Until(l.deadline); left > 0 {
			w.timer = time.AfterFunc(left, w.check)
			return
		}
		w.timeOut(l)
	}
}

// close abandons all present and future calls with err.
func (w *watchdog) close(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = err

	// The timer and the channel of a call in a testing/synctest bubble cannot be used from outside. That call runs on.
	var next *call
	for l := w.first; l != nil; l = next {
		next = l.watch.next
		if l.watch.ownTimer == nil || clocks.InSynctest() {
			w.abandon(l, err)
		}
	}
	if w.timer != nil {
		w.timer.Stop()
	}
}

// timeOut abandons l because of its deadline, unless it has ended. The caller must hold w.mu.
func (w *watchdog) timeOut(l *call) {
	if l.watch.running {
		l.timedOut = true
		w.abandon(l, fmt.Errorf("reside: cache loader did not return within %v: %w", w.timeout, context.DeadlineExceeded))
	}
}

// abandon ends the running call l with err. The caller must hold w.mu.
func (w *watchdog) abandon(l *call, err error) {
	w.unlink(l)
	l.err = err
	close(l.ended)
}

// unlink removes l from the list, and reports whether it was running. The caller must hold w.mu.
func (w *watchdog) unlink(l *call) bool {
	old := l.watch
	if !old.running {
		return false
	}
	l.watch = watch{}
	if old.orphan {
		w.orphans--
	}
	if old.prev == nil {
		w.first = old.next
	} else {
		old.prev.watch.next = old.next
	}
	if old.next == nil {
		w.last = old.prev
	} else {
		old.next.watch.prev = old.prev
	}
	if old.ownTimer != nil {
		old.ownTimer.Stop()
	}
	return true
}
