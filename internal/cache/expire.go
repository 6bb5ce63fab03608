package cache

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// expiryFor returns the time at which ttl elapses, in Unix milliseconds, or never if ttl is 0.
func (c *Cache[K, V]) expiryFor(ttl time.Duration) int64 {
	if ttl == 0 {
		return never
	}
	return c.eng.Now() + (ttl - 1).Milliseconds() + 1
}

// staleUntil returns the time at which e's stale period ends and it can no longer be served, in Unix milliseconds.
func (c *Cache[K, V]) staleUntil(e *Entry[K, V]) int64 {
	if e.freshUntil == never || e.Absent {
		return e.freshUntil
	}
	return e.freshUntil + c.o.Stale.Milliseconds()
}

// freshness returns Fresh within e's TTL, Stale during the stale period that follows, and Miss after that.
func (c *Cache[K, V]) freshness(e *Entry[K, V]) Origin {
	switch {
	case e.freshUntil == never || !c.eng.Reached(e.freshUntil):
		return Fresh
	case c.staleUntil(e) == e.freshUntil || c.eng.Reached(c.staleUntil(e)):
		return Miss
	}
	return Stale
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
	s.timer = c.eng.At(max(at, min(s.last, c.eng.Now())+sweepGap), c.onTimer)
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
	c.policy.Lock()
	defer c.policy.Unlock()
	p.Lock()
	defer p.Unlock()
	t, next := p.table.Load(), never
	for i, due := range t.minExpiry {
		if due <= now {
			c.sweepGroup(p, i, now)
		}
		next = min(next, t.minExpiry[i])
	}
	c.resize(p)
	return next
}

func (c *Cache[K, V]) sweepGroup(p *shard[K, V], group int, now int64) {
	t := p.table.Load()
	t.minExpiry[group] = never
	for slot := range slots {
		switch e, at := t.groups[group].slots[slot].Load(), (slotPos{group, slot}); {
		case e == nil:
		case c.staleUntil(e) > now:
			t.noteExpiry(at, c.staleUntil(e))
		default:
			t.remove(e.hash, at)
			c.account(p, -1, -e.weight)
			c.recordRemoval(Expired, e)
			c.addGhost(e)
		}
	}
}
