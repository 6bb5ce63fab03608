package cache

import (
	"cmp"
	"hash/maphash"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// expiryFor returns the time at which ttl elapses, in Unix milliseconds, or never if ttl is 0. It shortens ttl by a
// random fraction of up to Options.Jitter.
func (c *Cache[K, V]) expiryFor(ttl time.Duration) int64 {
	if ttl == 0 {
		return never
	}
	return c.host.Clock.Now() + shorten(millis(ttl), c.opts.Jitter)
}

// shorten returns the duration ms, reduced by a random fraction of up to jitter. A positive duration stays positive.
func shorten(ms int64, jitter float64) int64 {
	if jitter == 0 || ms <= 0 {
		return ms
	}
	return ms - int64(rand.Float64()*jitter*float64(ms))
}

// millis returns the positive duration d in milliseconds, rounded up.
func millis(d time.Duration) int64 { return (d - 1).Milliseconds() + 1 }

// expiresAt returns the time from which e can no longer be served, in Unix milliseconds. That is the end of its
// stale period or, if earlier, of its idle time. An access can only make the result later.
func (c *Cache[K, V]) expiresAt(e *Entry[K, V]) int64 {
	at := c.staleUntil(e)
	if c.opts.IdleTTL > 0 {
		at = min(at, e.idleUntil.Load())
	}
	return at
}

// staleUntil returns the end of the stale period of e, or of its TTL if it has no such period.
func (c *Cache[K, V]) staleUntil(e *Entry[K, V]) int64 {
	if e.freshUntil == never || e.Absent || c.opts.Stale == 0 {
		return e.freshUntil
	}
	return e.freshUntil + c.opts.Stale.Milliseconds()*int64(^e.staleCut)/math.MaxUint8
}

// limitExpiry makes the new entry e fresh until freshUntil, but serves it no longer than limit. It rounds the stale
// period down to 255ths of Options.Stale, which fit the padding of an Entry.
func (c *Cache[K, V]) limitExpiry(e *Entry[K, V], freshUntil, limit int64) {
	e.freshUntil = min(freshUntil, limit)
	stale := c.opts.Stale.Milliseconds()
	if c.staleUntil(e) > limit {
		e.staleCut = ^uint8((limit - e.freshUntil) * math.MaxUint8 / stale)
	}
}

// freshness returns Fresh within e's TTL, Stale during the stale period that follows, and Miss once e has expired.
func (c *Cache[K, V]) freshness(e *Entry[K, V]) Origin {
	switch {
	case c.opts.IdleTTL > 0 && c.host.Clock.Reached(e.idleUntil.Load()):
		return Miss
	case e.freshUntil == never || !c.host.Clock.Reached(e.freshUntil):
		return Fresh
	case c.opts.Stale == 0 || c.host.Clock.Reached(c.expiresAt(e)):
		return Miss
	}
	return Stale
}

// use is like freshness, but also restarts the idle time of an unexpired entry.
func (c *Cache[K, V]) use(e *Entry[K, V]) Origin {
	from := c.freshness(e)
	if c.opts.IdleTTL > 0 && from != Miss {
		if until := c.host.Clock.Now() + millis(c.opts.IdleTTL); until > e.idleUntil.Load() {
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
	return time.Duration(min(max(at-c.host.Clock.Now(), 0), never/int64(time.Millisecond))) * time.Millisecond, true
}

// Expire gives the value of key a new TTL, which is Options.TTL if ttl is 0, and reports whether c has such a value.
// It is ordered after a running Compute, and does not affect a running load.
func Expire[K comparable, V any](c *Cache[K, V], key K, ttl time.Duration) bool {
	hash := maphash.Comparable(c.seed, key)
	until := c.expiryFor(cmp.Or(ttl, c.opts.TTL))
	shard := c.shardFor(hash)
	shard.Lock()
	t := shard.table.Load()
	old, at := t.find(hash, &key)
	if old == nil || old.Absent || c.use(old) == Miss {
		shard.Unlock()
		return false
	}

	// Readers load freshUntil without synchronization, so the entry is replaced by a copy.
	e := &Entry[K, V]{Key: old.Key, V: old.V, hash: hash, freshUntil: until, weight: old.weight}
	e.idleUntil.Store(old.idleUntil.Load())
	e.access.Store(old.access.Load())
	t.groups[at.group].slots[at.slot].Store(e)
	t.noteExpiry(at, c.expiresAt(e))
	delete(shard.retryAt, old)
	if running := shard.computes[key]; running != nil {
		running.hasNewTTL = true
		running.freshUntil = until
	}
	if c.lru == nil {
		shard.touch(e)
	} else {
		c.lru.moveToFront(e.access.Load(), hash)
	}
	shard.Unlock()

	c.sweepAt(c.expiresAt(e))
	return true
}

// sweeper implements active expiration: it removes expired entries that are never accessed again. A sweep reads one
// word per span of groups, and examines only the spans and groups that may have expired entries. Writes therefore need
// not maintain an index by expiration time.
type sweeper struct {
	soonest atomic.Int64 // no entry expires before this time, except while a sweep runs
	due     atomic.Int64 // likewise, but always valid; see removeExpired

	*sweepTimer       // its lock guards last too
	last        int64 // time of the last sweep
}

// sweepGap is the minimum interval between two sweeps, in milliseconds.
const sweepGap = 1000

// sweepAt schedules a sweep for time at, in Unix milliseconds, unless an earlier sweep is already scheduled.
func (c *Cache[K, V]) sweepAt(at int64) {
	s := &c.sweeper
	lower(&s.due, at)
	if at >= s.soonest.Load() {
		return
	}

	s.Lock()
	defer s.Unlock()
	if at >= s.soonest.Load() || c.closed.Load() {
		return
	}
	s.stopLocked()
	s.soonest.Store(at)
	start := max(at, min(s.last, c.host.Clock.Now())+sweepGap)
	s.timer = c.host.Clock.At(start, c.lifetime.sweepFunc(c))
}

// onTimer sweeps all shards if a sweep is due, and schedules the next sweep.
func (c *Cache[K, V]) onTimer() {
	s := &c.sweeper
	now := c.host.Clock.Now()
	s.Lock()
	s.stopLocked()
	next := s.soonest.Swap(never)
	if next <= now {
		s.last = now
	}
	s.Unlock()

	if next <= now {
		for i := range c.shards {
			var w write[K, V]
			c.sweep(&w, &c.shards[i], now, true)
			c.finish(&w)
		}
		next = c.soonestExpiry()
	}
	c.sweepAt(next)
}

// removeExpired removes expired entries until the cache is within its limits, so that no live entry is evicted in
// their place. The caller must not hold a lock.
func (c *Cache[K, V]) removeExpired(w *write[K, V]) {
	due := &c.sweeper.due
	if at := due.Load(); at == never || !c.overLimit(w) || !c.host.Clock.Reached(at) {
		return
	}

	now := c.host.Clock.Now()
	first := rand.IntN(len(c.shards)) // concurrent writers start at different shards
	for i := range c.shards {
		if shard := &c.shards[(first+i)%len(c.shards)]; shard.table.Load().soonest.Load() <= now {
			c.sweep(w, shard, now, false)
			if !c.overLimit(w) {
				return
			}
		}
	}

	due.Store(c.soonestExpiry())
	lower(due, c.soonestExpiry()) // the store may have overwritten the time of a concurrent write
}

// soonestExpiry returns a time before which no entry expires.
func (c *Cache[K, V]) soonestExpiry() int64 {
	at := int64(never)
	for i := range c.shards {
		at = min(at, c.shards[i].table.Load().soonest.Load())
	}
	return at
}

// sweep removes the expired entries of the shard. Unless all is set, it stops once the cache is within its limits.
func (c *Cache[K, V]) sweep(w *write[K, V], shard *shard[K, V], now int64, all bool) {
	shard.policy.Lock()
	defer shard.policy.Unlock()
	shard.Lock()
	defer shard.Unlock()

	t := shard.table.Load()
	next := int64(never)
	for i, due := range t.minOfSpan {
		if due <= now && (all || c.overLimit(w)) {
			span := t.minExpiry[i*spanGroups : min((i+1)*spanGroups, len(t.groups))]
			for j, due := range span {
				if due <= now {
					c.sweepGroup(w, shard, i*spanGroups+j, now)
				}
			}
			t.minOfSpan[i] = slices.Min(span)
		}
		next = min(next, t.minOfSpan[i])
	}
	t.soonest.Store(next)
	c.rehash(shard)
}

func (c *Cache[K, V]) sweepGroup(w *write[K, V], shard *shard[K, V], group int, now int64) {
	t := shard.table.Load()
	t.minExpiry[group] = never
	for slot := range slots {
		e := t.groups[group].slots[slot].Load()
		at := slotPos{group, slot}
		switch {
		case e == nil:
		case c.expiresAt(e) > now:
			t.noteExpiry(at, c.expiresAt(e))
		default:
			t.remove(e.hash, at)
			shard.count--
			c.rememberRemoval(shard, e.hash)
			c.recordRemoval(w, shard, Expired, e)
			shard.policy.addGhost(e.hash, e.access.Load())
		}
	}
}
