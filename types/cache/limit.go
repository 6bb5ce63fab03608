package cache

import (
	"cmp"
	"math"
)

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
		p := &c.policies[i&(len(c.policies)-1)]
		if c.hasTinyPolicies(w) {
			p = c.weakestPolicy(w, i)
		}
		if c.evictOne(w, p) {
			empty = 0
		}
		c.commit(w)
	}
}

// minPolicySize is the number of entries that a policy needs to choose well.
const minPolicySize = 16

// hasTinyPolicies reports whether the entries are spread over too many policies, because Resize has lowered the limit.
func (c *core) hasTinyPolicies(w *write) bool {
	return len(c.policies) > 1 && c.totals.entries.Load()+w.entries < int64(len(c.policies))*minPolicySize
}

// weakestPolicy compares the victims of several policies, beginning at the given index, and returns the policy whose
// victim is used least.
func (c *core) weakestPolicy(w *write, first int) *policy {
	weakest := &c.policies[first&(len(c.policies)-1)]
	highest := int64(math.MinInt64)
	for i, left := 0, sampleSize; i < len(c.policies) && left > 0; i++ {
		p := &c.policies[(first+i)&(len(c.policies)-1)]
		p.mu.Lock()
		if victim := c.victim(p, w.hash, true); victim != nil {
			left--
			if score := p.freq.Score(p.victimAccess); score > highest {
				weakest = p
				highest = score
			}
		}
		p.mu.Unlock()
	}
	return weakest
}
