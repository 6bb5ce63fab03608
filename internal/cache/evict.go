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
	uses   tinylfu.Uses
	size   int // how many entries there were when the cache was last full
	window window
	young  uint32 // the length of the window, in ticks of the uses
	victim uint64

	part, group int // the hand
}

const (
	mostUses = 15 // more would let what was once asked for keep new keys out for long
	sample   = 8  // entries of which a victim is the worst, at least
	patience = 2  // turnovers of the cache for which an entry may be waiting for its turn
)

// use marks an entry. One that all ask for is soon marked enough, and not written to any more. Of two uses at
// a time one may be lost.
func (c *Cache[K, V]) use(e *Entry[K, V]) {
	was := e.access.Load()
	if is := tinylfu.Moment(c.moment.Load()).Used(was, mostUses); is != was {
		e.access.Store(is)
	}
}

// over reports whether a limit is passed.
func (c *Cache[K, V]) over() bool {
	n := c.entries.Load()
	return c.o.MaxEntries > 0 && n > int64(c.o.MaxEntries) || c.o.MaxWeight > 0 && n+c.extra.Load() > c.o.MaxWeight
}

// admit makes room for an entry that was put in. It is not what goes.
func (c *Cache[K, V]) admit(e *Entry[K, V], added bool) {
	p := &c.policy
	p.Lock()
	defer p.Unlock()
	if c.over() {
		p.size = int(c.entries.Load())
		if !c.filled.Load() {
			c.filled.Store(true)
		}
	}
	var candidate *Entry[K, V]
	if added {
		candidate = c.enter(e)
	}
	for c.over() {
		goes, gone := c.victim(e.hash), p.window.displaced
		if candidate != nil && (goes == nil || !c.displaces(candidate, goes)) {
			goes, gone, candidate = candidate, p.window.refused, nil
		}
		if goes == nil {
			return
		}
		if p.uses.Age(goes.access.Load()) < tinylfu.Ticks(1, 1) {
			gone = p.window.refused // a window as long as the cache would have kept it
		}
		gone.add(goes.hash)
		c.evict(goes)
	}
}

// enter gives a new key the uses that it had when it went, and returns the entry that leaves the window for it.
func (c *Cache[K, V]) enter(e *Entry[K, V]) (candidate *Entry[K, V]) {
	p := &c.policy
	p.uses.Added(p.size)
	if now := uint32(p.uses.Now()); now != c.moment.Load() {
		c.moment.Store(now)
	}
	if before := p.uses.Recall(e.hash); before > 0 {
		e.access.Store(p.uses.Stamp(min(before+1, mostUses)))
	}
	p.window.enter(e.hash, p.size)
	p.young = tinylfu.Ticks(p.window.length, p.size)
	if hash, ok := p.window.leave(); ok {
		candidate = c.byHash(hash, e.hash)
	}
	return candidate
}

func (c *Cache[K, V]) byHash(hash, spared uint64) (e *Entry[K, V]) {
	if hash != spared {
		e, _ = c.part(hash).table.Load().find(hash, nil)
	}
	return e
}

// score is higher the sooner an entry should go.
func (c *Cache[K, V]) score(e *Entry[K, V]) int64 {
	if e == nil {
		return math.MinInt64
	}
	p, access := &c.policy, e.access.Load()
	if age := p.uses.Age(access); age < p.young {
		return math.MinInt64/2 + int64(age) // as safe as in the window
	}
	return p.uses.Score(access)
}

// displaces reports whether the candidate stays and the victim goes. While that may yet be waiting for its turn, as many uses
// are not enough: a loop over more keys than fit would push out each just before it comes to it.
func (c *Cache[K, V]) displaces(candidate, victim *Entry[K, V]) bool {
	u, ours, theirs := &c.policy.uses, candidate.access.Load(), victim.access.Load()
	if u.Age(theirs) < tinylfu.Ticks(patience, 1) && u.Age(ours) >= c.policy.young && u.Count(ours) <= u.Count(theirs) {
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
		left = min(sample, int(c.entries.Load())-1)
	}
	highest, once := c.score(worst), p.uses.Score(p.uses.Stamp(1))
	for first := p.part; left > 0 && highest <= once && p.part-first <= len(c.parts); {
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
	for p.group++; ; p.part, p.group = p.part+1, 0 {
		if t := c.parts[p.part&(len(c.parts)-1)].table.Load(); p.group < len(t.groups) {
			return &t.groups[p.group]
		}
	}
}

func (c *Cache[K, V]) evict(e *Entry[K, V]) {
	p := c.part(e.hash)
	p.Lock()
	e, _ = c.drop(p, e.hash, &e.Key, Evicted)
	p.Unlock()
	if e != nil {
		c.remember(e)
	}
}

// remember keeps how often a key that goes was used. The policy is locked.
func (c *Cache[K, V]) remember(e *Entry[K, V]) {
	if p := &c.policy; p.size > 0 {
		p.uses.Remember(e.hash, e.access.Load(), p.size)
	}
}
