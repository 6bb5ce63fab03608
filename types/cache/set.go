package cache

import (
	"cmp"
	"context"
	"time"
)

// Set stores a value with the given TTL, or with [Options].TTL if ttl is 0. A negative ttl causes [ErrExpiry]. If the
// key is being loaded, the loaded value is returned to the waiting callers but is not cached. If the entry alone weighs
// more than MaxWeight, Set deletes the key's old value and returns [ErrNoMemory]. O(1).
func (c *Cache[K, V]) Set(ctx context.Context, key K, v V, ttl time.Duration) error {
	core := &c.core
	if core.isClosed() || ttl < 0 {
		return core.checkWrite(ttl)
	}
	if isNaN(key) {
		return errNaN
	}

	hash := hashKey(&core.hasher, key)
	weight := weigh(c, key, v)
	now, freshUntil := core.expiryFor(ttl)
	shard := core.shardFor(hash)
	shard.mu.Lock()
	if calls := callsFor(c, hash); calls.any() {
		calls.supersede(key)
	}
	at := find(shard.table.Load(), hash, key)

	if h := at.entry; h != nil && core.canOverwrite(h, now, freshUntil, weight) {
		e := entryOf[K, V](h)
		h.beginWrite()
		e.key = key // the old key may share its memory with the old value
		e.value = v
		h.freshUntil = freshUntil
		h.endWrite()
		if core.lru != nil {
			core.lru.moveToFront(h.access.Load(), hash)
		}
		shard.mu.Unlock()
		return invalidate(ctx, core, key)
	}

	e := entryOf[K, V](shard.takeSpare())
	if e == nil {
		e = allocate[K, V](core)
		if core.inPlace {
			e.header.setState(0, mutable|busy)
		}
	}
	e.header.hash = hash
	e.header.freshUntil = freshUntil
	e.key = key
	e.value = v
	core.setWeight(&e.header, weight)

	w := write{now: now}
	err := core.put(&w, shard, at, &e.header)
	shard.mu.Unlock()
	if !w.isDone() {
		core.finish(&w)
	}
	if core.peers != nil {
		err = cmp.Or(err, invalidate(ctx, core, key))
	}
	return err
}

// canOverwrite reports whether a write can change e in place, and needs no other step: it causes no event and no
// expiration, leaves the totals as they are, and keeps the table's bounds of the expiration times valid. The caller must
// hold the shard lock.
func (c *core) canOverwrite(e *header, now, freshUntil, weight int64) bool {
	return e.has(mutable) && now < e.freshUntil && e.freshUntil <= freshUntil && c.weightOf(e) == weight &&
		c.subscribers.list.Load() == nil
}

func (c *core) checkWrite(ttl time.Duration) error {
	if err := c.Err(); err != nil {
		return err
	}
	if ttl < 0 {
		return errNegativeTTL
	}
	return nil
}

// weigh calls Options.Weigh, which is user code, so the caller must not hold a lock.
func weigh[K comparable, V any](c *Cache[K, V], key K, v V) int64 {
	if c.opts.Weigh == nil {
		return 1
	}
	return max(c.opts.Weigh(key, v), 1)
}

// allocate returns an empty immutable entry.
func allocate[K comparable, V any](c *core) *entry[K, V] {
	if c.extrasOffset != 0 {
		return &new(wideEntry[K, V]).entry
	}
	return new(entry[K, V])
}

// newEntry returns an immutable entry.
func newEntry[K comparable, V any](c *core, hash uint64, key K, v V, freshUntil, weight int64) *header {
	e := allocate[K, V](c)
	e.header.hash = hash
	e.header.freshUntil = freshUntil
	e.key = key
	e.value = v
	c.setWeight(&e.header, weight)
	return &e.header
}

// valueOf returns the value of the immutable entry h, which may be nil or negative.
func valueOf[K comparable, V any](h *header) (v V, ok bool) {
	if h == nil {
		return v, false
	}
	return entryOf[K, V](h).value, !h.has(absent)
}

// invalidate removes key from the other caches of Options.InvalidationTopic, if there are any.
func invalidate[K comparable](ctx context.Context, c *core, key K) error {
	if c.peers == nil {
		return nil
	}
	encoded, ok := appendKey(nil, key)
	if !ok {
		return c.peers.Clear(ctx, c)
	}
	return c.peers.Invalidate(ctx, c, encoded)
}
