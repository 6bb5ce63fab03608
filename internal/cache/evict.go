package cache

import (
	"math"
	"sync"

	"github.com/residedb/reside/internal/ds/tinylfu"
)

// policy is the eviction policy, a variant of W-TinyLFU. A new key is protected while it is in the admission
// window. When it leaves the window it competes with the victim, and the less frequently used of the two is
// evicted. The victim is the least frequently used entry that the clock hand has sampled recently. The policy
// refers to entries by hash, so that it keeps no value alive.
type policy struct {
	sync.Mutex
	freq        tinylfu.Frequency
	size        int // number of entries when the cache was last full
	window      window
	windowTicks uint32 // length of the window, in tinylfu ticks
	victim      uint64

	handShard, handGroup int // position of the clock hand
}

const (
	maxFrequency   = 15 // a higher cap would let formerly hot keys block new keys for too long
	sampleSize     = 8  // minimum number of entries sampled to find a victim
	graceTurnovers = 2  // cache turnovers for which an idle entry wins ties; see displaces
)

// touch records an access to e for the eviction policy, without locking. It writes to e only if the access time or
// count changes. That is rare for a hot entry, whose count soon reaches its maximum. Of two concurrent accesses,
// one may go uncounted.
func (c *Cache[K, V]) touch(e *Entry[K, V]) {
	was := e.access.Load()
	if is := tinylfu.Moment(c.moment.Load()).Touch(was, maxFrequency); is != was {
		e.access.Store(is)
	}
}

// overLimit reports whether the cache exceeds MaxEntries or MaxWeight.
func (c *Cache[K, V]) overLimit() bool {
	n := c.entries.Load()
	return c.o.MaxEntries > 0 && n > int64(c.o.MaxEntries) || c.o.MaxWeight > 0 && n+c.extra.Load() > c.o.MaxWeight
}

// admit runs the eviction policy after e has been stored: it evicts other entries until the cache is within its
// limits again. It never evicts e. added is true if e's key is new.
func (c *Cache[K, V]) admit(e *Entry[K, V], added bool) {
	p := &c.policy
	p.Lock()
	defer p.Unlock()
	if c.overLimit() {
		p.size = int(c.entries.Load())
		if !c.filled.Load() {
			c.filled.Store(true)
		}
	}
	var candidate *Entry[K, V]
	if added {
		candidate = c.enterWindow(e)
	}
	for c.overLimit() {
		evictee, ghosts := c.victim(e.hash), p.window.displaced
		if candidate != nil && (evictee == nil || !c.displaces(candidate, evictee)) {
			evictee, ghosts, candidate = candidate, p.window.rejected, nil
		}
		if evictee == nil {
			return
		}
		if p.freq.Age(evictee.access.Load()) < tinylfu.Ticks(1, 1) {
			ghosts = p.window.rejected // a window as long as the cache would have retained it
		}
		ghosts.add(evictee.hash)
		c.evict(evictee)
	}
}

// enterWindow adds the new entry e to the admission window, the FIFO queue of the newest keys. If e's key was
// recently evicted, e gets that key's access frequency back. enterWindow returns the entry that e pushes out of the
// window, or nil.
func (c *Cache[K, V]) enterWindow(e *Entry[K, V]) (candidate *Entry[K, V]) {
	p := &c.policy
	p.freq.Added(p.size)
	if now := uint32(p.freq.Now()); now != c.moment.Load() {
		c.moment.Store(now)
	}
	if before := p.freq.TakeGhost(e.hash); before > 0 {
		e.access.Store(p.freq.Stamp(min(before+1, maxFrequency)))
	}
	p.window.push(e.hash, p.size)
	p.windowTicks = tinylfu.Ticks(p.window.length, p.size)
	if hash, ok := p.window.pop(); ok {
		candidate = c.byHash(hash, e.hash)
	}
	return candidate
}

func (c *Cache[K, V]) byHash(hash, spared uint64) (e *Entry[K, V]) {
	if hash != spared {
		e, _ = c.shardFor(hash).table.Load().find(hash, nil)
	}
	return e
}

// score returns the eviction priority of e. Entries with higher scores are evicted first.
func (c *Cache[K, V]) score(e *Entry[K, V]) int64 {
	if e == nil {
		return math.MinInt64
	}
	p, access := &c.policy, e.access.Load()
	if age := p.freq.Age(access); age < p.windowTicks {
		return math.MinInt64/2 + int64(age) // protected, like an entry in the window
	}
	return p.freq.Score(access)
}

// displaces reports whether victim should be evicted to make space for candidate, the entry that has just left the
// admission window (the queue of the newest keys). Normally it returns true if victim has the higher eviction
// score.
//
// As an exception, it returns false if victim was used recently, candidate has not been used for the length of the
// window, and victim's access count is at least as high. Otherwise a loop over more keys than fit would evict each
// key just before its next access. Recently means within graceTurnovers turnovers, where a turnover is as many
// insertions as the cache has keys.
func (c *Cache[K, V]) displaces(candidate, victim *Entry[K, V]) bool {
	u, ours, theirs := &c.policy.freq, candidate.access.Load(), victim.access.Load()
	if u.Age(theirs) < tinylfu.Ticks(graceTurnovers, 1) && u.Age(ours) >= c.policy.windowTicks && u.Count(ours) <= u.Count(theirs) {
		return false
	}
	return c.score(victim) > c.score(candidate)
}

// victim chooses an entry to evict: it samples entries at the CLOCK hand and returns the one with the highest
// eviction score. It never chooses the entry whose hash is spareHash, and returns nil if there is no other entry.
//
// Normally victim samples about sampleSize entries. If the entry that the previous call chose is still in the
// cache, victim saves work by comparing only that entry with the next few. Sampling stops early at an entry that
// scores higher than a new key that was used once.
func (c *Cache[K, V]) victim(spareHash uint64) *Entry[K, V] {
	p := &c.policy
	worst, left := c.byHash(p.victim, spareHash), 1
	if worst == nil {
		left = min(sampleSize, int(c.entries.Load())-1)
	}
	highest, once := c.score(worst), p.freq.Score(p.freq.Stamp(1))
	for first := p.handShard; left > 0 && highest <= once && p.handShard-first <= len(c.shards); {
		g := c.nextGroup()
		for m := g.tags.Load() & highs; m != 0; m &= m - 1 {
			if e := g.slots[firstSlot(m)].Load(); e != nil && e.hash != spareHash {
				if left--; c.score(e) > highest {
					worst, highest = e, c.score(e)
				}
			}
		}
	}
	if worst != nil {
		p.victim = worst.hash
	}
	return worst
}

func (c *Cache[K, V]) nextGroup() *group[K, V] {
	p := &c.policy
	for p.handGroup++; ; p.handShard, p.handGroup = p.handShard+1, 0 {
		if t := c.shards[p.handShard&(len(c.shards)-1)].table.Load(); p.handGroup < len(t.groups) {
			return &t.groups[p.handGroup]
		}
	}
}

func (c *Cache[K, V]) evict(e *Entry[K, V]) {
	p := c.shardFor(e.hash)
	p.Lock()
	e, _ = c.drop(p, e.hash, &e.Key, Evicted)
	p.Unlock()
	if e != nil {
		c.addGhost(e)
	}
}

// addGhost records the access frequency of the removed entry e, to be restored if its key returns. The caller must
// hold the policy lock.
func (c *Cache[K, V]) addGhost(e *Entry[K, V]) {
	if p := &c.policy; p.size > 0 {
		p.freq.AddGhost(e.hash, e.access.Load(), p.size)
	}
}
