// Package clocks defines the clock by which keys and cache entries expire, and which tests can replace.
package clocks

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

// Timer is a pending call scheduled by Clock.AfterFunc.
type Timer interface {
	// Stop cancels the call. It reports false if the call has already been made.
	Stop() bool
}

// System is the Clock of the operating system.
type System struct{}

// Now calls time.Now.
func (System) Now() time.Time { return time.Now() }

// AfterFunc calls time.AfterFunc.
func (System) AfterFunc(d time.Duration, f func()) Timer { return time.AfterFunc(d, f) }

// MaxTimerDelay returns the longest time, in milliseconds, that an expiration timer may sleep before it reads the
// clock c again. For the system clock that is one second, because a longer timer could fire late: timers notice
// neither that the machine has been suspended nor that the clock has jumped forward. For other clocks, and under
// testing/synctest, there is no practical limit.
func MaxTimerDelay(c Clock) int64 {
	const maxDuration = int64(9e12) // near the largest Duration, in milliseconds
	const pollInterval = 1000
	if _, ok := c.(System); !ok || InSynctest() {
		return maxDuration
	}
	return pollInterval
}

// fakeBefore is a year before the start of the process, in Unix seconds.
var fakeBefore = time.Now().Unix() - 365*24*3600

// InSynctest reports whether the caller runs in a testing/synctest bubble. It detects that from the bubble's fake
// clock, which starts far in the past. In a bubble, timers should not wake periodically to check for clock jumps:
// there are none, and a test that sleeps for years of fake time would have to run every wakeup.
func InSynctest() bool { return IsFake(time.Now()) }

// IsFake reports whether now, a result of time.Now, was read in a testing/synctest bubble.
func IsFake(now time.Time) bool { return now.Unix() < fakeBefore }
