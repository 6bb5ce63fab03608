package engine

import "time"

// Clock tells the time and calls back later. A test gives its own.
type Clock interface {
	Now() time.Time
	// AfterFunc calls f in a goroutine of its own once d has passed.
	AfterFunc(d time.Duration, f func()) Timer
}

// WallClock is a Clock by whose Now times to live run out, while the time of day is another: that which
// commands name and are told, and by which entries of streams and uses of keys are dated.
type WallClock interface {
	Clock
	Wall() time.Time
}

// Wall is the time of day.
func (e *Engine) Wall() time.Time {
	if e.wall != nil {
		return e.wall.Wall()
	}
	return e.clock.Now()
}

// WallMillis is Wall in unix milliseconds.
func (e *Engine) WallMillis() int64 { return e.Wall().UnixMilli() }

// Wall is the time of day in unix milliseconds: Now, but for a WallClock.
func (tx *Tx) Wall() int64 { return tx.Now() + tx.Skew() }

// Skew is how many milliseconds the time of day is ahead of Now.
func (tx *Tx) Skew() int64 {
	if tx.eng.wall == nil {
		return 0
	}
	return tx.eng.WallMillis() - tx.Now()
}

// Timer is a pending call of a Clock.
type Timer interface {
	// Stop cancels the call; it reports false if it was made already.
	Stop() bool
}

// SystemClock is the time of the operating system.
type SystemClock struct{}

// Now is time.Now.
func (SystemClock) Now() time.Time { return time.Now() }

// AfterFunc is time.AfterFunc.
func (SystemClock) AfterFunc(d time.Duration, f func()) Timer { return time.AfterFunc(d, f) }

// maxTimerDelay is how many milliseconds the timer waits before it looks at the clock again. A
// timer counts the time that passes while the machine is awake, but a deadline is a time of
// day, and the system's clock may be set on meanwhile.
func maxTimerDelay(c Clock) int64 {
	const hold, look = int64(9e12), 1000 // a Duration can hold the first, in milliseconds
	if _, ok := c.(SystemClock); !ok || InSynctest() {
		return hold
	}
	return look
}

var startTime = time.Now()

// InSynctest reports whether time is that of a bubble of testing/synctest, which begins long ago.
// Nobody sets it, and a test may sleep for years.
func InSynctest() bool { return time.Now().Round(0).Before(startTime.Round(0).AddDate(-1, 0, 0)) }

// coarseNow is the time in unix milliseconds as it was at most a moment ago, for who reads so often
// that the clock would take most of his time. A timer makes it old, so nothing runs in an engine
// that rests. Another clock than the system's is asked each time.
func (e *Engine) coarseNow() int64 {
	if ms := e.cachedNow.Load(); ms != 0 {
		return ms
	}
	now := e.Now()
	if _, is := e.clock.(SystemClock); is && e.cachedNow.CompareAndSwap(0, now) {
		e.clock.AfterFunc(coarseClockMs*time.Millisecond, func() { e.cachedNow.Store(0) })
	}
	return now
}

// Reached reports whether a time in unix milliseconds has come. One that is far ahead costs no look at the clock.
func (e *Engine) Reached(at int64) bool { return at < e.coarseNow()+distantMs && at <= e.Now() }

// At calls f when a time in unix milliseconds has come, or before: see maxTimerDelay.
func (e *Engine) At(at int64, f func()) Timer {
	const year = 365 * 24 * 3600 * 1000
	return e.clock.AfterFunc(time.Duration(min(at-e.Now(), e.timer.maxDelay, year))*time.Millisecond, f)
}

const (
	coarseClockMs = 100
	// distantMs is how far ahead a deadline is that nobody has to look at the clock for: a timer that comes
	// so late was stopped with all of the process.
	distantMs = 10_000
)

// PauseExpiry makes time and want of room delete no more keys until thaw is called, once: what has
// expired is only hidden, and MaxMemory may be exceeded. Whoever writes deletes what stands in
// his way. Fields of hashes that have expired go when somebody looks for one. (CLIENT PAUSE)
func (e *Engine) PauseExpiry() (thaw func()) {
	e.expiryPaused.Add(1)
	return func() {
		if e.expiryPaused.Add(-1) == 0 {
			e.timer.arm(e.Now()) // keys may be overdue
		}
	}
}
