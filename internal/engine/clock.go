package engine

import "time"

// Clock provides the current time and timers. Tests can supply their own.
type Clock interface {
	Now() time.Time
	// AfterFunc calls f in its own goroutine after d has elapsed.
	AfterFunc(d time.Duration, f func()) Timer
}

// WallClock is a Clock with a separate time of day. TTLs elapse according to Now. Wall is used for absolute times
// in commands and replies, stream entry IDs, and key access times.
type WallClock interface {
	Clock
	Wall() time.Time
}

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

// Timer is a pending call scheduled by Clock.AfterFunc.
type Timer interface {
	// Stop cancels the call. It reports false if the call has already been made.
	Stop() bool
}

// SystemClock is the Clock of the operating system.
type SystemClock struct{}

// Now calls time.Now.
func (SystemClock) Now() time.Time { return time.Now() }

// AfterFunc calls time.AfterFunc.
func (SystemClock) AfterFunc(d time.Duration, f func()) Timer { return time.AfterFunc(d, f) }

// maxTimerDelay returns the longest time, in milliseconds, that an expiration timer may sleep before it reads the
// clock c again. For the system clock that is one second, because a longer timer could fire late: timers notice
// neither that the machine has been suspended nor that the clock has jumped forward. For other clocks, and under
// testing/synctest, there is no practical limit.
func maxTimerDelay(c Clock) int64 {
	const maxDuration = int64(9e12) // near the largest Duration, in milliseconds
	const pollInterval = 1000
	if _, ok := c.(SystemClock); !ok || InSynctest() {
		return maxDuration
	}
	return pollInterval
}

var startTime = time.Now()

// InSynctest reports whether the caller runs in a testing/synctest bubble. It detects that from the bubble's fake
// clock, which starts far in the past. In a bubble, timers should not wake periodically to check for clock jumps:
// there are none, and a test that sleeps for years of fake time would have to run every wakeup.
func InSynctest() bool { return time.Now().Round(0).Before(startTime.Round(0).AddDate(-1, 0, 0)) }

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

// Reached reports whether the engine's clock has reached the given time, in Unix milliseconds.
func (e *Engine) Reached(at int64) bool { return !e.isFuture(at) && at <= e.Now() }

// isFuture is the fast path for comparing a time, in Unix milliseconds, with the engine's clock. If it reports false,
// the caller must use Now.
//
// It reads the time of day, because no cheaper source is right after every kind of pause: timers run late, and the
// monotonic clock and the processor's counter may stop while the machine is suspended.
func (e *Engine) isFuture(at int64) bool { return e.realTime && systemMillis() < at }

// liveAt reports whether a key with the given expiration time has not expired at now. Both are in Unix milliseconds.
// If now is 0, liveAt reads the clock.
func (e *Engine) liveAt(deadline, now int64) bool {
	if now == 0 {
		return e.isFuture(deadline) || e.Now()+e.expiryOffset <= deadline
	}
	return now+e.expiryOffset <= deadline
}

// At starts a timer that calls f at the given time, in Unix milliseconds. The timer may fire earlier (see
// maxTimerDelay), so f must check the time.
func (e *Engine) At(at int64, f func()) Timer {
	const year = 365 * 24 * 3600 * 1000
	return e.clock.AfterFunc(time.Duration(min(at-e.Now(), e.timer.maxDelay, year))*time.Millisecond, f)
}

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
