package cache

import "cmp"

// setLimits sets the maximum number of entries and the maximum weight. Zero means no limit.
func (c *core) setLimits(maxEntries int, maxWeight int64) {
	c.maxEntries.Store(cmp.Or(int64(maxEntries), never))
	c.maxWeight.Store(cmp.Or(maxWeight, never))
}

// Resize replaces [Options].MaxEntries and MaxWeight, where 0 means no limit, and evicts entries until the cache is
// within the new limits. Invalid limits cause [ErrOptions]. O(n) in the number of evicted entries.
func (c *Cache[K, V]) Resize(maxEntries int, maxWeight int64) error {
	return c.core.resize(maxEntries, maxWeight)
}

func (c *core) resize(maxEntries int, maxWeight int64) error {
	if fault := invalidLimits(maxEntries, maxWeight, c.opts.weighted); fault != "" {
		return optionsError("Cache.Resize", fault)
	}
	if err := c.Err(); err != nil {
		return err
	}
	w := write{now: c.now()}
	c.setLimits(maxEntries, maxWeight)
	c.shrink(&w)
	return nil
}

// overLimit reports whether the cache exceeds a limit once w is added to the totals.
func (c *core) overLimit(w *write) bool {
	n := c.totals.entries.Load() + w.entries
	return n > c.maxEntries.Load() || n+c.totals.extra.Load()+w.extra > c.maxWeight.Load()
}

// shrink removes expired entries, and then evicts entries from all policies in turn, until the cache is within its
// limits. It spares the entry that w has stored, and commits w.
func (c *core) shrink(w *write) {
	c.removeExpired(w)
	c.commit(w)

	empty := 0 // consecutive policies that had nothing to evict
	for i := int(w.hash >> 8 & 0xff); empty < len(c.policies) && c.overLimit(w); i++ {
		empty++
		if c.evictOne(w, &c.policies[i&(len(c.policies)-1)]) {
			empty = 0
		}
		c.commit(w)
	}
}
