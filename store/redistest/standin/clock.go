package standin

import (
	"sync"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// clock keeps three times apart: that of times to live, which stands still; the time of day, which a
// test may set; and the system's, by which clients wait.
type clock struct {
	mu      sync.Mutex
	now     time.Time // of times to live
	fixed   time.Time // the time of day, zero for the system's
	follows bool      // now goes on with the time of day
	seen    time.Time // the time of day up to which it has
}

// Now is the time by which times to live run out.
func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.catchUp()
	return c.now
}

// Wall is the time of day.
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

// catchUp follows the time of day, but never back.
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

// AfterFunc never calls: there is no background work, as a Backend deletes what is due itself.
func (*clock) AfterFunc(time.Duration, func()) engine.Timer { return never{} }

// AfterWait ends a client's wait.
func (*clock) AfterWait(d time.Duration, f func()) engine.Timer {
	return engine.SystemClock{}.AfterFunc(d, f)
}

type never struct{}

func (never) Stop() bool { return true }
