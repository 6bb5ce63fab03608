package cache

import (
	"math"
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/ds/tinylfu"
)

// policy is the eviction policy for one shard or for all, a variant of W-TinyLFU. A new key is protected while it is in
// the admission window. When it leaves the window it competes with the victim, and the less frequently used of the
// two is evicted. The victim is the least frequently used entry that the clock hand has sampled recently. The policy
// refers to entries by hash, so that it keeps no value alive.
//
// The fields are grouped by how often they change, because each changed cache line must move between processors.
type policy struct {
	// Each insertion changes these fields, and the start of window.
	mu         sync.Mutex
	rejections uint // consecutive evictions of candidates instead of victims
	window     window

	size               int           // number of entries when the cache was last full; 0 with Options.LRU
	windowTicks        uint32        // length of the window, in tinylfu ticks
	sampling           atomic.Uint32 // one in this many keys is sampled, a power of two; 0 until the cache is full
	firstShard, shards int

	victim               uint64 // hash of the entry that was last chosen as the victim
	victimAccess         uint32 // its access field at that time
	handShard, handGroup int    // position of the clock hand
	_                    [16]byte

	freq tinylfu.Frequency // each insertion changes it too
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
func (s *shard) touch(e *header) {
	old := e.access.Load()
	if touched := tinylfu.Moment(s.hottest.Load()>>8).Touch(old, maxFrequency); touched != old {
		storeRelease(&e.access, touched)
	}
}

// stamp returns an access field with the current time of the policy and the given count.
func (s *shard) stamp(count uint32) uint32 { return s.hottest.Load()&^0xff | count }

// recordAccess records an access to e, which had the given hash. The caller must not hold a lock.
func (c *core) recordAccess(s *shard, e *header, hash uint64) {
	if c.lru == nil {
		s.touch(e)
		return
	}
	s.mu.Lock()
	c.lru.moveToFront(e.access.Load(), hash)
	s.mu.Unlock()
}

// admit runs the eviction policy for the entry that w has stored: it evicts entries of the same policy until the cache
// is within its limits again. It evicts the stored entry itself only if that is new and heavy. The caller must hold the
// lock of p.
func (c *core) admit(w *write, p *policy) {
	w.admitted = true
	if c.lru != nil {
		c.trimLRU(w)
		return
	}

	over := c.overLimit(w)
	if p.size == 0 || over {
		entries := int(c.totals.entries.Load() + w.entries)
		if share := max(entries>>bits.TrailingZeros(uint(len(c.policies))), 1); share != p.size {
			p.resize(share)
			if !c.filled.Load() {
				c.filled.Store(true)
			}
		}
	}

	var candidate position
	limit, heavy := c.windowLimit(w, p)
	if w.added {
		c.recordInsertion(w, p)
		if heavy {
			candidate = c.shardFor(w.hash).table.Load().findHash(w.hash)
		} else {
			p.window.push(w.hash, w.weight)
		}
	}

	if c.hasTinyPolicies(w) {
		over = false // shrink compares the entries of several policies
	}
	for ; over; over = c.overLimit(w) {
		for candidate.entry == nil && p.window.exceeds(limit) {
			candidate = c.byHash(p.window.pop(), w.hash)
		}
		victim := c.chooseVictim(p, candidate.entry, w.hash)
		if victim == nil && candidate.entry == nil {
			break
		}
		if victim == nil {
			c.evict(w, p, candidate, true)
			candidate = position{}
			p.rejections++
			continue
		}

		p.rejections = 0
		if candidate.entry == victim {
			candidate = position{}
		}
		c.evict(w, p, position{entry: victim}, false)
	}

	for p.window.exceeds(limit) {
		p.window.pop()
	}
}

// chooseVictim returns the entry to evict in favor of candidate, or nil if candidate itself should be evicted. The
// candidate may be nil. It is heavy if it has storedHash, the hash of the entry that is being admitted.
func (c *core) chooseVictim(p *policy, candidate *header, storedHash uint64) *header {
	if candidate == nil {
		return c.victim(p, storedHash, true)
	}
	access := candidate.access.Load()
	heavy := candidate.hash == storedHash
	search := p.rejections%searchInterval == 0 || p.freq.Count(access) > 1

	// Accesses only strengthen the last victim, so a candidate that loses against its old access field saves the lookup.
	if !search && !p.displaces(access, p.victimAccess, heavy) {
		return nil
	}
	victim := c.victim(p, storedHash, search)
	if victim == nil || !p.displaces(access, victim.access.Load(), heavy) {
		return nil
	}
	return victim
}

// windowLimit returns the target weight of the window of p, and whether the entry that w has stored is heavy. A heavy
// entry skips the window and competes at once, because it would otherwise displace many entries unconditionally.
func (c *core) windowLimit(w *write, p *policy) (limit int64, heavy bool) {
	if !c.opts.weighted {
		return int64(p.window.length), false
	}
	// The entry is left out of the average, so that an outlier does not raise its own threshold.
	others := c.totals.entries.Load() + w.entries - 1
	weight := w.weight
	if others <= 0 {
		return 0, false
	}
	mean := 1 + float64(max(c.totals.extra.Load()+w.extra-(weight-1), 0))/float64(others)
	limit = int64(min(float64(p.window.length)*mean, never/2))
	return limit, weight > limit && float64(weight) > heavyFactor*mean
}

// recordInsertion advances the logical clock of p for the new entry that w has stored. If its key was recently evicted,
// the entry gets that key's access frequency back.
func (c *core) recordInsertion(w *write, p *policy) {
	was := p.freq.Now()
	p.freq.Added(p.size)
	if p.freq.Now() != was {
		for i := range p.shards {
			c.shards[p.firstShard+i].hottest.Store(p.freq.Stamp(maxFrequency))
		}
	}
	if before := p.freq.TakeGhost(w.hash); before > 0 {
		storeRelease(&w.stored.access, p.freq.Stamp(min(before+1, maxFrequency)))
	}
}

// byHash returns the position of an entry with the given hash, unless there is none or the hash is spared.
func (c *core) byHash(hash, spared uint64) position {
	if hash == spared {
		return position{}
	}
	return c.shardFor(hash).table.Load().findHash(hash)
}

// score returns the eviction priority of an entry with the given access field. Higher scores are evicted first.
func (p *policy) score(access uint32) int64 {
	if age := p.freq.Age(access); age < p.windowTicks {
		return math.MinInt64/2 + int64(age) // protected, like an entry in the window
	}
	return p.freq.Score(access)
}

// displaces reports whether the victim should be evicted to make space for the candidate, which has just left the window
// or is heavy. The arguments are their access fields. A heavy candidate must have been used at least as often as the
// victim. Any other wins if the victim has the higher eviction score, with one exception.
//
// A victim that was used recently wins ties against a candidate that was not used in the window. Otherwise a loop
// over more keys than fit would evict each key just before its next access. In a loop the candidate is also one access
// ahead, so a victim that is used repeatedly tolerates that lead too. Recently means within graceTurnovers turnovers,
// where a turnover is as many insertions as the policy has entries.
func (p *policy) displaces(candidate, victim uint32, heavy bool) bool {
	freq := &p.freq
	tie := freq.Count(victim)
	if heavy {
		return freq.Count(candidate) >= tie
	}
	if tie >= loopFrequency {
		tie++
	}
	if freq.Age(victim) < tinylfu.Ticks(graceTurnovers, 1) &&
		freq.Age(candidate) >= p.windowTicks && freq.Count(candidate) <= tie {
		return false
	}
	return p.score(victim) > p.score(candidate)
}

// victim chooses an entry to evict: it samples entries at the CLOCK hand and returns the one with the highest
// eviction score. It never chooses the entry whose hash is spareHash, and returns nil if p has no other entry.
//
// Normally victim samples about sampleSize entries. If the entry that the previous call chose is still in the
// cache, victim saves work by comparing only that entry with the next few, or with none unless search is set.
// Sampling stops early at an entry that scores higher than a new key that was used once.
func (c *core) victim(p *policy, spareHash uint64, search bool) *header {
	worst := c.byHash(p.victim, spareHash).entry
	left := sampleSize
	highest := int64(math.MinInt64)
	if worst != nil {
		p.victimAccess = worst.access.Load()
		if !search {
			return worst
		}
		left = 1
		highest = p.score(p.victimAccess)
	}

	once := p.freq.Score(p.freq.Stamp(1))
	first := p.handShard
	for left > 0 && highest <= once && p.handShard-first <= p.shards {
		g := c.nextGroup(p)
		for m := g.tags.Load() & highs; m != 0; m &= m - 1 {
			e := g.slots[firstSlot(m)].Load()
			if e == nil || e.hash == spareHash {
				continue
			}
			left--
			access := e.access.Load()
			if score := p.score(access); score > highest {
				worst = e
				highest = score
				p.victim = e.hash
				p.victimAccess = access
			}
		}
	}
	return worst
}

func (c *core) nextGroup(p *policy) *group {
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

// evictOne evicts an entry of p other than the one that w has stored. It reports false if there is none.
func (c *core) evictOne(w *write, p *policy) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.lru != nil {
		return c.evictLeastRecent(w)
	}
	victim := c.victim(p, w.hash, true)
	if victim != nil {
		c.evict(w, p, position{entry: victim}, false)
	}
	return victim != nil
}

// evict removes at.entry, if it is still in its table, and retains it for reuse if it is mutable. The rest of the
// position is a hint. rejected is true if the entry has just left the window. The caller must hold the lock of p.
func (c *core) evict(w *write, p *policy, at position, rejected bool) {
	hash := at.entry.hash
	access := at.entry.access.Load()
	s := c.shardFor(hash)
	if !c.oneLock {
		s.mu.Lock()
	}
	if t := s.table.Load(); !t.holds(at) {
		e := at.entry
		at = t.findFunc(hash, func(other *header) bool { return other == e })
	}
	if at.entry != nil {
		c.drop(w, s, hash, at, EventEvicted)
		c.addSpare(s, at.entry)
	}
	if !c.oneLock {
		s.mu.Unlock()
	}
	if at.entry == nil || c.lru != nil {
		return
	}

	p.addGhost(hash, access)
	if sampled(hash, p) {
		ghosts := p.window.displaced
		if rejected || p.freq.Age(access) < tinylfu.Ticks(1, 1) { // a window as long as the cache would have retained it
			ghosts = p.window.rejected
		}
		ghosts.add(hash, access)
	}
}

// addSpare retains the evicted entry e for reuse, if it is mutable and s has room. The caller must hold the shard lock.
func (c *core) addSpare(s *shard, e *header) {
	if !e.has(mutable) {
		return
	}
	for i := range s.spares {
		if s.spares[i] == nil {
			e.beginWrite()
			c.typed.reset(e)
			s.spares[i] = e
			return
		}
	}
}

// takeSpare returns an entry that is mutable and busy, or nil. The caller must hold the shard lock.
func (s *shard) takeSpare() *header {
	for i := range s.spares {
		if e := s.spares[i]; e != nil {
			s.spares[i] = nil
			return e
		}
	}
	return nil
}

// addGhost records the access frequency of a removed entry, to be restored if its key returns.
func (p *policy) addGhost(hash uint64, access uint32) {
	if p.size > 0 {
		p.freq.AddGhost(hash, access, p.size)
	}
}
