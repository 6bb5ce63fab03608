package redistest

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
)

// A Clock is a controllable time source for a store. It governs key and field expiration, the timeouts of blocking
// commands, CLIENT PAUSE, idle times and TIME. A fake's default clock follows the system clock, and a test can also
// advance it:
//
//	client.Set(ctx, "session", "x", time.Minute)
//	fake.Clock().Advance(time.Minute) // the key has expired
//
// In a fake, keys and fields expire exactly at their expiration time. Redis keeps them until the end of that
// millisecond, which clients cannot rely on.
//
// A clock from NewClock is frozen: it changes only when the test moves it, so times are the same in every run.
//
//	clock := redistest.NewClock(time.Time{})
//	fake := redistest.New(t, redistest.Options{Store: store.Options{Clock: clock}})
//
// A frozen clock does not block clients forever. A blocking command, CLIENT PAUSE or Fault delay also ends once the
// clock has not been moved for that duration in real time, and for at least one second. A worker that polls for
// jobs every second therefore keeps running and can exit with the test. The clock itself does not change.
//
// Connection timeouts always use the system clock: the deadlines that clients set, the server's idle timeout, and
// the time limit for unread replies. Several fakes may share one Clock.
type Clock struct {
	moving sync.Mutex // serializes Advance and Set
	runs   bool

	mu     sync.Mutex
	now    time.Time     // the current time, if the clock is frozen
	offset time.Duration // offset from the system clock, if the clock runs
	latest int64         // the latest reading of the system clock in Unix milliseconds, if the clock runs
	timers []*timer      // sorted by due time
	fakes  []*Server
}

// A timer is a function call scheduled on a Clock.
type timer struct {
	clock   *Clock
	at      time.Time
	call    func()
	maxWait time.Duration // real time after which it fires on a frozen clock; 0 means never
	system  *time.Timer   // fires the timer if the clock is not moved; may be nil
}

// NewClock returns a clock frozen at start. If start is zero, it uses 2000-01-01 UTC, the time at which
// testing/synctest bubbles begin.
func NewClock(start time.Time) *Clock {
	if start.IsZero() {
		start = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	return &Clock{now: start}
}

// fork returns an independent clock with the same time and no timers.
//
// The system clock of a testing/synctest bubble is decades behind the real one. If c has run outside the caller's
// bubble and was never moved, the new clock follows the bubble's, so that it agrees with time.Now in the code under
// test. It is then the given number of milliseconds behind c, as of the last time that c was read.
func (c *Clock) fork() (f *Clock, behind int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.runs && clocks.InSynctest() {
		behind = max(c.latest-time.Now().UnixMilli(), 0)
	}
	if c.offset != 0 {
		return &Clock{runs: c.runs, now: c.now, offset: c.offset + time.Duration(behind)*time.Millisecond}, 0
	}
	return &Clock{runs: c.runs, now: c.now}, behind
}

// Now returns the clock's current time.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.time()
}

// time returns the clock's current time. The caller must hold c.mu.
func (c *Clock) time() time.Time {
	if c.runs {
		now := time.Now()
		c.latest = max(c.latest, now.UnixMilli())
		return now.Add(c.offset)
	}
	return c.now
}

// AfterFunc schedules f to be called after d has elapsed on the clock. On a frozen clock, f is called by Advance or
// Set.
func (c *Clock) AfterFunc(d time.Duration, f func()) store.Timer { return c.add(d, 0, f) }

// AfterWait schedules f to be called after d has elapsed on the clock, and is used for the timeouts of blocked
// clients. So that a frozen clock cannot block a client forever, f is also called once the clock has stood still
// for max(d, 1s) of real time.
func (c *Clock) AfterWait(d time.Duration, f func()) store.Timer {
	return c.add(d, max(d, time.Second), f)
}

// add schedules f to be called after d on the clock. If maxWait is positive, f is also called once a frozen clock
// has not been moved for that much real time.
func (c *Clock) add(d, maxWait time.Duration, f func()) *timer {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &timer{clock: c, at: c.time().Add(max(d, 0)), call: f, maxWait: maxWait}
	if c.runs || maxWait > 0 {
		t.system = time.AfterFunc(t.realDelay(), t.fire)
	}
	// Insert after timers with the same due time, so that they fire in creation order.
	i, _ := slices.BinarySearchFunc(c.timers, t, func(x, t *timer) int { return cmp.Or(x.at.Compare(t.at), -1) })
	c.timers = slices.Insert(c.timers, i, t)
	return t
}

// realDelay returns the real time after which t fires if the clock is not moved. The caller must hold t.clock.mu.
func (t *timer) realDelay() time.Duration {
	if t.clock.runs {
		return t.at.Sub(t.clock.time())
	}
	return t.maxWait
}

// fire calls the timer's function when its real-time timer expires, unless t was stopped or has already fired.
func (t *timer) fire() {
	if t.Stop() {
		t.call()
	}
}

// Stop cancels the timer. It returns false if the timer has already fired or been stopped.
func (t *timer) Stop() bool {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	i := slices.Index(t.clock.timers, t)
	if i < 0 {
		return false
	}
	t.clock.removeTimer(i)
	return true
}

// removeTimer removes and returns the timer at index i, and stops its real-time timer. The caller must hold c.mu.
func (c *Clock) removeTimer(i int) *timer {
	t := c.timers[i]
	c.timers = slices.Delete(c.timers, i, i+1)
	if t.system != nil {
		t.system.Stop()
	}
	return t
}

// Advance moves the clock forward by d. Timers that become due fire in order, each with the clock set to its due
// time. When Advance returns, expired keys have been deleted, and blocked clients whose timeout has passed have
// been woken, although their replies may still be in transit. Advance must not be called inside a transaction.
func (c *Clock) Advance(d time.Duration) {
	c.moving.Lock()
	defer c.moving.Unlock()
	c.moveTo(c.Now().Add(d))
}

// Set moves the clock to t, as Advance does. If t is in the past, no timer fires, and pending timers keep their due
// times.
func (c *Clock) Set(t time.Time) {
	c.moving.Lock()
	defer c.moving.Unlock()
	c.moveTo(t)
}

func (c *Clock) moveTo(end time.Time) {
	for t := c.next(end); t != nil; t = c.next(end) {
		t.call()
	}
	for _, s := range c.setAndReschedule(end) {
		bridge.Engine(s.store).ExpireDue()
	}
}

// next removes and returns the first timer due at or before end, and advances the clock to its due time. It returns
// nil if no timer is due.
func (c *Clock) next(end time.Time) *timer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.timers) == 0 || c.timers[0].at.After(end) {
		return nil
	}
	t := c.removeTimer(0)
	if t.at.After(c.time()) { // never move the clock backward
		c.set(t.at)
	}
	return t
}

// set sets the clock's time. The caller must hold c.mu.
func (c *Clock) set(now time.Time) {
	c.now = now
	c.offset = time.Until(now)
}

// setAndReschedule sets the clock to now and restarts the real-time timers. It returns the fakes that use the
// clock, so that the caller can delete their expired keys without waiting for background expiry.
func (c *Clock) setAndReschedule(now time.Time) []*Server {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.set(now)
	for _, t := range c.timers {
		if t.system != nil {
			t.system.Reset(t.realDelay())
		}
	}
	return slices.Clone(c.fakes)
}

// register adds s to the fakes whose expired keys are deleted when the clock is moved.
func (c *Clock) register(s *Server) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fakes = append(c.fakes, s)
}

func (c *Clock) unregister(s *Server) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fakes = slices.DeleteFunc(c.fakes, func(x *Server) bool { return x == s })
}
