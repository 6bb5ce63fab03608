package clocks

import "time"

// Millis reads a Clock in Unix milliseconds. For the system clock, it makes no interface call.
type Millis struct {
	system   bool // the clock is System
	realTime bool // likewise, and NewMillis was not called in a testing/synctest bubble
	clock    Clock
	maxDelay int64 // see MaxTimerDelay
}

// NewMillis returns a Millis that reads c.
func NewMillis(c Clock) Millis {
	_, system := c.(System)
	return Millis{system: system, realTime: system && !InSynctest(), clock: c, maxDelay: MaxTimerDelay(c)}
}

// Clock returns the clock that m reads.
func (m *Millis) Clock() Clock { return m.clock }

// Now returns the current time.
func (m *Millis) Now() int64 {
	if m.system {
		return time.Now().UnixMilli()
	}
	return m.clock.Now().UnixMilli()
}

// IsRealTime reports whether m reads the system clock, and was created outside a testing/synctest bubble.
func (m *Millis) IsRealTime() bool { return m.realTime }

// NowFast is like Now, but takes half as long if IsRealTime reports true. It then may ignore the fake time of a
// testing/synctest bubble.
func (m *Millis) NowFast() int64 {
	if m.realTime {
		return systemMillis()
	}
	return m.Now()
}

// Reached reports whether the clock has reached the given time.
func (m *Millis) Reached(at int64) bool { return !m.IsFuture(at) && at <= m.Now() }

// IsFuture is the fast path for comparing a time with the clock. If it reports false, the caller must use Now.
//
// It reads the time of day, because no cheaper source is right after every kind of pause: timers run late, and the
// monotonic clock and the processor's counter may stop while the machine is suspended.
func (m *Millis) IsFuture(at int64) bool { return m.realTime && systemMillis() < at }

// At starts a timer that calls f at the given time. The timer may fire earlier (see [MaxTimerDelay]), so f must check
// the time.
func (m *Millis) At(at int64, f func()) Timer {
	const year = 365 * 24 * 3600 * 1000
	return m.clock.AfterFunc(time.Duration(min(at-m.Now(), m.maxDelay, year))*time.Millisecond, f)
}
