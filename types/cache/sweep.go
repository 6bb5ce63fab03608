package cache

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/clocks"
)

// sweeper implements active expiration: it removes expired entries that are never accessed again. A sweep reads one
// word per span of groups, and examines only the spans and groups that may have expired entries. Writes therefore need
// not maintain an index by expiration time.
type sweeper struct {
	soonest atomic.Int64 // no entry expires before this time, except while a sweep runs
	due     atomic.Int64 // likewise, but always valid; see removeExpired

	timer *sweepTimer // its lock guards last too
	last  int64       // time of the last sweep
}

// sweepGap is the minimum interval between two sweeps, in milliseconds.
const sweepGap = 1000

// sweepAt schedules a sweep for time at, in Unix milliseconds, unless an earlier sweep is already scheduled.
func (c *core) sweepAt(at int64) {
	s := &c.sweeper
	lower(&s.due, at)

	// A cache that was created outside a testing/synctest bubble outlives it, and the bubble's timers cannot be stopped
	// from outside.
	if at >= s.soonest.Load() || (c.clock.IsRealTime() && clocks.InSynctest()) {
		return
	}

	s.timer.Lock()
	defer s.timer.Unlock()
	if at >= s.soonest.Load() || c.closed.Load() {
		return
	}
	start := max(at, min(s.last, c.clock.NowFast())+sweepGap)
	next := c.clock.At(start, c.sweepFunc())
	s.timer.stopLocked()
	s.timer.timer = next
	s.soonest.Store(at)
}

// onTimer sweeps all shards if a sweep is due, and schedules the next sweep.
func (c *core) onTimer() {
	s := &c.sweeper
	now := c.clock.NowFast()
	s.timer.Lock()
	s.timer.stopLocked()
	next := s.soonest.Swap(never)
	if next <= now {
		s.last = now
	}
	s.timer.Unlock()

	if next <= now {
		for i := range c.shards {
			w := write{now: now}
			c.sweep(&w, &c.shards[i], true)
			c.finish(&w)
		}
		next = c.soonestExpiry()
	}
	c.sweepAt(next)
}

// removeExpired removes expired entries until the cache is within its limits, so that no live entry is evicted in
// their place. The caller must not hold a lock.
func (c *core) removeExpired(w *write) {
	due := &c.sweeper.due
	if w.now < due.Load() || !c.overLimit(w) {
		return
	}

	first := rand.IntN(len(c.shards)) // concurrent writers start at different shards
	for i := range c.shards {
		if shard := &c.shards[(first+i)%len(c.shards)]; shard.table.Load().soonest.Load() <= w.now {
			c.sweep(w, shard, false)
			if !c.overLimit(w) {
				return
			}
		}
	}

	due.Store(c.soonestExpiry())
	lower(due, c.soonestExpiry()) // the store may have overwritten the time of a concurrent write
}

// soonestExpiry returns a time before which no entry expires.
func (c *core) soonestExpiry() int64 {
	at := int64(never)
	for i := range c.shards {
		at = min(at, c.shards[i].table.Load().soonest.Load())
	}
	return at
}

// sweep removes the expired entries of the shard. Unless all is set, it stops once the cache is within its limits.
func (c *core) sweep(w *write, shard *shard, all bool) {
	c.lockWithPolicy(shard)
	defer c.unlockWithPolicy(shard)

	t := shard.table.Load()
	if t.minExpiry == nil {
		return
	}
	next := int64(never)
	for i, due := range t.minOfSpan {
		if due <= w.now && (all || c.overLimit(w)) {
			span := t.minExpiry[i*spanGroups : min((i+1)*spanGroups, len(t.groups))]
			for j, due := range span {
				if due <= w.now {
					c.sweepGroup(w, shard, i*spanGroups+j)
				}
			}
			t.minOfSpan[i] = slices.Min(span)
		}
		next = min(next, t.minOfSpan[i])
	}
	t.soonest.Store(next)
	c.shrinkTable(shard)
}

func (c *core) sweepGroup(w *write, shard *shard, group int) {
	t := shard.table.Load()
	t.minExpiry[group] = never
	for slot := range slots {
		e := t.groups[group].slots[slot].Load()
		if e == nil {
			continue
		}
		at := position{e, group, slot}
		if expiresAt := c.expiresAt(e.view()); expiresAt > w.now {
			t.noteExpiry(at, expiresAt)
			continue
		}
		t.remove(at)
		shard.count--
		c.rememberRemoval(shard, e.hash)
		c.recordRemoval(w, shard, EventExpired, e)
		shard.policy.addGhost(e.hash, e.access.Load())
	}
}
