package cache

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// expiryFor is the deadline of a time to live, which is 0 for none.
func (c *Cache[K, V]) expiryFor(ttl time.Duration) int64 {
	if ttl == 0 {
		return never
	}
	return c.eng.Now() + (ttl - 1).Milliseconds() + 1
}

// staleUntil is when an entry is not even stale any more.
func (c *Cache[K, V]) staleUntil(e *Entry[K, V]) int64 {
	if e.freshUntil == never || e.Absent {
		return e.freshUntil
	}
	return e.freshUntil + c.o.Stale.Milliseconds()
}

// freshness is Miss for an entry that has ended.
func (c *Cache[K, V]) freshness(e *Entry[K, V]) Origin {
	switch {
	case e.freshUntil == never || !c.eng.Reached(e.freshUntil):
		return Fresh
	case c.staleUntil(e) == e.freshUntil || c.eng.Reached(c.staleUntil(e)):
		return Miss
	}
	return Stale
}

// sweeper takes out what has ended, though nobody asks for it. A sweep reads a word for each group, and the
// entries of those that are due: no write has to keep an order of deadlines.
type sweeper struct {
	soonest atomic.Int64 // nothing ends before

	sync.Mutex
	timer engine.Timer
	last  int64 // sweep
}

// sweepGap is how many milliseconds are between two sweeps at least.
const sweepGap = 1000

// sweepAt makes sure that a sweep follows a deadline.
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

// onTimer sweeps if it is time, and sets the timer again.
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

// sweep takes out of a part what has ended, and returns when the next entry may.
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
