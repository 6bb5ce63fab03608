package engine

import (
	"cmp"
	"slices"
)

// This file evicts one key at a time, as Redis does: it samples a few keys, and keeps the best candidates in a pool for
// later evictions. The evictor's mutex must be held.

// poolSize is the capacity of the candidate pool.
const poolSize = 16

// candidate is a key that could be evicted.
type candidate struct {
	id    keyID
	hash  uint64
	score int64 // a higher score is evicted sooner
	size  int64 // accounted bytes
}

// evict deletes the best candidate for eviction, and reports false if there is none. If a lease has reserved the
// key's whole stripe, evict lets the store exceed MaxMemory by the size of the key instead, and still reports true.
func (v *evictor) evict(e *Engine, c *Config) bool {
	// The scores of different policies are not comparable.
	if v.policy != c.Policy {
		v.policy = c.Policy
		v.pool = nil
	}

	// Every candidate in the pool may be outdated, so only an empty sample proves that no key can be evicted.
	for v.sample(e, c) > 0 {
		for len(v.pool) > 0 {
			last := len(v.pool) - 1
			best := v.pool[last]
			v.pool = v.pool[:last]
			if v.evictKey(e, best, c) {
				return true
			}
		}
	}
	return false
}

// sample offers about c.Samples keys to the candidate pool and returns the number examined. It visits stripes in
// random order until it has enough, so one large stripe can supply the whole sample.
func (v *evictor) sample(e *Engine, c *Config) (seen int) {
	want := c.samplesPerKey()
	for i := range e.stripes {
		seen += v.sampleStripe(c, v.shuffledStripe(e, i), want-seen)
		if seen >= want {
			break
		}
	}
	return seen
}

// sampleStripe offers up to n keys of s to the candidate pool and returns their number.
func (v *evictor) sampleStripe(config *Config, s *stripe, n int) (seen int) {
	s.lock()
	defer s.unlock()
	whole := s.wholeHolder() != nil

	// Keys that a lease has deleted are no candidates, but hold memory as its reserved keys do.
	if l := s.freer(); l != nil {
		v.skipped = newHold(s, l)
	}
	if s.candidates(config) == 0 {
		return 0
	}

	// evictKey would reject every key of such a stripe, and evict would go on sampling them.
	if whole && v.overdraft.atLimit(config, s) {
		return 0
	}

	if l := s.evictionBlocker(config); l != nil && !whole {
		v.skipped = newHold(s, l)
		return 0
	}

	now := s.eng.evictionTime(config)
	var reserved uint64 // the hash of a skipped key, if skipped is set
	skipped := false
	offer := func(sp *space, ent *Entry) (more bool) {
		v.examined++
		if k := sp.keyOf(ent); !whole && s.isReserved(k.Hash, false) {
			reserved = k.Hash
			skipped = true
		} else {
			v.offer(k, config.evictionScore(s, ent, now), ent.Memory())
			seen++
		}
		return seen < n
	}
	s.sample(config, n, offer)

	// The random sample may have hit only reserved keys, but evict takes a result of 0 to mean that there are no
	// others.
	if seen == 0 && s.reserved != nil {
		s.allCandidates(config, offer)
	}
	if seen == 0 && skipped {
		s.reserved.unevictable = config
		s.reserved.blocker = reserved
		v.skipped = newHold(s, s.evictionBlocker(config))
	}
	return seen
}

// evictionBlocker returns a lease that has reserved an evictable key of s, if a search under c has found that all of
// them are reserved. Otherwise it returns nil.
func (s *stripe) evictionBlocker(c *Config) *Lease {
	t := s.reserved
	if t == nil || t.unevictable != c {
		return nil
	}
	return t.find(t.blocker).conflict(nil, false)
}

// noteEvictable must be called when a key of s may have become evictable. A key that a lease writes is reserved.
func (s *stripe) noteEvictable() {
	if t := s.reserved; t != nil && t.editor == nil {
		t.unevictable = nil
	}
}

// shuffledStripe returns the i'th stripe of a random permutation. Each call performs one step of a Fisher-Yates
// shuffle, so i must count up from 0.
func (v *evictor) shuffledStripe(e *Engine, i int) *stripe {
	if v.order == nil {
		v.rng = e.newRand(len(e.stripes))
		for i := range e.stripes {
			v.order = append(v.order, &e.stripes[i])
		}
	}
	j := i + v.rng.IntN(len(v.order)-i)
	v.order[i], v.order[j] = v.order[j], v.order[i]
	return v.order[i]
}

// offer adds k to the candidate pool unless it is already there. If the pool is full, k replaces the candidate with
// the lowest score, provided that its own score is higher.
func (v *evictor) offer(k Key, score, size int64) {
	if len(v.pool) == poolSize && score <= v.pool[0].score {
		return
	}
	for i := range v.pool {
		if pooled := &v.pool[i]; pooled.hash == k.Hash && pooled.id.db == k.DB && pooled.id.key == string(k.B) {
			return
		}
	}

	// The pool outlives the stripe lock, so it needs a copy of the key.
	id := idOf(k)
	at, _ := slices.BinarySearchFunc(v.pool, score, func(x candidate, score int64) int {
		return cmp.Compare(x.score, score)
	})
	if len(v.pool) < poolSize {
		v.pool = slices.Insert(v.pool, at, candidate{id, k.Hash, score, size})
	} else {
		copy(v.pool, v.pool[1:at])
		v.pool[at-1] = candidate{id, k.Hash, score, size}
	}
}

// evictKey deletes the candidate x if it is still evictable and has not been accessed since it was sampled. If a
// lease has reserved its whole stripe, evictKey instead adds its size to the overdraft (the allowed excess over
// MaxMemory). It reports false if the caller should try another candidate.
func (v *evictor) evictKey(e *Engine, x candidate, c *Config) bool {
	s := e.stripe(x.hash)
	s.lock()
	tx := s.begin()
	defer tx.End()
	if e.evictionSuspended(c) {
		return true
	}

	// The stripe has been unlocked since the key was sampled, so every condition must be checked again. Under a
	// volatile policy, for example, a key that has lost its TTL meanwhile must not be evicted.
	if s.isReserved(x.hash, false) {
		l := s.wholeHolder()
		return l != nil && v.overdraft.add(c, newHold(s, l), x.size)
	}
	k := Key{B: []byte(x.id.key), Hash: x.hash, DB: x.id.db}
	ent := s.lookup(k)
	if ent == nil || !c.mayEvict(ent) || c.evictionScore(s, ent, e.evictionTime(c)) < x.score {
		return false
	}

	// The effect and the event are built from the entry, so they must be recorded before unlink frees it.
	tx.recordEviction(s, s.space(k.DB), c, k.Hash, ent)
	s.unlink(k, ent)
	return true
}

// sample calls fn with up to n random entries of the stripe that may be evicted. It calls fn at least once if there is
// such an entry.
func (s *stripe) sample(c *Config, n int, fn func(*space, *Entry) (more bool)) {
	total := s.candidates(c)
	protected := 0
	for total > n {
		sp, e := s.candidate(c, s.random().IntN(total))
		if !c.protectsEntry(e) {
			fn(sp, e)
			n--
			protected = 0
			if n == 0 {
				return
			}
			continue
		}

		// If all keys are protected, sampling would never end. The set excludes them, which also changes the total.
		protected++
		if protected == maxProtectedSamples {
			sp.buildEvictable(c)
			total = s.candidates(c)
			protected = 0
		}
	}
	s.allCandidates(c, fn)
}

// allCandidates calls fn with every entry of the stripe that may be evicted, until fn returns false.
func (s *stripe) allCandidates(c *Config, fn func(*space, *Entry) (more bool)) {
	for _, sp := range s.spaces {
		if sp.candidates(c) > 0 && !sp.allCandidates(c, fn) {
			return
		}
	}
}

// allCandidates is like the method of stripe. It reports whether fn has always returned true.
func (sp *space) allCandidates(c *Config, fn func(*space, *Entry) (more bool)) bool {
	if set := sp.evictableFor(c); set != nil {
		for i := range set.hashes {
			e, _ := sp.evictableAt(i)
			if c.protectsEntry(e) {
				continue
			}
			if !fn(sp, e) {
				return false
			}
		}
		return true
	}

	found := false
	for e := range sp.eligible(c.Policy) {
		if c.protectsEntry(e) {
			continue
		}
		found = true
		if !fn(sp, e) {
			return false
		}
	}
	if !found { // spare the next write the search
		sp.buildEvictable(c)
	}
	return true
}

// candidate returns a random candidate for eviction, which may be protected, and the space (the stripe's share of one
// database) that holds it. The caller must pass in i a random number below the stripe's count of candidates.
// candidate uses i to choose among the databases, in proportion to their candidates.
func (s *stripe) candidate(c *Config, i int) (*space, *Entry) {
	db := 0
	for ; i >= s.spaces[db].candidates(c); db++ {
		i -= s.spaces[db].candidates(c)
	}

	sp := s.spaces[db]
	if sp.evictable != nil {
		e, _ := sp.evictableAt(i)
		return sp, e
	}
	if !c.Policy.volatile() {
		return sp, sp.keys.pick(s.random())
	}
	// The expiry heap also contains holes, and hashes that have only field TTLs. Skip them.
	n := len(sp.expiries.refs)
	for i = s.random().IntN(n); ; i++ {
		if e := sp.scheduled(i % n); e != nil && e.Deadline() != 0 {
			return sp, e
		}
	}
}
