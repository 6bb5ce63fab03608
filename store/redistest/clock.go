package redistest

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
)

// Clock is the time of everything that a store and its clients can see: deadlines of keys
// and fields, timeouts of blocking commands, CLIENT PAUSE, idle times, TIME. A test moves
// it on. That of a fake which was given none runs meanwhile as the system's does:
//
//	client.Set(ctx, "session", "x", time.Minute)
//	fake.Clock().Advance(time.Minute) // the key is gone
//
// A fake's keys and fields are gone at their deadline. Redis keeps them through that
// millisecond, which no client can rely on.
//
// One that NewClock makes stands still until it is moved, so that times are the same in
// each run of a test:
//
//	clock := redistest.NewClock(time.Time{})
//	fake := redistest.New(t, redistest.Options{Store: store.Options{Clock: clock}})
//
// Clients do not wait for ever if nobody moves it: a blocking command, CLIENT PAUSE
// and the delay of a Fault are over, too, when it has stood still for as long as they take,
// and for a second at least. So a worker that looks for jobs every second goes on, and ends
// with the test. The clock stands still all the same.
//
// What concerns a connection and not the data keeps the system's time: deadlines
// that clients set for themselves, the idle timeout of the server, the time for
// which a client may leave replies unread. A clock may drive several fakes.
type Clock struct {
	moving sync.Mutex // one moves it at a time
	runs   bool

	mu     sync.Mutex
	now    time.Time     // if it stands still
	offset time.Duration // of the system's clock, if it runs
	timers []*timer      // by time
	fakes  []*Server
}

// timer is a call that is due some time.
type timer struct {
	clock   *Clock
	at      time.Time
	call    func()
	maxWait time.Duration // for which a clock may stand still, 0 for ever
	system  *time.Timer   // makes the call if nobody moves the clock; nil for none
}

// NewClock makes a clock that shows the given time and stands still; the zero time is
// 2000-01-01 UTC, where bubbles of testing/synctest begin too.
func NewClock(start time.Time) *Clock {
	if start.IsZero() {
		start = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	return &Clock{now: start}
}

// fork makes a clock that shows the same time.
func (c *Clock) fork() *Clock {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &Clock{runs: c.runs, now: c.now, offset: c.offset}
}

// Now is the time that the clock shows.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.time()
}

// time is Now; mu is held.
func (c *Clock) time() time.Time {
	if c.runs {
		return time.Now().Add(c.offset)
	}
	return c.now
}

// AfterFunc makes f be called when d has passed, by whoever moves the clock on if it does
// not run.
func (c *Clock) AfterFunc(d time.Duration, f func()) store.Timer { return c.add(d, 0, f) }

// AfterWait is AfterFunc for what a client waits for: f is called, too, when nobody has
// moved the clock for d, and for a second at least.
func (c *Clock) AfterWait(d time.Duration, f func()) store.Timer {
	return c.add(d, max(d, time.Second), f)
}

// add puts a call in its place.
func (c *Clock) add(d, maxWait time.Duration, f func()) *timer {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &timer{clock: c, at: c.time().Add(max(d, 0)), call: f, maxWait: maxWait}
	if c.runs || maxWait > 0 {
		t.system = time.AfterFunc(t.realDelay(), t.fire)
	}
	// Behind those of the same time: calls are made in the order they were asked for.
	i, _ := slices.BinarySearchFunc(c.timers, t, func(x, t *timer) int { return cmp.Or(x.at.Compare(t.at), -1) })
	c.timers = slices.Insert(c.timers, i, t)
	return t
}

// realDelay is after how long the call is made if nobody moves the clock; its mu is held.
func (t *timer) realDelay() time.Duration {
	if t.clock.runs {
		return t.at.Sub(t.clock.time())
	}
	return t.maxWait
}

// fire makes the call, as nobody has moved the clock.
func (t *timer) fire() {
	if t.Stop() {
		t.call()
	}
}

// Stop keeps the call from being made; it reports false if that has begun already.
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

// removeTimer takes a call off the list; mu is held.
func (c *Clock) removeTimer(i int) *timer {
	t := c.timers[i]
	c.timers = slices.Delete(c.timers, i, i+1)
	if t.system != nil {
		t.system.Stop()
	}
	return t
}

// Advance moves the clock on. What falls due on the way happens in its order, with
// the clock at its time, and has happened when Advance returns: keys are deleted
// without having been read, whoever waited for too long waits no more (its reply
// is on the way). It must not be called inside a transaction.
func (c *Clock) Advance(d time.Duration) {
	c.moving.Lock()
	defer c.moving.Unlock()
	c.moveTo(c.Now().Add(d))
}

// Set moves the clock to a time, as Advance does. It may be set back, too: then
// nothing happens, and what was to happen does at its time.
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

// next takes the first call that is due until end and shows its time.
func (c *Clock) next(end time.Time) *timer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.timers) == 0 || c.timers[0].at.After(end) {
		return nil
	}
	t := c.removeTimer(0)
	if t.at.After(c.time()) { // or else it is from before the clock was set back
		c.set(t.at)
	}
	return t
}

// set makes the clock show a time; mu is held.
func (c *Clock) set(now time.Time) { c.now, c.offset = now, time.Until(now) }

// setAndReschedule sets the time and returns the fakes that go by it. They delete keys in the
// background only so often; here the last of them must not be late.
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

// register makes a fake, whose store has the clock, hear of its moves.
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
