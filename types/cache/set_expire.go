package cache

import (
	"context"
	"time"
)

// Expire gives the value of a key a new TTL, counted from now, and reports whether the key has a value. If ttl is not
// positive, Expire is Delete. Otherwise Jitter shortens ttl and Stale follows it, as for Set. A stale value becomes
// fresh, and a restored one is no longer limited by the maxStale of [Cache.Restore]. Expire counts as an access for
// eviction and IdleTTL. It does not load the key, call OnRemove or cause an event. O(1).
//
// A load in progress still replaces the value, with a TTL of its own. A Compute in progress counts as having happened
// before Expire.
//
// With an InvalidationTopic, a ttl that is shorter than the value's remaining time removes the key from the other
// caches. If this cache has no value, it takes [Options].TTL for that time.
func (c *Cache[K, V]) Expire(ctx context.Context, key K, ttl time.Duration) (ok bool, err error) {
	if ttl <= 0 {
		return c.Delete(ctx, key)
	}
	core := &c.core
	if err := core.Err(); err != nil {
		return false, err
	}

	e, shortens := expireLocal(c, key, ttl)
	if e != nil {
		core.sweepAt(core.expiresAt(e.view()))
	}
	if shortens {
		err = invalidate(ctx, core, key)
	}
	return e != nil, err
}

// expireLocal returns the immutable entry that has the new TTL, or nil if key has no value. It also reports whether the
// other caches must be invalidated.
func expireLocal[K comparable, V any](c *Cache[K, V], key K, ttl time.Duration) (e *header, shortens bool) {
	core := &c.core
	hash := hashKey(&core.hasher, key)
	shard := core.shardFor(hash)
	shard.mu.Lock()
	defer shard.mu.Unlock()

	// A time from before the wait for the lock could revive a value that readers have seen expire.
	now, freshUntil := core.expiryFor(ttl)
	at := find(shard.table.Load(), hash, key)
	if at.entry == nil || at.entry.has(absent) || core.freshness(at.entry.view(), now) == miss {
		return nil, core.opts.ttl == 0 || ttl < core.opts.ttl
	}

	old := entryOf[K, V](at.entry)
	e = newEntry(core, hash, old.key, old.value, freshUntil, core.weightOf(at.entry))
	core.replaceTTL(shard, at, e, now)
	if running := callsFor(c, hash).computes[key]; running != nil {
		running.hasNewTTL = true
		running.freshUntil = freshUntil
	}
	return e, now+millis(ttl) < old.header.freshUntil
}

// replaceTTL replaces the entry at the given position with e, a copy that has another TTL, and records an access. The
// caller must hold the shard lock.
func (c *core) replaceTTL(s *shard, at position, e *header, now int64) {
	c.restartIdleTime(e, now)
	e.access.Store(at.entry.access.Load())
	t := s.table.Load()
	t.replace(at, e)
	t.noteExpiry(at, c.expiresAt(e.view()))
	delete(s.retryAt, at.entry)
	if c.lru == nil {
		s.touch(e)
	} else {
		c.lru.moveToFront(e.access.Load(), e.hash)
	}
}
