package cache

import "context"

// Delete removes a key and reports whether it had a value. It also removes a cached "not found" result, and keeps a
// load in progress from being cached. O(1).
func (c *Cache[K, V]) Delete(ctx context.Context, key K) (deleted bool, err error) {
	if err := c.core.Err(); err != nil {
		return false, err
	}
	deleted = deleteLocal(c, key)
	return deleted, invalidate(ctx, &c.core, key)
}

// deleteLocal is Delete without the invalidation of other caches.
func deleteLocal[K comparable, V any](c *Cache[K, V], key K) bool {
	hash := hashKey(&c.core.hasher, key)
	w := write{now: c.core.now()}
	shard := c.core.shardFor(hash)
	shard.mu.Lock()
	callsFor(c, hash).supersede(key)
	deleted := c.core.drop(&w, shard, hash, find(shard.table.Load(), hash, key), EventDeleted)
	shard.mu.Unlock()
	c.core.finish(&w)
	return deleted
}

// Clear removes all entries. O(n).
func (c *Cache[K, V]) Clear(ctx context.Context) error {
	if err := c.core.Err(); err != nil {
		return err
	}
	c.core.Clear()
	if c.core.peers != nil {
		return c.core.peers.Clear(ctx, &c.core)
	}
	return nil
}

// Clear removes all entries from this cache only.
func (c *core) Clear() {
	for i := range c.shards {
		w := write{now: c.now()}
		shard := &c.shards[i]
		shard.mu.Lock()
		c.typed.supersedeAll(c, i)
		shard.count = 0
		clear(shard.spares[:])
		shard.removed = nil
		shard.allRemoved = true
		old := shard.table.Load()
		c.setTable(shard, emptyTable)
		for e := range old.all {
			c.recordRemoval(&w, shard, EventDeleted, e)
		}
		shard.mu.Unlock()
		c.finish(&w)
	}
}

// DeleteFunc removes the values, fresh or stale, for which del returns true, and returns their number. It holds no
// lock while it calls del, so del may use the cache. If del panics, the values removed so far stay removed. A nil del
// causes [ErrOptions]. O(n).
//
// DeleteFunc also invalidates whatever it cannot pass to del. It removes all cached "not found" results, and keeps all
// loads in progress from being cached; a Refresh in progress then removes its key. With an InvalidationTopic, it clears
// the other caches, even if del matches nothing in this one.
//
// A value that is stored during the call may not be passed to del. If it replaces a value that del has just matched,
// del is called again with the new one. A key that keeps being replaced in this way is removed.
func (c *Cache[K, V]) DeleteFunc(ctx context.Context, del func(K, V) bool) (deleted int, err error) {
	if err := c.core.Err(); err != nil {
		return 0, err
	}
	if del == nil {
		return 0, optionsError("Cache.DeleteFunc", "the function is nil")
	}
	if c.core.peers != nil {
		defer func() { err = c.core.peers.Clear(ctx, &c.core) }() // the source has changed, even if del panics
	}

	var entries []*header
	for i := range c.core.shards {
		// Both steps share one critical section, so each load has either stored its result in entries or never will.
		shard := &c.core.shards[i]
		shard.mu.Lock()
		entries = shard.appendFrozen(entries[:0])
		c.calls[i].loads = nil
		for _, running := range c.calls[i].refreshes {
			for _, l := range running {
				l.call.outdated = true
			}
		}

		// Restore has no value to pass to del either.
		shard.removed = nil
		shard.allRemoved = true
		shard.mu.Unlock()

		for _, e := range entries {
			if deleteIf(c, entryOf[K, V](e), del) {
				deleted++
			}
		}
	}
	return deleted, nil
}

// maxRetests is how often deleteIf tests the replacement of an entry. After that it removes the key untested, so that
// a frequent writer cannot keep it from returning.
const maxRetests = 3

// deleteIf removes the immutable entry e if it is negative or del returns true for it, and reports whether it has
// removed a value.
//
// If e is replaced while del runs, it tests the new entry. That may be an unrelated value, but may also be the same
// value with a new TTL, or one that Compute has derived from it.
func deleteIf[K comparable, V any](c *Cache[K, V], e *entry[K, V], del func(K, V) bool) bool {
	hash := e.header.hash
	shard := c.core.shardFor(hash)
	for retests := 0; ; retests++ {
		if from, _ := c.core.freshnessNow(e.header.view()); from == miss {
			return false
		}
		hasValue := !e.header.has(absent)
		if hasValue && !del(e.key, e.value) {
			return false
		}

		w := write{now: c.core.now()}
		shard.mu.Lock()
		current := find(shard.table.Load(), hash, e.key)
		if current.entry != nil && current.entry != &e.header && retests < maxRetests {
			current.entry.freeze()
			shard.mu.Unlock()
			e = entryOf[K, V](current.entry)
			continue
		}

		// Even if the entry has just been evicted, a running Compute may have read its value.
		if hasValue {
			callsFor(c, hash).supersede(e.key)
		}
		deleted := c.core.drop(&w, shard, hash, current, EventDeleted)
		shard.mu.Unlock()
		c.core.finish(&w)
		return deleted
	}
}
