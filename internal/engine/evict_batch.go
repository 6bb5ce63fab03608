package engine

import (
	"slices"
	"sync"

	"github.com/residedb/reside/internal/base/prefetch"
	"github.com/residedb/reside/internal/ds/dict"
)

// This file implements eviction for large stores. A batch samples one stripe, and evicts the keys with the highest
// scores in one transaction. The following writes then find free memory and take the fast path. Each step of a batch
// prefetches the memory that the next step needs, because cache misses are most of the cost.
//
// The stripes take turns, so concurrent writers evict from different stripes and share no lock. A batch is proportional
// to the number of keys in its stripe, which gives all keys the same chance of being sampled.

const (
	minBatchStore = 8192 // in a store with fewer keys, batches would lower the hit ratio

	minBatch = 8  // a store whose batches would have fewer keys uses the candidate pool
	maxBatch = 32 // keys in the batch of an average stripe

	// Only the same stripe can reuse the memory that a batch frees. A batch that would exceed batchMemory therefore
	// shrinks, by up to half.
	batchMemory = 24 << 10

	batchDivisor       = 512 // a batch evicts at most this fraction of the store's keys,
	stripeBatchDivisor = 8   // and this fraction of its stripe's keys
	headroomDivisor    = 256 // it stops when this fraction of MaxMemory is free
	unprotectedDivisor = 8   // it evicts nothing if less than this fraction of its samples is unprotected
)

// batch holds the reusable buffers for evicting from one stripe.
type batch struct {
	items   []dict.Item
	samples []sampled // in runs of one database
	scores  []int64
}

var batchPool = sync.Pool{New: func() any { return new(batch) }}

// sampled is an entry that a batch may evict.
type sampled struct {
	entry *Entry
	item  dict.Item // without the hash under a volatile policy
	score int64
	db    int
}

// evictBatch evicts a batch of keys from the next stripe. If a lease has reserved that whole stripe, it adds the size
// of a batch to the overdraft instead. It reports false if the caller must use the candidate pool to make progress.
func (v *evictor) evictBatch(e *Engine, config *Config) bool {
	if e.numKeys() < minBatchStore {
		return false
	}

	turn := v.turn.Add(1)
	s := &e.stripes[turn&uint32(len(e.stripes)-1)]
	s.lock()
	if l := s.wholeHolder(); l != nil {
		// newHold needs the stripe lock, but postponeBatch must run without it. It takes v.mu, and evictOne locks
		// stripes while it holds v.mu, so the two would deadlock.
		h := newHold(s, l)
		s.unlock()
		return v.postponeBatch(config, h)
	}
	tx := s.begin()
	defer tx.End()

	keys := s.candidates(config)
	mean := v.updateMean(keys)
	size := e.batchSize(mean)
	if size < minBatch || keys == 0 {
		return false
	}
	if !v.mustEvict(e, config) { // another writer has freed enough, or eviction is suspended
		return true
	}

	// The samples point to entries. They stay valid because the stripe remains locked, nothing is added to it, and
	// compaction waits for the commit.
	b := batchPool.Get().(*batch)
	defer b.free()
	n := s.round(size * min(float64(keys)/mean, 2))
	b.sample(s, config, config.batchSamples(n))
	victims := b.victims(s, config, n)
	s.prepareEviction(config, victims)
	tx.evictAll(s, config, victims)
	return len(victims) > 0
}

// updateMean adds a stripe's number of evictable keys to the moving average, and returns the average. Concurrent calls
// may lose an update, which is harmless.
func (v *evictor) updateMean(keys int) float64 {
	sum := v.recentKeys.Load()
	sum += int64(keys) - sum/recentStripes
	v.recentKeys.Store(sum)
	return float64(sum) / recentStripes
}

// recentStripes is the number of batches over which updateMean averages.
const recentStripes = 16

// batchSize returns the number of keys to evict from an average stripe, which has mean evictable keys.
func (e *Engine) batchSize(mean float64) float64 {
	limit := min(max(batchMemory/e.meanEntrySize(), maxBatch/2), maxBatch)
	return min(float64(limit), mean/stripeBatchDivisor, mean*float64(len(e.stripes))/batchDivisor)
}

// batchSamples returns the number of keys to sample for a batch of n. A sweep needs fewer samples than random choices
// do, because it always visits the positions that it saw longest ago. The factors give the hit ratios of the candidate
// pool, and so of Redis, for the same Samples. More samples would make LRU more exact, and thus more vulnerable to
// scans.
func (c *Config) batchSamples(n int) int {
	sixteenths := 7
	if c.Policy.lfu() || c.Policy.tinyLFU() {
		sixteenths = 10
	}
	return n + (c.samplesPerKey()-1)*(sixteenths*n+16)/16
}

// postponeBatch adds the estimated size of a batch to the debt of the stripe of h, and reports whether it did.
func (v *evictor) postponeBatch(c *Config, h hold) bool {
	e := h.stripe.eng
	size := e.batchSize(float64(v.recentKeys.Load()) / recentStripes)
	if size < minBatch {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.overdraft.add(c, h, int64(size)*e.meanEntrySize())
}

// round rounds x up or down at random, so that the expected result is x.
func (s *stripe) round(x float64) int { return int(float64(x) + float64(s.random().Float64())) }

func (b *batch) free() {
	// A pooled batch must not keep the sampled entries alive.
	b.samples = resetSlice(b.samples)
	batchPool.Put(b)
}

// sample fills b.samples with about n distinct entries of s that the policy applies to, and scores them.
func (b *batch) sample(s *stripe, config *Config, n int) {
	share := min(float64(n)/float64(s.candidates(config)), 1)
	for db, sp := range s.spaces {
		// This also skips a nil space. sp.evictable is current, because candidates drops an outdated set.
		if sp.candidates(config) == 0 {
			continue
		}
		if sp.evictable != nil {
			b.items = s.sweepEvictable(sp, share, b.items[:0])
		} else {
			b.items = s.sweep(sp, config.Policy, share, b.items[:0])
		}
		for _, item := range b.items {
			e := sp.keys.entry(item.Ref())
			prefetch.Value(e)
			b.samples = append(b.samples, sampled{entry: e, item: item, db: db})
		}
	}

	// The expiry heap also contains hashes that have only field TTLs.
	if config.Policy.volatile() {
		b.samples = slices.DeleteFunc(b.samples, func(x sampled) bool { return !config.Policy.mayEvict(x.entry) })
	}

	// A lease may be reading its keys without the lock, and its undo log refers to them.
	if s.reserved != nil {
		b.samples = slices.DeleteFunc(b.samples, func(x sampled) bool { return s.isReserved(x.entry.KeyHash(), false) })
	}
	if all := b.samples; len(all) > 0 && all[0].db != all[len(all)-1].db {
		rotate(all, s.random().IntN(len(all))) // among equal scores the first is evicted, which must favor no database
	}

	now := s.eng.evictionTime(config)
	for i := range b.samples {
		sample := &b.samples[i]
		sample.score = config.evictionScore(s, sample.entry, now)
	}
}

// victims returns about n unprotected samples with the highest scores, or fewer if some samples are protected.
//
// Reading a key can cost a cache miss, so only the victims are checked until one of them is protected. The following
// batches of s check all samples, because protected keys that are never used would otherwise displace the victims.
func (b *batch) victims(s *stripe, c *Config, n int) []sampled {
	protected := func(x sampled) bool { return c.protectsEntry(x.entry) }
	if !s.sawProtected {
		best := b.highest(n)
		victims := slices.DeleteFunc(best, protected)
		s.sawProtected = len(victims) < len(best)
		return victims
	}

	all := len(b.samples)
	b.samples = slices.DeleteFunc(b.samples, protected)
	s.sawProtected = len(b.samples) < all
	if len(b.samples) < max(all/unprotectedDivisor, 1) {
		return nil
	}
	return b.highest(n * len(b.samples) / all)
}

// rotate moves the first n samples to the end.
func rotate(all []sampled, n int) {
	slices.Reverse(all[:n])
	slices.Reverse(all[n:])
	slices.Reverse(all)
}

// sweep appends to items the given share of the entries of sp or, under a volatile policy, of its expiry heap.
// Successive calls visit all positions before they repeat one.
//
// The positions are spread over the whole table. Evicting from consecutive slots would leave the others overloaded,
// which lengthens their probe sequences.
func (s *stripe) sweep(sp *space, p Policy, share float64, items []dict.Item) []dict.Item {
	if p.volatile() {
		for i := range s.advance(sp, len(sp.expiries.refs), share).all {
			if r := sp.expiries.refs[i]; r < holeRef {
				items = append(items, dict.ItemOf(0, r))
			}
		}
		return items
	}
	groups := s.advance(sp, sp.keys.words.Groups(), share)
	for i := range groups.all {
		sp.keys.words.PrefetchGroup(i)
	}
	// The load of the table is uneven, so the number of groups is only an estimate. Too few samples would evict hot keys.
	want := len(items) + s.round(share*float64(sp.keys.len()))

	// The limit ends the sweep before it repeats a group. An entry that was sampled twice could be removed twice.
	groups.count = groups.limit
	for i := range groups.all {
		sp.cursor = i
		if len(items) >= want {
			break
		}
		items = sp.keys.words.AppendGroup(items, i)
	}
	return items
}

// sweepEvictable is like sweep for a space that has an evictableSet.
func (s *stripe) sweepEvictable(sp *space, share float64, items []dict.Item) []dict.Item {
	for i := range s.advance(sp, len(sp.evictable.hashes), share).all {
		_, item := sp.evictableAt(i)
		items = append(items, item)
	}
	return items
}

// progression is an arithmetic progression of count numbers modulo limit.
type progression struct{ first, step, count, limit int }

// advance returns the given share of the numbers below limit, starting at the cursor of sp, and moves the cursor past
// them.
func (s *stripe) advance(sp *space, limit int, share float64) progression {
	// A count above the limit would repeat positions, and an entry could then be removed twice.
	count := min(s.round(share*float64(limit)), limit)
	p := progression{first: sp.cursor % limit, step: sweepStep(limit), count: count, limit: limit}
	sp.cursor = int((int64(p.first) + int64(p.count)*int64(p.step)) % int64(limit))
	return p
}

func (p progression) all(yield func(int) bool) {
	at := p.first
	for range p.count {
		if !yield(at) {
			return
		}
		at += p.step
		at -= p.limit * oneIf(at >= p.limit)
	}
}

// sweepStep returns a number that is coprime to n, and near n divided by the golden ratio. Its multiples modulo n are
// evenly spread, and include every position.
func sweepStep(n int) int {
	for step := int(float64(n) * 0.6180339887); ; step++ {
		a, b := n, step
		for b != 0 {
			a, b = b, a%b
		}
		if a == 1 {
			return step
		}
	}
}

// highest moves the n samples with the highest scores to the front, without reordering them, and returns them.
func (b *batch) highest(n int) []sampled {
	all := b.samples
	if n == 0 || n >= len(all) {
		return all[:min(n, len(all))]
	}

	b.scores = slices.Grow(b.scores[:0], 2*len(all))[:2*len(all)]
	for i := range all {
		b.scores[i] = all[i].score
	}
	least, ties := nthHighest(b.scores[:len(all)], b.scores[len(all):], n)

	// To avoid unpredictable branches, every sample is copied. The next one overwrites it unless found advances.
	found := 0
	for i := 0; found < n; i++ {
		all[found] = all[i]
		tie := oneIf(all[i].score == least) & oneIf(ties > 0)
		found = found + oneIf(all[i].score > least) + tie
		ties -= tie
	}
	return all[:n]
}

// nthHighest returns the lowest of the n highest scores, and how many of those n are equal to it. It overwrites scores
// and scratch, which must have the same length. It is a quickselect whose partitioning has no branches.
func nthHighest(scores, scratch []int64, n int) (score int64, ties int) {
	for {
		pivot := scores[len(scores)/2]
		above := 0
		below := 0
		for _, x := range scores {
			scores[above] = x
			scratch[below] = x
			above += oneIf(x > pivot)
			below += oneIf(x < pivot)
		}

		switch rest := len(scores) - below; {
		case n <= above:
			scores = scores[:above]
		case n <= rest:
			return pivot, n - above
		default:
			scores, scratch = scratch[:below], scores
			n -= rest
		}
	}
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// prepareEviction adds any missing hashes to victims, and prefetches the memory that evicting them changes.
func (s *stripe) prepareEviction(c *Config, victims []sampled) {
	for i := range victims {
		sample := &victims[i]
		sp := s.spaces[sample.db]
		sp.expiries.prefetchRemoval(sample.entry)
		if c.Policy.volatile() {
			// The expiry heap has no hashes, and evictAll needs one to find the entry's slot.
			sample.item = dict.ItemOf(HashOf(sample.entry.Key()), sample.item.Ref())
			sp.keys.words.Prefetch(sample.item.Hash())
		}
		if c.Policy.tinyLFU() {
			c.frequencies[s.index].Prefetch(sample.item.Hash())
		}
	}
}

// evictAll evicts victims, which are entries of s, until enough memory is free. It updates the totals, which all
// processors share, once per run of one database.
func (tx *Tx) evictAll(s *stripe, c *Config, victims []sampled) {
	// The loop bypasses unlink, so it must invalidate optimistic reads itself.
	s.beginWrite()
	excess := s.eng.Memory() - (c.ceiling - c.ceiling/headroomDivisor)
	for len(victims) > 0 && excess > 0 {
		sp := s.spaces[victims[0].db]
		n := 0
		var size int64
		for ; n < len(victims) && victims[n].db == sp.db && size < excess; n++ {
			sample := &victims[n]

			// The removal comes last, because the first two steps read the entry that it frees. The slot is looked up
			// only then, because each removal invalidates the slots of the other victims.
			tx.recordEviction(s, sp, c, sample.item.Hash(), sample.entry)
			size += s.unregister(sp, sample.entry)
			sp.keys.remove(sp.keys.words.SlotOf(sample.item))
		}

		sp.keys.words.ExpectChurn()
		s.countRemoved(sp, size)
		victims = victims[n:]
		excess -= size
	}
}
