package cache

import (
	"context"
	"iter"
	"time"
	"unsafe"
)

// Get returns the value of a key. On a miss it calls the cache's loader, if it has one, and waits for the result
// until ctx is done. ok is false if neither the cache nor the source has the key. A hit on a fresh entry does not
// allocate. It takes no lock, unless the entry is being written or [Options].LRU is set. O(1).
func (c *Cache[K, V]) Get(ctx context.Context, key K) (v V, ok bool, err error) {
	// This is the fast path of lookup, for a miss or a fresh hit in the first group of the table. It repeats parts of
	// hashKey, read and use, because each call makes the compiler save most registers.
	core := &c.core
	if itabOf(ctx) != backgroundItab && ctx.Err() != nil {
		return v, false, core.checkRead(ctx)
	}

	var hash uint64
	switch size := unsafe.Sizeof(key); {
	case size == 8 && core.hasher.integers:
		hash = core.hasher.hashInteger(*(*uint64)(unsafe.Pointer(&key)))
	case size == unsafe.Sizeof("") && core.hasher.strings:
		hash = core.hasher.hashString(*(*string)(unsafe.Pointer(&key)))
	default:
		hash = hashKey(&core.hasher, key)
	}

	route := core.routeFor(hash)
	shard := route.shard
	g := route.table.Load().groupFor(hash)
	tags := g.tags.Load()
	if candidates := matches(tags, tagOf(hash)); candidates == 0 {
		if tags < overflowOne && !core.opts.hasLoader && !core.isClosed() {
			core.countLookup(core.use(shard, hash, view{}))
			return v, false, nil
		}
	} else if h := g.first(candidates); h != nil {
		// This is the reader's protocol in entry.go. The key must be compared last.
		e := entryOf[K, V](h)
		before := h.loadState()
		storedKey := e.key
		value := e.value
		freshUntil := h.freshUntil
		after := h.loadState()
		disabled := core.fastPathOff.Load().Load()
		if after == before && before&(busy|absent) == 0 && !disabled && storedKey == key {
			if freshUntil == never || core.clock.IsFuture(freshUntil) {
				// Counting comes first, because its atomic addition would wait for the store that records the access.
				core.countLookup(fresh)
				if h.access.Load() != shard.hottest.Load() {
					core.recordAccess(shard, h, hash)
				}
				return value, true, nil
			}
		}
	}
	v, ok, _, err = lookup(ctx, c, hash, key, nil)
	return v, ok, err
}

// itabOf returns the first word of ctx. Comparing it recognizes context.Background much faster than calling Err.
func itabOf(ctx context.Context) uintptr { return *(*uintptr)(unsafe.Pointer(&ctx)) }

var backgroundItab = itabOf(context.Background())

// GetOrLoad is like Get, but calls load in place of the cache's loader; see [Options].LoadWithTTL. If the key is
// already being loaded, GetOrLoad waits for that load instead. O(1).
func (c *Cache[K, V]) GetOrLoad(ctx context.Context, key K, load Loader[K, V]) (v V, ok bool, err error) {
	v, ok, _, err = lookup(ctx, c, hashKey(&c.core.hasher, key), key, load)
	return v, ok, err
}

// Cached is the result of [Cache.Lookup].
type Cached[V any] struct {
	V     V    // the value
	OK    bool // whether the key has a value
	Hit   bool // whether the result came from the cache, without waiting for a load
	Stale bool // whether the value's TTL has passed, so that it is due to be refreshed
}

// Lookup is like Get, but also reports whether the result was a hit and whether it is stale. O(1).
func (c *Cache[K, V]) Lookup(ctx context.Context, key K) (Cached[V], error) {
	v, ok, from, err := lookup(ctx, c, hashKey(&c.core.hasher, key), key, nil)
	return Cached[V]{v, ok, from != miss, from == stale}, err
}

// lookup implements the methods above. If load is nil, it uses the loaders of the options.
func lookup[K comparable, V any](
	ctx context.Context, c *Cache[K, V], hash uint64, key K, load Loader[K, V],
) (_ V, ok bool, from outcome, err error) {
	var zero V
	if c.core.isClosed() || ctx.Err() != nil {
		return zero, false, miss, c.core.checkRead(ctx)
	}

	shard := c.core.shardFor(hash)
	v, found := read[K, V](shard, hash, key)
	from = c.core.use(shard, hash, found)
	c.core.countLookup(from)

	canLoad := load != nil || c.core.opts.hasLoader
	switch {
	case from == miss && canLoad:
		v, ok, err = loadKey(ctx, c, hash, key, load, false)
		return v, ok, miss, err
	case from == miss:
		return zero, false, miss, nil
	case from == stale && canLoad:
		queueRefresh(ctx, c, []K{key}, loaders[K, V]{one: load})
	}
	return v, found.hasValue(), from, nil
}

// read returns the value and the view of the entry for key, which may have expired. It follows the reader's protocol in
// entry.go.
func read[K comparable, V any](s *shard, hash uint64, key K) (zero V, _ view) {
	groups := s.table.Load().groups
	for n := range groups {
		g := &groups[(int(hash)+n)&(len(groups)-1)]
		tags := g.tags.Load()
		for m := matches(tags, tagOf(hash)); m != 0; m &= m - 1 {
			h := g.slots[firstSlot(m)].Load()
			if h == nil || h.hash != hash {
				continue
			}

			e := entryOf[K, V](h)
			before := h.loadState()
			storedKey := e.key
			value := e.value
			freshUntil := h.freshUntil
			if h.loadState() != before || before&busy != 0 {
				return readLocked[K, V](s, hash, key)
			}
			if storedKey == key {
				return value, view{h, before, freshUntil}
			}
		}
		if tags < overflowOne {
			break
		}
	}
	return zero, view{}
}

// readLocked is like read, but waits for the writer that holds the lock.
func readLocked[K comparable, V any](s *shard, hash uint64, key K) (zero V, _ view) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := find(s.table.Load(), hash, key).entry
	if h == nil {
		return zero, view{}
	}
	return entryOf[K, V](h).value, h.view()
}

// use returns the outcome of a lookup that has found v, and records the access for eviction and for Options.IdleTTL. The
// caller must not hold a lock.
func (c *core) use(s *shard, hash uint64, v view) outcome {
	if v.entry == nil {
		if sampled(hash, s.policy) {
			c.recordMiss(s.policy, hash)
		}
		return miss
	}

	c.recordAccess(s, v.entry, hash)
	if c.opts.idleTTL == 0 && (v.freshUntil == never || c.clock.IsFuture(v.freshUntil)) {
		return fresh
	}
	from, now := c.freshnessNow(v)
	if from != miss {
		c.restartIdleTime(v.entry, now)
	}
	return from
}

// Peek returns the cached value of a key, fresh or stale. It does not load the key, and does not count as an access
// for eviction. O(1).
func (c *Cache[K, V]) Peek(ctx context.Context, key K) (v V, ok bool, err error) {
	if err := c.core.checkRead(ctx); err != nil {
		return v, false, err
	}
	hash := hashKey(&c.core.hasher, key)
	value, found := read[K, V](c.core.shardFor(hash), hash, key)
	if from, _ := c.core.freshnessNow(found); from == miss {
		return v, false, nil
	}
	return value, found.hasValue(), nil
}

// TTL returns the time until the value of a key becomes stale or expires, which is at least a millisecond. For a stale
// value it is negative. ok is false if the key has no value or does not expire. Like Peek, TTL does not count as an
// access. O(1).
func (c *Cache[K, V]) TTL(ctx context.Context, key K) (d time.Duration, ok bool, err error) {
	if err := c.core.checkRead(ctx); err != nil {
		return 0, false, err
	}
	hash := hashKey(&c.core.hasher, key)
	_, found := read[K, V](c.core.shardFor(hash), hash, key)
	d, ok = c.core.remaining(found)
	return d, ok, nil
}

// All returns an iterator over the cached entries, in unspecified order. It yields exactly once each key that has a
// value throughout the iteration. Like Peek, it does not load keys or count as an access. The loop body may use the
// cache. O(n).
func (c *Cache[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		c.core.all(func(h *header) bool {
			e := entryOf[K, V](h)
			return yield(e.key, e.value)
		})
	}
}

// all yields the entries that have an unexpired value. It holds no lock while it calls yield.
func (c *core) all(yield func(*header) bool) {
	var entries []*header
	for i := range c.shards {
		shard := &c.shards[i]
		shard.mu.Lock()
		entries = shard.appendFrozen(entries[:0])
		shard.mu.Unlock()
		for _, e := range entries {
			if c.isLive(e) && !yield(e) {
				return
			}
		}
	}
}
