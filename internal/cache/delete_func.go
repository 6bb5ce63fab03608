package cache

import "slices"

// DeleteFunc removes the values of c for which del returns true, and returns their number. It calls del without a lock.
//
// Negative entries and running loads have no value to pass to del, so it invalidates them all. For the same reason,
// Restore adds nothing afterward.
func DeleteFunc[K comparable, V any](c *Cache[K, V], del func(K, V) bool) (deleted int) {
	var entries []*Entry[K, V]
	for i := range c.shards {
		// Both steps share one critical section, so each load has either stored its result in entries or never will.
		shard := &c.shards[i]
		shard.Lock()
		entries = slices.AppendSeq(slices.Grow(entries[:0], shard.count), shard.table.Load().all)
		shard.loads = nil
		for _, running := range shard.refreshes {
			for _, l := range running {
				l.outdated = true
			}
		}
		shard.removed = nil
		shard.allRemoved = true
		shard.Unlock()

		for _, e := range entries {
			if deleteIf(c, e, del) {
				deleted++
			}
		}
	}
	return deleted
}

// maxRetests is how often deleteIf tests the replacement of an entry. After that it removes the key untested, so that
// a frequent writer cannot keep it from returning.
const maxRetests = 3

// deleteIf removes e if it is negative or del returns true for it, and reports whether it has removed a value.
//
// If e is replaced while del runs, it tests the new entry. That may be an unrelated value, but may also be the same
// value with a new TTL, or one that Compute has derived from it.
func deleteIf[K comparable, V any](c *Cache[K, V], e *Entry[K, V], del func(K, V) bool) bool {
	shard := c.shardFor(e.hash)
	for retests := 0; ; retests++ {
		if c.freshness(e) == Miss {
			return false
		}
		if !e.Absent && !del(e.Key, e.V) {
			return false
		}

		shard.Lock()
		current, _ := shard.table.Load().find(e.hash, &e.Key)
		if current != nil && current != e && retests < maxRetests {
			shard.Unlock()
			e = current
			continue
		}

		// Even if the entry has just been evicted, a running Compute may have read its value.
		if !e.Absent {
			shard.supersede(e.Key)
		}
		var w write[K, V]
		removed, why := c.drop(&w, shard, e.hash, &e.Key, Deleted)
		shard.Unlock()
		c.finish(&w)
		return removed != nil && !removed.Absent && why == Deleted
	}
}
