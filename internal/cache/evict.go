package cache

import (
	"math"
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/ds/tinylfu"
)

// policy is the eviction policy for a range of shards, a variant of W-TinyLFU. A new key is protected while it is in
// the admission window. When it leaves the window it competes with the victim, and the less frequently used of the
// two is evicted. The victim is the least frequently used entry that the clock hand has sampled recently. The policy
// refers to entries by hash, so that it keeps no value alive.
type policy struct {
	sampling           atomic.Uint32 // one in this many keys is sampled, a power of two; 0 until the cache is full
	firstShard, shards int
	_                  [40]byte // readers do not share a cache line with the lock

	sync.Mutex
	size        int    // number of entries when the cache was last full; 0 with Options.LRU
	windowTicks uint32 // length of the window, in tinylfu ticks
	victim      uint64
	rejections  uint // consecutive evictions of candidates instead of victims

	handShard, handGroup int // position of the clock hand

	window window
	freq   tinylfu.Frequency
}

const (
	maxFrequency   = 15 // a higher cap would let formerly hot keys block new keys for too long
	sampleSize     = 8  // minimum number of entries sampled to find a victim
	graceTurnovers = 4  // cache turnovers for which an idle entry wins ties; see displaces
	loopFrequency  = 3  // count from which an entry also wins against a count that is higher by one
	searchInterval = 8  // while new keys are rejected, only one in this many looks for a better victim
	heavyFactor    = 8  // an entry is heavy from this multiple of the average weight; see windowLimit
)

// touch records an access to e for the eviction policy, without locking. It writes to e only if the access time or
// count changes. That is rare for a hot entry, whose count soon reaches its maximum. Of two concurrent accesses,
// one may go uncounted.
func (p *shard[K, V]) touch(e *Entry[K, V]) {
	old := e.access.Load()
	if touched := tinylfu.Moment(p.moment.Load()).Touch(old, maxFrequency); touched != old {
		e.access.Store(touched)
	}
}

// admit runs the eviction policy for the entry that write has stored: it evicts entries of the same policy until the
// cache is within its limits again. It evicts the stored entry itself only if that is new and heavy.
func (c *Cache[K, V]) admit(write *write[K, V]) {
	entry := write.stored
	policy := c.shardFor(entry.hash).policy
	policy.Lock()
	defer policy.Unlock()

	if c.lru != nil {
		for c.overLimit(write) {
			victim := leastRecent(c, entry.hash)
			if evicted := c.evict(write, policy, victim, false); !evicted {
				break
			}
		}
		return
	}

	if hash, ok := policy.window.oldest(); ok {
		c.prefetch(hash) // the miss overlaps with that of the ghost set
	}
	if policy.size == 0 || c.overLimit(write) {
		entries := int(c.entries.Load() + write.entries)
		perPolicy := entries >> bits.TrailingZeros(uint(len(c.policies)))
		policy.resize(max(perPolicy, 1))
		if !c.filled.Load() {
			c.filled.Store(true)
		}
	}

	var candidate *Entry[K, V]
	limit, heavy := c.windowLimit(write, policy)
	if write.added {
		c.recordInsertion(policy, entry)
		if heavy {
			candidate = entry
		} else {
			policy.window.push(entry.hash, entry.weight)
		}
	}

	for c.overLimit(write) {
		for candidate == nil && policy.window.exceeds(limit) {
			oldest := policy.window.pop()
			candidate = c.byHash(oldest, entry.hash)
		}
		search := policy.rejections%searchInterval == 0 || candidate == nil || policy.freq.Count(candidate.access.Load()) > 1
		victim := c.victim(policy, entry.hash, search)
		if candidate != nil && (victim == nil || !c.displaces(policy, candidate, victim, candidate == entry)) {
			c.evict(write, policy, candidate, true)
			candidate = nil
			policy.rejections++
			continue
		}

		policy.rejections = 0
		if evicted := c.evict(write, policy, victim, false); !evicted {
			break
		}
		if victim == candidate {
			candidate = nil
		}
	}

	for policy.window.exceeds(limit) {
		policy.window.pop()
	}
}

// windowLimit returns the target weight of the window of p, and whether the entry that w has stored is heavy. A heavy
// entry skips the window and competes at once, because it would otherwise displace many entries unconditionally.
func (c *Cache[K, V]) windowLimit(w *write[K, V], p *policy) (limit int64, heavy bool) {
	if c.opts.Weigh == nil {
		return int64(p.window.length), false
	}
	// The entry is left out of the average, so that an outlier does not raise its own threshold.
	others := c.entries.Load() + w.entries - 1
	weight := w.stored.weight
	if others <= 0 {
		return 0, false
	}
	mean := 1 + float64(max(c.extra.Load()+w.extra-(weight-1), 0))/float64(others)
	limit = int64(min(float64(p.window.length)*mean, never/2))
	return limit, weight > limit && float64(weight) > heavyFactor*mean
}

// recordInsertion advances the logical clock of p for the new entry e. If e's key was recently evicted, e gets that
// key's access frequency back.
func (c *Cache[K, V]) recordInsertion(p *policy, e *Entry[K, V]) {
	was := p.freq.Now()
	p.freq.Added(p.size)
	if p.freq.Now() != was {
		for i := range p.shards {
			c.shards[p.firstShard+i].moment.Store(uint32(p.freq.Now()))
		}
	}
	if before := p.freq.TakeGhost(e.hash); before > 0 {
		e.access.Store(p.freq.Stamp(min(before+1, maxFrequency)))
	}
}

func (c *Cache[K, V]) byHash(hash, spared uint64) (e *Entry[K, V]) {
	if hash != spared {
		e, _ = c.shardFor(hash).table.Load().find(hash, nil)
	}
	return e
}

// score returns the eviction priority of e. Entries with higher scores are evicted first.
func (c *Cache[K, V]) score(p *policy, e *Entry[K, V]) int64 {
	if e == nil {
		return math.MinInt64
	}
	access := e.access.Load()
	if age := p.freq.Age(access); age < p.windowTicks {
		return math.MinInt64/2 + int64(age) // protected, like an entry in the window
	}
	return p.freq.Score(access)
}

// displaces reports whether victim should be evicted to make space for candidate, which has just left the window or
// is heavy. A heavy candidate must have been used at least as often as victim. Any other wins if victim has the
// higher eviction score, with one exception.
//
// A victim that was used recently wins ties against a candidate that was not used in the window. Otherwise a loop
// over more keys than fit would evict each key just before its next access. In a loop the candidate is also one access
// ahead, so a victim that is used repeatedly tolerates that lead too. Recently means within graceTurnovers turnovers,
// where a turnover is as many insertions as the policy has entries.
func (c *Cache[K, V]) displaces(p *policy, candidate, victim *Entry[K, V], heavy bool) bool {
	freq := &p.freq
	ours := candidate.access.Load()
	theirs := victim.access.Load()
	tie := freq.Count(theirs)
	if heavy {
		return freq.Count(ours) >= tie
	}
	if tie >= loopFrequency {
		tie++
	}
	if freq.Age(theirs) < tinylfu.Ticks(graceTurnovers, 1) &&
		freq.Age(ours) >= p.windowTicks && freq.Count(ours) <= tie {
		return false
	}
	return c.score(p, victim) > c.score(p, candidate)
}

// victim chooses an entry to evict: it samples entries at the CLOCK hand and returns the one with the highest
// eviction score. It never chooses the entry whose hash is spareHash, and returns nil if policy has no other entry.
//
// Normally victim samples about sampleSize entries. If the entry that the previous call chose is still in the
// cache, victim saves work by comparing only that entry with the next few, or with none unless search is set.
// Sampling stops early at an entry that scores higher than a new key that was used once.
//
// With Options.LRU, victim instead returns the least recently used entry.
func (c *Cache[K, V]) victim(policy *policy, spareHash uint64, search bool) *Entry[K, V] {
	if c.lru != nil {
		return leastRecent(c, spareHash)
	}

	worst := c.byHash(policy.victim, spareHash)
	left := 1
	if worst == nil {
		left = sampleSize
	} else if !search {
		return worst
	}

	highest := c.score(policy, worst)
	once := policy.freq.Score(policy.freq.Stamp(1))
	first := policy.handShard
	for left > 0 && highest <= once && policy.handShard-first <= policy.shards {
		g := c.nextGroup(policy)
		for m := g.tags.Load() & highs; m != 0; m &= m - 1 {
			if e := g.slots[firstSlot(m)].Load(); e != nil && e.hash != spareHash {
				left--
				if c.score(policy, e) > highest {
					worst = e
					highest = c.score(policy, e)
				}
			}
		}
	}

	if worst != nil {
		policy.victim = worst.hash
	}
	return worst
}

func (c *Cache[K, V]) nextGroup(p *policy) *group[K, V] {
	p.handGroup++
	for {
		t := c.shards[p.firstShard+p.handShard&(p.shards-1)].table.Load()
		if p.handGroup < len(t.groups) {
			return &t.groups[p.handGroup]
		}
		p.handShard++
		p.handGroup = 0
	}
}

// evict removes the key of e, and reports false if e is nil. rejected is true if e has just left the window.
func (c *Cache[K, V]) evict(w *write[K, V], p *policy, e *Entry[K, V], rejected bool) bool {
	if e == nil {
		return false
	}
	s := c.shardFor(e.hash)
	s.Lock()
	e, _ = c.drop(w, s, e.hash, &e.Key, Evicted)
	s.Unlock()
	if e == nil {
		return true
	}

	access := e.access.Load()
	p.addGhost(e.hash, access)
	if sampled(e.hash, p) {
		ghosts := p.window.displaced
		if rejected || p.freq.Age(access) < tinylfu.Ticks(1, 1) { // a window as long as the cache would have retained it
			ghosts = p.window.rejected
		}
		ghosts.add(e.hash, access)
	}
	return true
}

// addGhost records the access frequency of a removed entry, to be restored if its key returns.
func (p *policy) addGhost(hash uint64, access uint32) {
	if p.size > 0 {
		p.freq.AddGhost(hash, access, p.size)
	}
}
