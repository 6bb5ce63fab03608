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

// Evict evicts keys by the policy until the entries fit MaxMemory again. It returns
// ErrNoMemory if they do not fit and nothing more can be evicted. The caller holds no transaction.
// O(1) while there is room.
//
// MakeRoom does not wait for a lease: it returns nil if the keys to evict are leased. A caller that
// adds to the memory must check [Tx.OverLimit] or use [Engine.AwaitMemory].
func (e *Engine) Evict() error {
	_, err := e.evict()
	return err
}

// TryEvict is MakeRoom for a caller that needs no memory. It returns at once if another
// goroutine is evicting.
func (e *Engine) TryEvict() {
	if c := e.config.Load(); e.overLimit(c) && e.canEvict(c) && e.evictor.mu.TryLock() {
		defer e.evictor.mu.Unlock()
		_, _ = e.evictor.run(e, c)
	}
}

// AwaitMemory is like MakeRoom, but waits while the keys to evict are leased and the store has used up
// its overdraft. It returns ctx's error if ctx ends first. The caller holds no stripe and no lease's keys.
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

// evict implements MakeRoom. If eviction cannot continue until a lease ends, it returns a stripe of that lease.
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

// overLimit reports whether the entries take more than a limit that is in force.
func (e *Engine) overLimit(c *Config) bool {
	return c.MaxMemory != 0 && e.Memory() > c.MaxMemory && e.expiryPaused.Load() == 0
}

// canEvict reports whether the engine evicts keys when it is full.
func (e *Engine) canEvict(c *Config) bool { return c.Policy != NoEviction && !e.replica.Load() }

// withinLimit reports whether MakeRoom has nothing to do.
func (e *Engine) withinLimit() bool {
	c := e.config.Load()
	return c.MaxMemory == 0 || e.Memory() <= c.MaxMemory
}

// slackDivisor is the part of MaxMemory by which writes that have their keys may find the
// memory overdrawn and go on. What is written between MakeRoom and the lock of the keys
// is mostly less, so that nobody has to wait twice.
const slackDivisor = 128

// OverLimit reports whether others have used the room that was made before the
// transaction had its keys, so that it must not add to them: as many callers as there are may
// pass MakeRoom at the same moment, but only one for each stripe passes here. The
// transaction has changed nothing yet. O(1).
func (tx *Tx) OverLimit() bool {
	c := tx.eng.config.Load()
	if c.MaxMemory == 0 || tx.eng.expiryPaused.Load() > 0 {
		return false
	}
	limit := c.MaxMemory
	if tx.eng.canEvict(c) {
		limit += limit/slackDivisor + tx.eng.evictor.overdraft.allowed(c)
	}
	return tx.eng.Memory() > limit
}

// AwaitMemory gives the stripes back until there is room, and begins again, as RestartCtx
// does: the old Tx must not be used any more. On an error there is none: ErrNoMemory if
// nothing more can be evicted.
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

// Full reports whether the entries take more than MaxMemory and the policy evicts
// none. O(1).
func (e *Engine) Full() bool {
	c := e.config.Load()
	return c.MaxMemory != 0 && c.Policy == NoEviction && e.Memory() > c.MaxMemory
}

// evictor picks the keys to evict as Redis does: it looks at a few, and remembers
// the best it has seen for the next time.
type evictor struct {
	mu     sync.Mutex
	policy Policy      // by which the pool was filled
	pool   []candidate // ascending by score
	order  []*stripe   // all stripes, shuffled over and over
	rng    *rand.Rand

	overdraft overdraft
}

// poolSize is how many candidates are remembered.
const poolSize = 16

// candidate is a key that could be evicted.
type candidate struct {
	id    keyID
	hash  uint64
	score int64 // higher the sooner the policy would let it go
	size  int64 // accounted bytes
}

// unknownDB is the database of a candidate that stands for any key of a stripe that could not be sampled.
const unknownDB = -1

// run evicts until the entries fit the limit and the overdraft. Its results are those of evict. v.mu is held.
func (v *evictor) run(e *Engine, c *Config) (leased *stripe, err error) {
	o := &v.overdraft
	o.dropEnded()
	for e.Memory()-o.allowed(c) > c.MaxMemory {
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

// evict deletes one key, or adds it to the overdraft if it is leased. It reports false if there is no such key.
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

// sample puts some keys into the pool and returns how many it has looked at. A big
// stripe gives all of them, small ones what they have, in random order.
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

// sampleStripe offers up to n keys of a stripe to the pool and returns how many it has looked at.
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

// shuffledStripe is stripe i of a random order, which is drawn as it is needed.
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

// offer puts a key into the pool if it is new there and better than another or there
// is room.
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

// evictKey deletes a candidate if it is still one and was not used since. If its stripe is leased,
// evictKey adds it to the overdraft instead. It reports whether it did either.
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

// sample draws up to n entries, of those with a deadline if the policy is volatile.
func (s *stripe) sample(p Policy, n int, take func(*space, *Entry)) {
	total := 0
	for _, sp := range s.spaces {
		total += sp.candidates(p)
	}
	if total <= n {
		s.allCandidates(p, take)
		return
	}
	for range n {
		take(s.candidate(p, s.random().IntN(total)))
	}
}

// allCandidates are the entries that could be evicted.
func (s *stripe) allCandidates(p Policy, take func(*space, *Entry)) {
	for _, sp := range s.spaces {
		if sp.candidates(p) == 0 {
			continue
		}
		for e := range sp.keys.all() {
			if !p.volatile() || e.Deadline() != 0 {
				take(sp, e)
			}
		}
	}
}

// candidate draws one of the entries that could be evicted, from the database
// where number i of all is.
func (s *stripe) candidate(p Policy, i int) (*space, *Entry) {
	db := 0
	for ; i >= s.spaces[db].candidates(p); db++ {
		i -= s.spaces[db].candidates(p)
	}
	sp := s.spaces[db]
	if !p.volatile() {
		return sp, sp.keys.pick(s.random())
	}
	// Hashes stand there too whose fields alone have deadlines.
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

// evictionTime returns the time for evictionScore. It reads the clock only if the policy needs it.
func (e *Engine) evictionTime(c *Config) int64 {
	if c.Policy.lru() || c.Policy.lfu() {
		return e.Now()
	}
	return 0
}

// evictionScore is higher the sooner the policy would evict the entry.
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
