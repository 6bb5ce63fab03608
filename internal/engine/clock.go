package engine

import (
	"time"

	"github.com/residedb/reside/internal/base/clocks"
)

// Wall returns the wall-clock time. It is the same as the engine clock's Now, unless that clock is a WallClock,
// which keeps a separate time for TTLs.
func (e *Engine) Wall() time.Time {
	if e.wall != nil {
		return e.wall.Wall()
	}
	return e.clock.Now()
}

// WallMillis returns the time of day in Unix milliseconds.
func (e *Engine) WallMillis() int64 { return e.Wall().UnixMilli() }

// Wall returns the transaction's wall-clock time in Unix milliseconds. It equals tx.Now unless the engine's clock
// is a WallClock, which keeps a separate time for TTLs.
func (tx *Tx) Wall() int64 { return tx.Now() + tx.Skew() }

// Skew returns the number of milliseconds by which the wall-clock time is ahead of tx.Now, the time used for TTLs.
// It is 0 unless the engine's clock is a WallClock.
func (tx *Tx) Skew() int64 {
	if tx.eng.wall == nil {
		return 0
	}
	return tx.eng.WallMillis() - tx.Now()
}

// coarseNow returns the time in Unix milliseconds, usually at most coarseClockMs out of date. It is for the access
// times of eviction. It must not decide expiration, because it is arbitrarily old after the process was frozen.
//
// coarseNow caches the time, and starts a one-shot timer that clears the cache. Unlike a ticker, that costs nothing
// while the engine is idle. A clock other than the system clock is read on every call.
func (e *Engine) coarseNow() int64 {
	if ms := e.cachedNow.Load(); ms != 0 {
		return ms
	}
	now := e.Now()
	if e.systemClock && e.cachedNow.CompareAndSwap(0, now) {
		e.clock.AfterFunc(coarseClockMs*time.Millisecond, func() { e.cachedNow.Store(0) })
	}
	return now
}

// liveAt reports whether a key with the given expiration time has not expired at now. Both are in Unix milliseconds.
// If now is 0, liveAt reads the clock.
func (e *Engine) liveAt(deadline, now int64) bool {
	if now == 0 {
		return e.millis.IsFuture(deadline) || e.Now()+e.expiryOffset <= deadline
	}
	return now+e.expiryOffset <= deadline
}

// At starts a timer that calls f at the given time, in Unix milliseconds. The timer may fire earlier, so f must check
// the time.
func (e *Engine) At(at int64, f func()) clocks.Timer { return e.millis.At(at, f) }

const coarseClockMs = 100

// PauseExpiry suspends expiration and eviction until resume is called, which must happen exactly once. Meanwhile
// reads treat expired keys and fields as missing but do not delete them, and MaxMemory may be exceeded. A write still
// deletes the expired data of its key. (CLIENT PAUSE)
func (e *Engine) PauseExpiry() (resume func()) {
	e.expiryPaused.Add(1)
	e.wakeMemoryWaiters()
	return func() {
		if e.expiryPaused.Add(-1) == 0 {
			e.timer.arm(e.Now()) // keys may be overdue
		}
	}
}
