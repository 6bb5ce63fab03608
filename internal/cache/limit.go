package cache

import "cmp"

// setLimits sets the maximum number of entries and the maximum weight. Zero means no limit.
func (c *Cache[K, V]) setLimits(maxEntries int, maxWeight int64) {
	c.maxEntries.Store(cmp.Or(int64(maxEntries), never))
	c.maxWeight.Store(cmp.Or(maxWeight, never))
}

// Resize replaces Options.MaxEntries and Options.MaxWeight, and evicts entries until the cache is within them.
func (c *Cache[K, V]) Resize(maxEntries int, maxWeight int64) {
	c.setLimits(maxEntries, maxWeight)
	c.shrink(new(write[K, V]))
}

// overLimit reports whether the cache exceeds a limit once w is added to the totals.
func (c *Cache[K, V]) overLimit(w *write[K, V]) bool {
	n := c.entries.Load() + w.entries
	return n > c.maxEntries.Load() || n+c.extra.Load()+w.extra > c.maxWeight.Load()
}

// shrink removes expired entries, and then evicts entries from all policies in turn, until the cache is within its
// limits. It spares the entry that w has stored, and commits w.
func (c *Cache[K, V]) shrink(w *write[K, V]) {
	c.removeExpired(w)
	c.commit(w)

	var spared uint64
	if w.stored != nil {
		spared = w.stored.hash
	}

	empty := 0 // consecutive policies that had nothing to evict
	for i := int(spared >> 8); empty < len(c.policies) && c.overLimit(w); i++ {
		p := &c.policies[i&(len(c.policies)-1)]
		p.Lock()
		empty++
		victim := c.victim(p, spared, true)
		if c.evict(w, p, victim, false) {
			empty = 0
		}
		p.Unlock()
		c.commit(w)
	}
}
