package cache

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/residedb/reside/internal/ds/tinylfu"
)

// errNaN is returned for a key that contains a NaN, because no lookup could ever find it.
var errNaN = errors.New("reside: invalid cache key: it contains a NaN, which never equals itself")

func isNaN[K comparable](key K) bool { return key != key } //nolint:gocritic // only a NaN differs from itself

// A write collects the consequences of one operation, which finish applies after the locks are released. An
// insertion and the eviction that it causes cancel out here, so they do not contend for the cache's totals.
type write[K comparable, V any] struct {
	entries, extra int64        // changes to the totals of the same names
	stored         *Entry[K, V] // the entry that put stored, if any
	added          bool         // the key of stored is new
	holdRemoved    bool         // commit leaves the calls of Options.OnRemove for later
	removed        []removal[K, V]
}

// A removal is a pending call of Options.OnRemove.
type removal[K comparable, V any] struct {
	entry  *Entry[K, V]
	reason Change
}

func (w *write[K, V]) count(sign int64, e *Entry[K, V]) {
	w.entries += sign
	w.extra += sign * (e.weight - 1)
}

// Set stores v under key with the given TTL, or with Options.TTL if ttl is 0.
func (c *Cache[K, V]) Set(key K, v V, ttl time.Duration) error {
	if isNaN(key) {
		return errNaN
	}
	var w write[K, V]
	hash := maphash.Comparable(c.seed, key)
	c.prefetch(hash) // the miss overlaps with the allocation
	e := c.newEntry(hash, key, v, ttl)
	shard := c.shardFor(hash)
	shard.Lock()
	shard.supersede(key)
	err := c.put(&w, shard, e)
	shard.Unlock()
	c.finish(&w)
	return err
}

// supersede prevents a running load or Compute of key from storing its result, which may be older than the caller's
// write. The caller must hold the shard lock.
func (p *shard[K, V]) supersede(key K) {
	if len(p.loads) > 0 {
		delete(p.loads, key)
	}
	if len(p.refreshes) > 0 {
		delete(p.refreshes, key)
	}
	if len(p.computes) > 0 && p.computes[key] != nil {
		p.computes[key].superseded = true
	}
}

// newEntry returns an entry for key and v. It calls Options.Weigh, which is user code, so the caller must not hold
// a lock.
func (c *Cache[K, V]) newEntry(hash uint64, key K, v V, ttl time.Duration) *Entry[K, V] {
	until := c.expiryFor(cmp.Or(ttl, c.opts.TTL))
	return &Entry[K, V]{Key: key, V: v, hash: hash, freshUntil: until, weight: c.weigh(key, v)}
}

func (c *Cache[K, V]) weigh(key K, v V) int64 {
	if c.opts.Weigh == nil {
		return 1
	}
	return max(c.opts.Weigh(key, v), 1)
}

// put stores entry in shard, whose lock the caller must hold. If entry is too heavy, put removes the key's old entry,
// which is known to be outdated, and returns an error.
func (c *Cache[K, V]) put(write *write[K, V], shard *shard[K, V], entry *Entry[K, V]) error {
	if c.closed.Load() { // Close may have cleared the shard already
		return c.closedError()
	}
	if limit := c.maxWeight.Load(); entry.weight > limit {
		c.drop(write, shard, entry.hash, &entry.Key, Deleted)
		return &weightError{entry.weight, limit, c.host.ErrOversized}
	}
	if c.opts.IdleTTL > 0 && entry.idleUntil.Load() == 0 { // a restored entry has its own time
		entry.idleUntil.Store(c.host.Clock.Now() + millis(c.opts.IdleTTL))
	}

	t := shard.table.Load()
	old, at := t.find(entry.hash, &entry.Key)
	if old != nil {
		entry.access.Store(old.access.Load())
		t.groups[at.group].slots[at.slot].Store(entry)
		if c.expiresAt(entry) < c.expiresAt(old) {
			t.noteExpiry(at, c.expiresAt(entry))
		}
		c.recordRemoval(write, shard, Replaced, old)
		if c.lru != nil {
			c.lru.moveToFront(entry.access.Load(), entry.hash)
		}
	} else {
		if c.lru == nil {
			now := shard.moment.Load()
			entry.access.Store(tinylfu.Moment(now).Touch(now<<8, maxFrequency))
		} else {
			entry.access.Store(c.lru.pushFront(entry.hash))
		}
		at = t.add(entry)
		t.noteExpiry(at, c.expiresAt(entry))
		shard.count++
		c.rehash(shard)
	}

	write.count(1, entry)
	write.stored = entry
	write.added = old == nil
	c.notify(Set, entry)
	return nil
}

// finish completes w: it schedules the expiration of the stored entry, evicts entries if necessary, and calls
// Options.OnRemove. The caller must not hold a lock.
func (c *Cache[K, V]) finish(w *write[K, V]) {
	if e := w.stored; e != nil {
		c.sweepAt(c.expiresAt(e))
		addedAfterFull := w.added && c.filled.Load()
		if addedAfterFull || (w.grows() && c.overLimit(w)) {
			c.removeExpired(w)
			c.admit(w)
		}
	}

	grew := w.grows() // commit resets the counts
	changed := c.commit(w)
	if changed && grew && c.overLimit(w) { // concurrent writes counted on the same space
		c.shrink(w)
	}
	w.stored = nil
}

func (w *write[K, V]) grows() bool { return w.entries > 0 || w.entries+w.extra > 0 }

// commit adds w to the totals and calls Options.OnRemove. It reports whether the totals changed.
func (c *Cache[K, V]) commit(w *write[K, V]) (changed bool) {
	if w.entries != 0 {
		c.entries.Add(w.entries)
	}
	if w.extra != 0 {
		c.extra.Add(w.extra)
	}
	changed = w.entries != 0 || w.extra != 0
	w.entries = 0
	w.extra = 0
	if len(w.removed) > 0 && !w.holdRemoved {
		for _, r := range w.removed {
			c.callOnRemove(r)
		}
		w.removed = nil
	}
	return changed
}

// callOnRemove calls Options.OnRemove. A panic is logged, so that it prevents no other call.
func (c *Cache[K, V]) callOnRemove(r removal[K, V]) {
	c.Contain("CacheOptions.OnRemove", func() { c.opts.OnRemove(r.entry.Key, r.entry.V, r.reason) })
}

// release schedules the call of Options.OnRemove for e, which may be nil.
func (c *Cache[K, V]) release(w *write[K, V], e *Entry[K, V], reason Change) {
	if c.opts.OnRemove != nil && e != nil && !e.Absent {
		w.removed = append(w.removed, removal[K, V]{e, reason})
	}
}

// Delete removes key and reports whether it had an unexpired value.
func (c *Cache[K, V]) Delete(key K) bool {
	var w write[K, V]
	hash := maphash.Comparable(c.seed, key)
	shard := c.shardFor(hash)
	shard.Lock()
	shard.supersede(key)
	e, why := c.drop(&w, shard, hash, &key, Deleted)
	shard.Unlock()
	c.finish(&w)
	return e != nil && !e.Absent && why == Deleted
}

// drop removes the entry for key from the shard. It returns the removed entry, or nil, and the reason that subscribers
// received, which is Expired if the entry had already expired. The caller must hold the shard lock.
func (c *Cache[K, V]) drop(
	w *write[K, V], shard *shard[K, V], hash uint64, key *K, reason Change,
) (*Entry[K, V], Change) {
	if !shard.allRemoved {
		c.rememberRemoval(shard, hash)
	}
	t := shard.table.Load()
	e, at := t.find(hash, key)
	if e == nil {
		return nil, reason
	}
	t.remove(hash, at)
	shard.count--
	c.rehash(shard)
	return e, c.recordRemoval(w, shard, reason, e)
}

// Clear removes all entries.
func (c *Cache[K, V]) Clear() {
	for i := range c.shards {
		var w write[K, V]
		shard := &c.shards[i]
		shard.Lock()
		shard.loads = nil
		shard.refreshes = nil
		shard.count = 0
		shard.removed = nil
		shard.allRemoved = true
		for _, running := range shard.computes {
			running.superseded = true
		}
		old := shard.table.Swap(newTable[K, V](1))
		for e := range old.all {
			c.recordRemoval(&w, shard, Deleted, e)
		}
		shard.Unlock()
		c.finish(&w)
	}
}

// recordRemoval accounts for the removal of e from the shard and notifies the cache's subscribers. If e had already
// expired, it reports Expired in place of the given reason. It returns the reason that it reported.
func (c *Cache[K, V]) recordRemoval(w *write[K, V], shard *shard[K, V], reason Change, e *Entry[K, V]) Change {
	if c.lru != nil && reason != Replaced { // the entry that replaces e has taken over its node
		c.lru.remove(e.access.Load())
	}

	switch {
	case reason == Expired || c.freshness(e) == Miss:
		reason = Expired
		shard.expirations++
	case reason == Evicted:
		shard.evictions++
	}
	if e.failures > 0 {
		delete(shard.retryAt, e)
	}
	w.count(-1, e)
	c.release(w, e, reason)
	c.notify(reason, e)
	return reason
}

// rehash replaces the table of the shard if it is too full or too sparse. The caller must hold the shard lock.
func (c *Cache[K, V]) rehash(shard *shard[K, V]) {
	old := shard.table.Load()
	groups := len(old.groups)
	if shard.count > groups*maxLoad {
		groups *= 2
	}
	for groups > 1 && shard.count < groups/2 {
		groups /= 2
	}
	if groups == len(old.groups) {
		return
	}

	t := newTable[K, V](groups)
	for e := range old.all {
		at := t.add(e)
		t.noteExpiry(at, c.expiresAt(e))
	}
	shard.table.Store(t)
}

// A weightError reports an entry that is heavier than the whole cache may be.
type weightError struct {
	weight, limit int64
	cause         error // Host.ErrOversized
}

func (e *weightError) Error() string {
	return fmt.Sprintf("reside: cache entry weight %d exceeds MaxWeight %d", e.weight, e.limit)
}

func (e *weightError) Unwrap() error { return e.cause }
