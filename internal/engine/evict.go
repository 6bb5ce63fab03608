package engine

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/engine/event"
)

// Evict evicts keys according to the policy until the entries fit in MaxMemory. It returns ErrNoMemory if they do
// not fit and nothing more can be evicted. The caller must not hold a transaction. O(1) while the store is within
// the limit.
//
// If the keys to evict are leased, that is, reserved by a transaction that is running user code, Evict returns nil
// instead of waiting. A nil result therefore does not guarantee free memory, and a caller that adds data must also
// check [Tx.OverLimit] or use [Engine.AwaitMemory].
func (e *Engine) Evict() error {
	_, err := e.evict()
	return err
}

// TryEvict is a best-effort Evict for a caller that adds no data. It returns immediately if another goroutine is
// evicting.
func (e *Engine) TryEvict() {
	if c := e.config.Load(); e.overLimit(c) && e.canEvict(c) && e.evictor.mu.TryLock() {
		defer e.evictor.mu.Unlock()
		_, _ = e.evictor.run(e, c)
	}
}

// AwaitMemory evicts keys until the entries fit in MaxMemory, and returns ErrNoMemory if nothing more can be
// evicted. The caller must not hold or lease any stripe.
//
// A key cannot be evicted while it is leased, that is, reserved by a transaction that is running user code. The
// store may exceed MaxMemory by a small allowance on account of such keys. Once that allowance is used up,
// AwaitMemory waits for a lease to end, whereas Evict would return. AwaitMemory returns ctx's error if ctx is done
// first.
func (e *Engine) AwaitMemory(ctx context.Context) error {
	for {
		s, err := e.evict()
		if s == nil {
			return err
		}
		if err := s.awaitLease(ctx); err != nil {
			return err
		}
	}
}

// evict evicts keys until the entries fit in MaxMemory, for Evict and AwaitMemory. If it cannot continue because a
// long-running transaction has leased the keys to evict, it returns one of the leased stripes for the caller to
// wait on.
func (e *Engine) evict() (leased *stripe, err error) {
	c := e.config.Load()
	if !e.overLimit(c) {
		return nil, nil
	}
	if !e.canEvict(c) {
		return nil, ErrNoMemory
	}
	e.evictor.mu.Lock()
	defer e.evictor.mu.Unlock()
	return e.evictor.run(e, c)
}

// overLimit reports whether the entries exceed MaxMemory. It reports false if there is no limit or eviction is
// paused.
func (e *Engine) overLimit(c *Config) bool {
	return c.MaxMemory != 0 && e.Memory() > c.ceiling && e.expiryPaused.Load() == 0
}

// canEvict reports whether the engine evicts keys when it reaches MaxMemory.
func (e *Engine) canEvict(c *Config) bool { return c.Policy != NoEviction && !e.replica.Load() }

// withinLimit reports whether the entries fit in MaxMemory, or there is no limit.
func (e *Engine) withinLimit() bool {
	c := e.config.Load()
	return c.MaxMemory == 0 || e.Memory() <= c.ceiling
}

// slackDivisor sets the fraction of MaxMemory by which a write that already holds its locks may find the limit
// exceeded and still proceed. Concurrent writes between Evict and locking usually add less, so few callers have to
// lock twice.
const slackDivisor = 128

// OverLimit reports whether the store is too far above MaxMemory for the transaction to add data. Call it before
// the first change. O(1).
//
// Calling Evict before the transaction is not enough, because any number of writers can return from Evict together
// and then all add data. OverLimit runs under the stripe lock, so at most one writer per stripe can have passed the
// check without having added its data yet. That bounds the excess.
func (tx *Tx) OverLimit() bool {
	c := tx.eng.config.Load()
	if c.MaxMemory == 0 || tx.eng.expiryPaused.Load() > 0 {
		return false
	}
	limit := c.ceiling
	if tx.eng.canEvict(c) {
		limit += limit/slackDivisor + tx.eng.evictor.overdraft.allowed(c)
	}
	return tx.eng.Memory() > limit
}

// AwaitMemory releases the transaction's stripes, evicts until the store is within MaxMemory, and returns a new
// transaction on the same stripes. The old Tx must not be used again. On error no transaction remains; the error is
// ErrNoMemory if nothing more can be evicted.
func (tx *Tx) AwaitMemory(ctx context.Context) (*Tx, error) {
	for tx.OverLimit() {
		e, undo := tx.eng, tx.keepUndo
		set := slices.Clone(tx.held)
		tx.unlock()
		if err := e.AwaitMemory(ctx); err != nil {
			return nil, err
		}
		next, err := e.beginSet(ctx, set, len(set) == len(e.stripes), undo)
		if tx, err = next.unlessClosed(err); err != nil {
			return nil, err
		}
	}
	return tx, nil
}

// Full reports whether the entries exceed MaxMemory under the NoEviction policy. O(1).
func (e *Engine) Full() bool {
	c := e.config.Load()
	return c.MaxMemory != 0 && c.Policy == NoEviction && e.Memory() > c.ceiling
}

// evictor chooses the keys to evict as Redis does: it samples a few keys, and keeps the best candidates in a pool
// for later evictions.
type evictor struct {
	mu     sync.Mutex
	policy Policy      // the policy that scored the pool
	pool   []candidate // ascending by score
	order  []*stripe   // all stripes, reshuffled for each sample
	rng    *rand.Rand

	overdraft overdraft
}

// poolSize is the capacity of the candidate pool.
const poolSize = 16

// candidate is a key that could be evicted.
type candidate struct {
	id    keyID
	hash  uint64
	score int64 // a higher score is evicted sooner
	size  int64 // accounted bytes
}

// unknownDB marks a placeholder candidate that represents any key of a stripe that could not be sampled.
const unknownDB = -1

// run evicts keys until the entries fit in MaxMemory plus the overdraft, the excess allowed for keys that cannot be
// evicted while a transaction leases their stripes. If run cannot continue until such a lease ends, it returns one
// of the leased stripes. It returns ErrNoMemory if no key can be evicted. v.mu must be held.
func (v *evictor) run(e *Engine, c *Config) (leased *stripe, err error) {
	o := &v.overdraft
	o.dropEnded()
	for e.Memory()-o.allowed(c) > c.ceiling {
		if !o.exhausted(c) && v.evict(e, c) {
			continue
		}
		if s := o.largestDebtor(); s != nil {
			return s, nil
		}
		return nil, ErrNoMemory
	}
	return nil, nil
}

// evict deletes the best candidate for eviction, and reports false if there is none. If a long-running transaction
// has leased (reserved) the key's stripe, evict cannot delete the key. It then lets the store exceed MaxMemory by
// the key's size instead, and still reports true.
func (v *evictor) evict(e *Engine, c *Config) bool {
	if v.policy != c.Policy {
		v.policy, v.pool = c.Policy, nil
	}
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
	want := max(c.Samples, 1)
	if c.Policy.random() {
		want = 1
	}
	for i := range e.stripes {
		if seen += v.sampleStripe(c, v.shuffledStripe(e, i), want-seen); seen >= want {
			break
		}
	}
	return seen
}

// sampleStripe offers up to n keys of s to the candidate pool and returns the number examined.
func (v *evictor) sampleStripe(c *Config, s *stripe, n int) (seen int) {
	if v.overdraft.atLimit(c, s) {
		return 0
	}
	l, ok := s.tryLockMeta()
	if !ok {
		// A script is running in the stripe. Assume that the victim is there, as it is in a fair share of the samples.
		v.offer(Key{DB: unknownDB, Hash: uint64(s.index) << s.eng.shift}, math.MaxInt64, s.eng.meanEntrySize())
		return n
	}
	defer s.unlockMeta(l)
	now := s.eng.evictionTime(c)
	s.sample(c.Policy, n, func(sp *space, ent *Entry) {
		v.offer(sp.keyOf(ent), c.evictionScore(s, ent, now), ent.Memory())
		seen++
	})
	return seen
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
	id := idOf(k)
	if slices.ContainsFunc(v.pool, func(x candidate) bool { return x.id == id }) {
		return
	}
	at, _ := slices.BinarySearchFunc(v.pool, score, func(x candidate, score int64) int { return cmp.Compare(x.score, score) })
	if len(v.pool) < poolSize {
		v.pool = slices.Insert(v.pool, at, candidate{id, k.Hash, score, size})
	} else if at > 0 {
		copy(v.pool, v.pool[1:at])
		v.pool[at-1] = candidate{id, k.Hash, score, size}
	}
}

// evictKey deletes the candidate x if it is still evictable and has not been accessed since it was sampled. If a
// transaction has leased its stripe, evictKey instead adds its size to the overdraft (the allowed excess over
// MaxMemory). It reports whether it did either.
func (v *evictor) evictKey(e *Engine, x candidate, c *Config) bool {
	s := e.stripe(x.hash)
	s.lock()
	if l := s.lease.Load(); l != nil {
		s.unlock()
		return v.overdraft.add(c, s, l, x.size)
	}
	tx := s.begin()
	defer tx.End()
	if x.id.db == unknownDB {
		return false
	}
	k := Key{B: []byte(x.id.key), Hash: x.hash, DB: x.id.db}
	ent := s.lookup(k)
	if ent == nil || c.Policy.volatile() && ent.Deadline() == 0 || c.evictionScore(s, ent, e.evictionTime(c)) < x.score {
		return false
	}
	if c.Policy.tinyLFU() {
		c.frequencies[s.index].AddGhost(k.Hash, ent.access, s.numKeys())
	}
	tx.remove(s, k, ent, event.Evicted)
	tx.removals++
	s.stats.evicted++
	return true
}

// sample calls fn with up to n random entries of the stripe, as candidates for eviction. Under a volatile policy it
// picks only entries with a TTL.
func (s *stripe) sample(p Policy, n int, fn func(*space, *Entry)) {
	total := 0
	for _, sp := range s.spaces {
		total += sp.candidates(p)
	}
	if total <= n {
		s.allCandidates(p, fn)
		return
	}
	for range n {
		fn(s.candidate(p, s.random().IntN(total)))
	}
}

// allCandidates calls fn with every entry of the stripe that policy p may evict.
func (s *stripe) allCandidates(p Policy, fn func(*space, *Entry)) {
	for _, sp := range s.spaces {
		if sp.candidates(p) == 0 {
			continue
		}
		for e := range sp.keys.all() {
			if !p.volatile() || e.Deadline() != 0 {
				fn(sp, e)
			}
		}
	}
}

// candidate returns a random entry of the stripe that policy p may evict, and the space (the stripe's share of one
// database) that holds it. The caller must pass in i a random number below the stripe's count of evictable entries.
// candidate uses i to choose among the databases, in proportion to their evictable entries.
func (s *stripe) candidate(p Policy, i int) (*space, *Entry) {
	db := 0
	for ; i >= s.spaces[db].candidates(p); db++ {
		i -= s.spaces[db].candidates(p)
	}
	sp := s.spaces[db]
	if !p.volatile() {
		return sp, sp.keys.pick(s.random())
	}
	// The expiry heap also contains hashes that have only field TTLs. Skip them.
	for refs := sp.expiries.refs; ; i++ {
		if e := sp.keys.entry(refs[i%len(refs)]); e.Deadline() != 0 {
			return sp, e
		}
	}
}

func (sp *space) candidates(p Policy) int {
	switch {
	case sp == nil:
		return 0
	case p.volatile():
		return int(sp.volatile)
	}
	return sp.keys.len()
}

// evictionTime returns the current time in Unix milliseconds, to pass to evictionScore. If the policy does not need
// the time, it returns 0 without reading the clock.
func (e *Engine) evictionTime(c *Config) int64 {
	if c.Policy.lru() || c.Policy.lfu() {
		return e.Now()
	}
	return 0
}

// evictionScore ranks e for eviction under the current policy. Entries with higher scores are evicted first.
func (c *Config) evictionScore(s *stripe, e *Entry, now int64) int64 {
	switch {
	case c.Policy.tinyLFU():
		return c.frequencies[s.index].Score(e.access)
	case c.Policy.lru():
		return idle(now, e.access)
	case c.Policy.lfu():
		return 255 - int64(c.decayed(e.access, uint32(now/1000)))
	case c.Policy == VolatileTTL:
		return -e.Deadline()
	}
	return 0
}
