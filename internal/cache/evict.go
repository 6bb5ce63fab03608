package cache

import (
	"math"
	"sync"

	"github.com/residedb/reside/internal/ds/tinylfu"
)

// policy chooses what goes. A new key is safe for a while, in the window. When it leaves that, it goes
// or the victim does, whichever was used less. The victim is the least used of the entries that a hand has passed lately.
// Entries are known by their hashes here, so that no value is kept alive.
type policy struct {
	sync.Mutex
	freq        tinylfu.Frequency
	size        int // how many entries there were when the cache was last full
	window      window
	windowTicks uint32 // the length of the window, in ticks of the uses
	victim      uint64

	handShard, handGroup int // the hand
}

const (
	maxFrequency   = 15 // more would let what was once asked for keep new keys out for long
	sampleSize     = 8  // entries of which a victim is the worst, at least
	graceTurnovers = 2  // turnovers of the cache for which an entry may be waiting for its turn
)

// touch marks an entry. One that all ask for is soon marked enough, and not written to any more. Of two uses at
// a time one may be lost.
func (c *Cache[K, V]) touch(e *Entry[K, V]) {
	was := e.access.Load()
	if is := tinylfu.Moment(c.moment.Load()).Touch(was, maxFrequency); is != was {
		e.access.Store(is)
	}
}

// overLimit reports whether a limit is passed.
func (c *Cache[K, V]) overLimit() bool {
	n := c.entries.Load()
	return c.o.MaxEntries > 0 && n > int64(c.o.MaxEntries) || c.o.MaxWeight > 0 && n+c.extra.Load() > c.o.MaxWeight
}

// admit makes room for an entry that was put in. It is not what goes.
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
			ghosts = p.window.rejected // a window as long as the cache would have kept it
		}
		ghosts.add(evictee.hash)
		c.evict(evictee)
	}
}

// enterWindow gives a new key the uses that it had when it went, and returns the entry that leaves the window for it.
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

// score is higher the sooner an entry should go.
func (c *Cache[K, V]) score(e *Entry[K, V]) int64 {
	if e == nil {
		return math.MinInt64
	}
	p, access := &c.policy, e.access.Load()
	if age := p.freq.Age(access); age < p.windowTicks {
		return math.MinInt64/2 + int64(age) // as safe as in the window
	}
	return p.freq.Score(access)
}

// displaces reports whether the candidate stays and the victim goes. While that may yet be waiting for its turn, as many uses
// are not enough: a loop over more keys than fit would push out each just before it comes to it.
func (c *Cache[K, V]) displaces(candidate, victim *Entry[K, V]) bool {
	u, ours, theirs := &c.policy.freq, candidate.access.Load(), victim.access.Load()
	if u.Age(theirs) < tinylfu.Ticks(graceTurnovers, 1) && u.Age(ours) >= c.policy.windowTicks && u.Count(ours) <= u.Count(theirs) {
		return false
	}
	return c.score(victim) > c.score(candidate)
}

// victim moves the hand on: over a sample if the last victim is gone, else over a group. It is nil if there is no
// entry but the spared one.
func (c *Cache[K, V]) victim(spared uint64) *Entry[K, V] {
	p := &c.policy
	worst, left := c.byHash(p.victim, spared), 1
	if worst == nil {
		left = min(sampleSize, int(c.entries.Load())-1)
	}
	highest, once := c.score(worst), p.freq.Score(p.freq.Stamp(1))
	for first := p.handShard; left > 0 && highest <= once && p.handShard-first <= len(c.shards); {
		g := c.nextGroup()
		for m := g.tags.Load() & highs; m != 0; m &= m - 1 {
			if e := g.slots[firstSlot(m)].Load(); e != nil && e.hash != spared {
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

// addGhost keeps how often a key that goes was used. The policy is locked.
func (c *Cache[K, V]) addGhost(e *Entry[K, V]) {
	if p := &c.policy; p.size > 0 {
		p.freq.AddGhost(e.hash, e.access.Load(), p.size)
	}
}
