package standin

import (
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
)

// A clock tracks three separate times: the TTL clock, which is frozen by default; the wall clock, which a test may
// set; and the system clock, which times out blocked clients.
type clock struct {
	mu      sync.Mutex
	now     time.Time // the TTL clock
	fixed   time.Time // the wall clock; zero means the system time
	follows bool      // now advances with the wall clock
	seen    time.Time // the wall time at which now was last updated
	timers  []*timer  // the pending timers of the TTL clock
}

// Now returns the time that determines when keys expire.
func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.catchUp()
	return c.now
}

// Wall returns the wall-clock time: the time given to SetTime, or else the system time.
func (c *clock) Wall() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.wall()
}

func (c *clock) wall() time.Time {
	if c.fixed.IsZero() {
		return clocks.System{}.Now()
	}
	return c.fixed
}

// catchUp advances the clock that governs TTLs by the wall-clock time elapsed since the last call. It does nothing
// unless c.follows is set, and never moves the clock backward.
func (c *clock) catchUp() {
	if c.follows {
		wall := c.wall()
		c.now = c.now.Add(max(wall.Sub(c.seen), 0))
		c.seen = wall
	}
}

func (c *clock) following() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.follows
}

func (c *clock) change(f func(*clock)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c)
	c.catchUp()
	for _, t := range c.timers {
		t.schedule()
	}
}

// AfterFunc calls f after d on the TTL clock, but only while that clock advances in real time. A Backend deletes the
// expired keys itself when a test moves the clock.
func (c *clock) AfterFunc(d time.Duration, f func()) clocks.Timer {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.catchUp()
	t := &timer{clock: c, at: c.now.Add(d), call: f}
	c.timers = append(c.timers, t)
	t.schedule()
	return t
}

// AfterWait calls f after d on the system clock. It implements the timeouts of blocked clients.
func (*clock) AfterWait(d time.Duration, f func()) clocks.Timer {
	return clocks.System{}.AfterFunc(d, f)
}

// A timer is a call that is scheduled on the TTL clock.
type timer struct {
	clock  *clock
	at     time.Time
	call   func()
	system clocks.Timer // nil unless the TTL clock advances in real time
}

// schedule starts, restarts or stops the system timer to match the clock. The caller must hold t.clock.mu.
func (t *timer) schedule() {
	t.stopSystem()
	if c := t.clock; c.follows && c.fixed.IsZero() {
		t.system = clocks.System{}.AfterFunc(t.at.Sub(c.now), func() {
			if t.Stop() {
				t.call()
			}
		})
	}
}

func (t *timer) stopSystem() {
	if t.system != nil {
		t.system.Stop()
		t.system = nil
	}
}

// Stop cancels the timer. It returns false if the timer has already fired or been stopped.
func (t *timer) Stop() bool {
	c := t.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.timers, t)
	if i < 0 {
		return false
	}
	c.timers = slices.Delete(c.timers, i, i+1)
	t.stopSystem()
	return true
}
