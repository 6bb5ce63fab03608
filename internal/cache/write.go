package cache

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/residedb/reside/internal/ds/tinylfu"
	"github.com/residedb/reside/internal/engine"
)

// errNaN is returned for a key that contains a NaN, because no lookup could ever find it.
var errNaN = errors.New("reside: invalid cache key: it contains a NaN, which never equals itself")

func isNaN[K comparable](key K) bool { return key != key } //nolint:gocritic // so is a NaN known

// Set stores v under key with the given TTL, or with Options.TTL if ttl is 0.
func (c *Cache[K, V]) Set(key K, v V, ttl time.Duration) error {
	if isNaN(key) {
		return errNaN
	}
	e := c.newEntry(maphash.Comparable(c.seed, key), key, v, ttl)
	if c.tooHeavy(e) {
		c.Delete(key)
		return &weightError{e.weight, c.o.MaxWeight}
	}
	p := c.shardFor(e.hash)
	p.Lock()
	p.detachLoad(key)
	added := c.put(p, e)
	p.Unlock()
	c.afterPut(e, added)
	return nil
}

// newEntry returns an entry for key and v. It calls Options.Weigh, which is user code, so the caller must not hold
// a lock.
func (c *Cache[K, V]) newEntry(hash uint64, key K, v V, ttl time.Duration) *Entry[K, V] {
	e := &Entry[K, V]{Key: key, V: v, hash: hash, freshUntil: c.expiryFor(cmp.Or(ttl, c.o.TTL)), weight: 1}
	if c.o.Weigh != nil {
		e.weight = max(c.o.Weigh(key, v), 1)
	}
	return e
}

func (c *Cache[K, V]) tooHeavy(e *Entry[K, V]) bool {
	return c.o.MaxWeight > 0 && e.weight > c.o.MaxWeight
}

// put stores e in shard p and reports whether its key is new. The caller must hold the shard lock, and must call
// afterPut after releasing it.
func (c *Cache[K, V]) put(p *shard[K, V], e *Entry[K, V]) (added bool) {
	t := p.table.Load()
	old, at := t.find(e.hash, &e.Key)
	if old != nil {
		c.replace(t, at, old, e)
	} else {
		now := c.moment.Load()
		e.access.Store(tinylfu.Moment(now).Touch(now<<8, maxFrequency))
		t.noteExpiry(t.add(e), c.staleUntil(e))
		c.account(p, 1, e.weight)
		c.resize(p)
	}
	c.notify(Set, e)
	return old == nil
}

func (c *Cache[K, V]) replace(t *table[K, V], at slotPos, old, e *Entry[K, V]) {
	e.access.Store(old.access.Load())
	t.groups[at.group].slots[at.slot].Store(e)
	if c.staleUntil(e) < c.staleUntil(old) {
		t.noteExpiry(at, c.staleUntil(e))
	}
	if e.weight != old.weight {
		c.extra.Add(e.weight - old.weight)
	}
	c.recordRemoval(Replaced, old)
}

// afterPut schedules the expiration of the stored entry e and evicts entries if necessary. added is the result of
// put. The caller must not hold a shard lock.
func (c *Cache[K, V]) afterPut(e *Entry[K, V], added bool) {
	c.sweepAt(c.staleUntil(e))
	if added && c.filled.Load() || (added || c.o.Weigh != nil) && c.overLimit() {
		c.admit(e, added)
	}
}

// Delete removes key and reports whether it had an unexpired value.
func (c *Cache[K, V]) Delete(key K) bool {
	hash := maphash.Comparable(c.seed, key)
	p := c.shardFor(hash)
	p.Lock()
	defer p.Unlock()
	p.detachLoad(key)
	e, why := c.drop(p, hash, &key, Deleted)
	return e != nil && !e.Absent && why == Deleted
}

// drop removes the entry for key from shard p or, if key is nil, any entry with the given hash. It returns the
// removed entry, or nil, and the reason that subscribers received, which is Expired if the entry had already
// expired. The caller must hold the shard lock.
func (c *Cache[K, V]) drop(p *shard[K, V], hash uint64, key *K, reason Change) (*Entry[K, V], Change) {
	t := p.table.Load()
	e, at := t.find(hash, key)
	if e == nil {
		return nil, reason
	}
	t.remove(hash, at)
	c.account(p, -1, -e.weight)
	c.resize(p)
	return e, c.recordRemoval(reason, e)
}

// Clear removes all entries.
func (c *Cache[K, V]) Clear() {
	for i := range c.shards {
		p := &c.shards[i]
		p.Lock()
		p.loads = nil
		for e := range p.table.Swap(newTable[K, V](1)).all {
			c.account(p, -1, -e.weight)
			c.recordRemoval(Deleted, e)
		}
		p.Unlock()
	}
}

// recordRemoval counts the removal of e in the statistics and notifies the cache's subscribers. If e had already
// expired, it reports Expired in place of the given reason. It returns the reason that it reported.
func (c *Cache[K, V]) recordRemoval(reason Change, e *Entry[K, V]) Change {
	switch {
	case reason == Expired || c.freshness(e) == Miss:
		reason = Expired
		c.expirations.Add(1)
	case reason == Evicted:
		c.evictions.Add(1)
	}
	c.notify(reason, e)
	return reason
}

func (c *Cache[K, V]) account(p *shard[K, V], entries int, weight int64) {
	p.n += entries
	c.entries.Add(int64(entries))
	if extra := weight - int64(entries); extra != 0 {
		c.extra.Add(extra)
	}
}

// resize replaces the table of shard p if it is too full or too sparse. The caller must hold the shard lock.
func (c *Cache[K, V]) resize(p *shard[K, V]) {
	old := p.table.Load()
	groups := len(old.groups)
	if p.n > groups*maxLoad {
		groups *= 2
	}
	for groups > 1 && p.n < groups/2 {
		groups /= 2
	}
	if groups == len(old.groups) {
		return
	}
	t := newTable[K, V](groups)
	for e := range old.all {
		t.noteExpiry(t.add(e), c.staleUntil(e))
	}
	p.table.Store(t)
}

// A weightError reports an entry that is heavier than the whole cache may be. It matches engine.ErrNoMemory.
type weightError struct{ weight, limit int64 }

func (e *weightError) Error() string {
	return fmt.Sprintf("reside: cache entry weight %d exceeds MaxWeight %d", e.weight, e.limit)
}

func (e *weightError) Unwrap() error { return engine.ErrNoMemory }
