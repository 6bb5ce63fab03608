package standin

import (
	"sync"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// A clock tracks three separate times: the TTL clock, which is frozen by default; the wall clock, which a test may
// set; and the system clock, which times out blocked clients.
type clock struct {
	mu      sync.Mutex
	now     time.Time // the TTL clock
	fixed   time.Time // the wall clock; zero means the system time
	follows bool      // now advances with the wall clock
	seen    time.Time // the wall time at which now was last updated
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
		return engine.SystemClock{}.Now()
	}
	return c.fixed
}

// catchUp advances the clock that governs TTLs by the wall-clock time elapsed since the last call. It does nothing
// unless c.follows is set, and never moves the clock backward.
func (c *clock) catchUp() {
	if c.follows {
		wall := c.wall()
		c.now, c.seen = c.now.Add(max(wall.Sub(c.seen), 0)), wall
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
}

// AfterFunc returns a timer that never fires. A Backend deletes expired keys synchronously and has no background
// work.
func (*clock) AfterFunc(time.Duration, func()) engine.Timer { return never{} }

// AfterWait calls f after d on the system clock. It implements the timeouts of blocked clients.
func (*clock) AfterWait(d time.Duration, f func()) engine.Timer {
	return engine.SystemClock{}.AfterFunc(d, f)
}

type never struct{}

func (never) Stop() bool { return true }
