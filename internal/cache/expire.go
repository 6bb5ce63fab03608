package cache

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// expiryFor returns the time at which ttl elapses, in Unix milliseconds, or never if ttl is 0. It shortens ttl by a
// random fraction of up to Options.Jitter.
func (c *Cache[K, V]) expiryFor(ttl time.Duration) int64 {
	if ttl == 0 {
		return never
	}
	if c.o.Jitter > 0 {
		ttl -= time.Duration(rand.Float64() * c.o.Jitter * float64(ttl))
	}
	return c.eng.Now() + millis(ttl)
}

// millis returns the positive duration d in milliseconds, rounded up.
func millis(d time.Duration) int64 { return (d - 1).Milliseconds() + 1 }

// expiresAt returns the time from which e can no longer be served, in Unix milliseconds. That is the end of its
// stale period or, if earlier, of its idle time. An access can only make the result later.
func (c *Cache[K, V]) expiresAt(e *Entry[K, V]) int64 {
	at := e.freshUntil
	if at != never && !e.Absent {
		at += c.o.Stale.Milliseconds()
	}
	if c.o.IdleTTL > 0 {
		at = min(at, e.idleUntil.Load())
	}
	return at
}

// freshness returns Fresh within e's TTL, Stale during the stale period that follows, and Miss once e has expired.
func (c *Cache[K, V]) freshness(e *Entry[K, V]) Origin {
	switch {
	case c.o.IdleTTL > 0 && c.eng.Reached(e.idleUntil.Load()):
		return Miss
	case e.freshUntil == never || !c.eng.Reached(e.freshUntil):
		return Fresh
	case c.o.Stale == 0 || c.eng.Reached(c.expiresAt(e)):
		return Miss
	}
	return Stale
}

// use is like freshness, but also restarts the idle time of an unexpired entry.
func (c *Cache[K, V]) use(e *Entry[K, V]) Origin {
	from := c.freshness(e)
	if c.o.IdleTTL > 0 && from != Miss {
		if until := c.eng.Now() + millis(c.o.IdleTTL); until > e.idleUntil.Load() {
			e.idleUntil.Store(until)
		}
	}
	return from
}

// TTL returns the time until e becomes stale or expires, which is 0 if it has. ok is false if it never will.
func (c *Cache[K, V]) TTL(e *Entry[K, V]) (d time.Duration, ok bool) {
	at := min(e.freshUntil, c.expiresAt(e))
	if at == never {
		return 0, false
	}
	return time.Duration(min(max(at-c.eng.Now(), 0), never/int64(time.Millisecond))) * time.Millisecond, true
}

// sweeper implements active expiration: it removes expired entries that are never accessed again. A sweep reads one
// word per group, and the entries of only those groups that may have expired ones. Writes therefore need not
// maintain an index by expiration time.
type sweeper struct {
	soonest atomic.Int64 // no entry expires before this time

	sync.Mutex
	timer engine.Timer
	last  int64 // time of the last sweep
}

// sweepGap is the minimum interval between two sweeps, in milliseconds.
const sweepGap = 1000

// sweepAt schedules a sweep for time at, in Unix milliseconds, unless an earlier sweep is already scheduled.
func (c *Cache[K, V]) sweepAt(at int64) {
	s := &c.sweeper
	if at >= s.soonest.Load() {
		return
	}
	s.Lock()
	defer s.Unlock()
	if at >= s.soonest.Load() || c.closed.Load() {
		return
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	s.soonest.Store(at)
	s.timer = c.eng.At(max(at, min(s.last, c.eng.Now())+sweepGap), c.eng.Contained("cache expiration", c.onTimer))
}

func (s *sweeper) stop() {
	s.Lock()
	defer s.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
}

// onTimer sweeps all shards if a sweep is due, and schedules the next sweep.
func (c *Cache[K, V]) onTimer() {
	s, now := &c.sweeper, c.eng.Now()
	s.Lock()
	next := s.soonest.Swap(never)
	if next <= now {
		s.last = now
	}
	s.Unlock()
	if next <= now {
		next = never
		for i := range c.shards {
			next = min(next, c.sweep(&c.shards[i], now))
		}
	}
	c.sweepAt(next)
}

// sweep removes the expired entries of shard p and returns the earliest time at which another entry of p may
// expire.
func (c *Cache[K, V]) sweep(p *shard[K, V], now int64) (next int64) {
	var w write[K, V]
	defer c.finish(&w)
	p.policy.Lock()
	defer p.policy.Unlock()
	p.Lock()
	defer p.Unlock()
	t, next := p.table.Load(), never
	for i, due := range t.minExpiry {
		if due <= now {
			c.sweepGroup(&w, p, i, now)
		}
		next = min(next, t.minExpiry[i])
	}
	c.rehash(p)
	return next
}

func (c *Cache[K, V]) sweepGroup(w *write[K, V], p *shard[K, V], group int, now int64) {
	t := p.table.Load()
	t.minExpiry[group] = never
	for slot := range slots {
		switch e, at := t.groups[group].slots[slot].Load(), (slotPos{group, slot}); {
		case e == nil:
		case c.expiresAt(e) > now:
			t.noteExpiry(at, c.expiresAt(e))
		default:
			t.remove(e.hash, at)
			p.n--
			c.recordRemoval(w, p, Expired, e)
			p.policy.addGhost(e.hash, e.access.Load())
		}
	}
}
