package engine

import (
	"context"
	"iter"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine/event"
)

// Evict evicts keys according to the policy until the entries fit in MaxMemory. It returns ErrNoMemory if they do
// not fit and nothing more can be evicted. The caller must not hold a transaction. O(1) while the store is within
// the limit.
//
// If the keys to evict are reserved by a lease, such as a transaction that is running user code, Evict returns nil
// instead of waiting. A nil result therefore does not guarantee free memory, and a caller that adds data must also
// check [Tx.OverLimit] or use [Engine.AwaitMemory].
func (e *Engine) Evict() error {
	_, err := e.evict()
	return err
}

// TryEvict is a best-effort Evict for a caller that adds no data. It returns immediately if another goroutine is
// evicting.
func (e *Engine) TryEvict() {
	if c := e.config.Load(); e.overLimit(c) && e.canEvict(c) && e.evictor.running.Load() == 0 {
		_, _ = e.evictor.run(e, c)
	}
}

// evict evicts keys until the entries fit in MaxMemory, for Evict and AwaitMemory. It reports whether it has stopped
// because leases have reserved the keys to evict.
func (e *Engine) evict() (reserved bool, err error) {
	for {
		c := e.config.Load()
		reserved, err = e.evictUnder(c)

		// A new configuration stops the run, which may have left the store above the new limit.
		if e.config.Load() == c {
			return reserved, err
		}
	}
}

// evictUnder is like evict, but gives up if c ceases to be the engine's configuration.
func (e *Engine) evictUnder(c *Config) (reserved bool, err error) {
	if !e.overLimit(c) {
		return false, nil
	}
	if !e.canEvict(c) {
		e.warnFull(c)
		return false, ErrNoMemory
	}
	reserved, err = e.evictor.run(e, c)
	if err == ErrNoMemory {
		e.warnFull(c)
	}
	return reserved, err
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
	if tx.multi == nil {
		return tx.eng.exceedsLimit(0)
	}
	return tx.eng.exceedsLimit(tx.multi.memory.credit())
}

// exceedsLimit implements [Tx.OverLimit] for a caller that may reuse credit bytes of the accounted memory.
func (e *Engine) exceedsLimit(credit int64) bool {
	c := e.config.Load()
	if c.MaxMemory == 0 || e.expiryPaused.Load() > 0 {
		return false
	}
	limit := c.ceiling
	if e.canEvict(c) {
		// Eviction stops at the ceiling plus the overdraft. With a lower limit here, Tx.AwaitMemory would loop
		// without freeing anything.
		limit += limit/slackDivisor + e.evictor.overdraft.allowed(c)
	}
	return e.Memory()-credit > limit
}

// AwaitMemory releases the transaction's stripes, evicts until the store is within MaxMemory, and returns a new
// transaction on the same keys, which the caller must pass again. The old Tx must not be used again. On error no
// transaction remains; the error is ErrNoMemory if nothing more can be evicted.
func (tx *Tx) AwaitMemory(ctx context.Context, keys ...Key) (*Tx, error) {
	for tx.OverLimit() {
		// Another goroutine may reuse the Tx once it is unlocked, so everything is read from it first.
		e := tx.eng
		set, p := tx.nextPlan(keys)

		// Eviction locks arbitrary stripes, and would deadlock on those of this transaction.
		tx.unlock()
		if err := e.AwaitMemory(ctx); err != nil {
			return nil, err
		}

		// Other writers may take the freed memory before the stripes are locked, so the loop checks again.
		next, err := e.beginSet(ctx, set, &p)
		tx, err = next.unlessClosed(err)
		if err != nil {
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

// NothingToEvict reports whether the entries exceed MaxMemory and the last attempt to evict found no key that may be
// evicted. O(1).
func (e *Engine) NothingToEvict() bool {
	return e.evictor.failed.Load() && e.overLimit(e.config.Load())
}

// evictor chooses the keys to evict. A large store evicts them in batches (evict_batch.go), and a small one singly
// (evict_pool.go).
type evictor struct {
	_          [64]byte      // keeps the fields that each batch writes in their own cache line
	turn       atomic.Uint32 // selects the stripe of the next batch
	running    atomic.Int32  // calls of run
	recentKeys atomic.Int64  // see updateMean
	failed     atomic.Bool   // the last call of run returned ErrNoMemory

	mu        sync.Mutex  // guards the fields below
	policy    Policy      // the policy that scored the pool
	pool      []candidate // ascending by score
	order     []*stripe   // all stripes, reshuffled for each sample
	rng       *rand.Rand
	skipped   hold // a lease whose keys the last sample has skipped, if its lease is not nil
	overdraft overdraft
	examined  int64 // the keys that sampleStripe has examined, for tests
}

// mustEvict reports whether the entries exceed MaxMemory plus the overdraft, the excess allowed for keys that cannot be
// evicted while they are reserved. It reports false if eviction is suspended.
func (v *evictor) mustEvict(e *Engine, c *Config) bool {
	return v.excess(e, c) > 0 && !e.evictionSuspended(c)
}

// excess returns the number of bytes by which the entries exceed MaxMemory plus the overdraft.
func (v *evictor) excess(e *Engine, c *Config) int64 {
	return e.Memory() - v.overdraft.allowed(c) - c.ceiling
}

// evictionSuspended reports whether a run that began under c must stop, because the engine is paused, is a replica, or
// has another configuration. Each can begin during a run, so it must be checked under the stripe lock before each
// deletion. A replica that evicted a key would diverge from its primary, and an outdated limit would evict keys that fit.
func (e *Engine) evictionSuspended(c *Config) bool {
	return e.expiryPaused.Load() > 0 || e.replica.Load() || e.config.Load() != c
}

// run evicts keys until mustEvict reports false. It reports true if it cannot continue until a lease ends. It
// returns ErrNoMemory if no key can be evicted.
func (v *evictor) run(e *Engine, c *Config) (reserved bool, err error) {
	v.running.Add(1)
	defer v.running.Add(-1)

	// Leases do not report their end to the evictor. Their debts must be dropped before mustEvict is consulted, or
	// the store would stay above its limit.
	if v.overdraft.total.Load() != 0 {
		v.mu.Lock()
		v.overdraft.dropEnded()
		v.mu.Unlock()
	}

	for !reserved && err == nil && v.mustEvict(e, c) {
		if !v.overdraft.exhausted(c) {
			if progressed := v.evictBatch(e, c); progressed {
				continue
			}
		}
		reserved, err = v.evictOne(e, c)
	}

	if failed := err != nil; v.failed.Load() != failed {
		v.failed.Store(failed)
	}
	return reserved, err
}

// evictOne evicts one key, if that is still necessary. Its results are those of run.
func (v *evictor) evictOne(e *Engine, c *Config) (reserved bool, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()

	// Another writer may have freed enough while this one waited for the mutex.
	if !v.mustEvict(e, c) {
		return false, nil
	}
	if v.overdraft.exhausted(c) {
		return true, nil
	}
	defer func() { v.skipped = hold{} }()
	if progressed := v.evict(e, c); progressed {
		return false, nil
	}

	// Batches and deletions do not need the mutex, and may have freed the memory during the search.
	excess := v.excess(e, c)
	if excess <= 0 {
		return false, nil
	}

	// Reserved keys become evictable when their lease ends, so they are a reason to exceed the limit or to wait, and
	// not to fail.
	if v.skipped.lease != nil {
		extended := v.overdraft.extend(c, v.skipped, excess)
		return !extended, nil
	}
	if len(v.overdraft.debts) > 0 {
		return true, nil
	}
	return false, ErrNoMemory
}

// recordEviction counts, logs and announces the eviction of e, an entry of sp in s. The caller must then unlink e. Only
// the low 32 bits of hash are used.
func (tx *Tx) recordEviction(s *stripe, sp *space, c *Config, hash uint64, e *Entry) {
	// Eviction bypasses Tx.edit, so it must itself declare that a panic from here on leaves the data inconsistent.
	tx.phase |= editing
	if c.Policy.tinyLFU() {
		c.frequencies[s.index].AddGhost(hash, e.access, s.numKeys())
	}
	if tx.logging || tx.listeners != nil || s.interest != nil { // otherwise the key need not be read
		tx.recordRemoval(s, sp.keyOf(e), e, event.Evicted)
	}

	// Commit publishes the record and the notifications only if it finds a change or a removal.
	tx.removals++
	s.stats.evicted++
}

// mayEvict reports whether p applies to e. A volatile policy evicts only keys with a TTL.
func (p Policy) mayEvict(e *Entry) bool { return !p.volatile() || e.Deadline() != 0 }

// candidates returns the number of keys in the stripe that eviction samples from. Some may be protected.
func (s *stripe) candidates(c *Config) (n int) {
	for _, sp := range s.spaces {
		n += sp.candidates(c)
	}
	return n
}

func (sp *space) candidates(c *Config) int {
	switch {
	case sp == nil:
		return 0
	case sp.evictable != nil && sp.evictableFor(c) != nil:
		// evictableFor has dropped any outdated set. Callers rely on that when they use sp.evictable afterwards.
		return len(sp.evictable.hashes)
	}
	return sp.numEligible(c.Policy)
}

// numEligible returns the number of keys that p applies to, including protected keys.
func (sp *space) numEligible(p Policy) int {
	if p.volatile() {
		return int(sp.volatile)
	}
	return sp.keys.len()
}

// eligible returns an iterator over the entries that p applies to, including protected ones.
func (sp *space) eligible(p Policy) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		if !p.volatile() {
			sp.keys.all()(yield)
			return
		}

		// The expiry heap also contains holes, and hashes that have only field TTLs.
		for i := range sp.expiries.refs {
			if e := sp.scheduled(i); e != nil && p.mayEvict(e) && !yield(e) {
				return
			}
		}
	}
}

// samplesPerKey returns the number of keys to sample for each one that is evicted.
func (c *Config) samplesPerKey() int {
	if c.Policy.random() {
		return 1
	}
	return max(c.Samples, 1)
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

// OnFull sets the function that NotifyFull calls. It lets the engine's owner delete data that the engine cannot tell is
// obsolete. f may be called under any lock, and must not block. OnFull must precede the first write.
func (e *Engine) OnFull(f func()) { e.onFull = f }

// NotifyFull reports that a write has found the engine out of memory or disk space.
func (e *Engine) NotifyFull() {
	if e.onFull != nil {
		e.onFull()
	}
}
