package types

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cache"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Cache is an in-process cache of Go values. It returns the same value that was stored, without encoding or
// copying, so neither a value nor the data it points to may be modified after it is stored. A Cache is safe for
// concurrent use.
//
// A Cache uses the clock of its store and is closed with the store, but is separate from the store's keys. It is
// not persisted (see [Cache.Save]) or replicated, Redis clients cannot see it, and transactions, FLUSHALL and MaxMemory
// do not affect it.
//
// A read fails if its context is done. Set, Delete, DeleteFunc, Expire and Clear take effect even then, so that a
// canceled request cannot leave an outdated value in the cache. So do Compute and SetIfAbsent, unless they have to wait
// for each other.
type Cache[K comparable, V any] struct {
	cache    *cache.Cache[K, V]
	weighted bool
	codec    Codec[V]       // nil for the built-in one
	peers    *cachePeers[K] // nil without CacheOptions.InvalidationTopic
}

// cacheHost returns the parts of s that its caches use.
func cacheHost(s *store.Store) cache.Host {
	e := bridge.Target(s).Engine
	return cache.Host{
		Closed:       e.ClosedFlag(),
		Clock:        clocks.NewMillis(e.Clock()),
		Context:      e.Context(),
		Handles:      bridge.Handles(s),
		Log:          e.Log(),
		Recovered:    e.Recovered,
		InTx:         e.InTx,
		WithoutTx:    e.WithoutTx,
		ErrClosed:    engine.ErrClosed,
		ErrOversized: engine.ErrOversized,
	}
}

// NewCache returns an empty cache. Unlike a handle, a Cache holds its own entries, so create it once and reuse it.
// Invalid options cause [store.ErrOptions]. With an InvalidationTopic, NewCache returns once it has subscribed, or
// with the reason why it could not; a remote store tries for remote.Options.RetryTimeout. See also
// [CacheOptions].SubscribeInBackground.
func NewCache[K comparable, V any](s *store.Store, o CacheOptions[K, V]) (*Cache[K, V], error) {
	if fault := o.invalid(); fault != "" {
		return nil, fmt.Errorf("%w: CacheOptions: %s", store.ErrOptions, fault)
	}
	c := &Cache[K, V]{cache: cache.New(cacheHost(s), o.internal()), weighted: o.Weigh != nil, codec: o.Codec}
	if o.InvalidationTopic != "" {
		var err error
		c.peers, err = joinPeers[K](s, o.InvalidationTopic, o.SubscribeInBackground, c.cache, cache.Weak(c.cache))
		if err != nil {
			c.cache.Close()
			return nil, err
		}
	}
	return c, nil
}

// Get returns the value of a key. On a miss it calls the cache's loader, if it has one, and waits for the result
// until ctx is done. ok is false if neither the cache nor the source has the key. A hit on a fresh entry does not
// allocate, and takes no lock unless [CacheOptions].LRU is set. O(1).
func (c *Cache[K, V]) Get(ctx context.Context, key K) (v V, ok bool, err error) {
	e, _, err := c.cache.Get(ctx, key, nil)
	if e == nil {
		return v, false, err
	}
	return e.V, !e.Absent, nil
}

// GetOrLoad is like Get, but calls load in place of the cache's loader; see [CacheOptions].LoadWithTTL. If the key is
// already being loaded, GetOrLoad waits for that load instead. O(1).
func (c *Cache[K, V]) GetOrLoad(ctx context.Context, key K, load Loader[K, V]) (v V, ok bool, err error) {
	e, _, err := c.cache.Get(ctx, key, load)
	return entryValue(e, err)
}

// entryValue converts the result of an internal call, whose entry may be nil.
func entryValue[K comparable, V any](e *cache.Entry[K, V], err error) (v V, ok bool, _ error) {
	if e == nil {
		return v, false, err
	}
	return e.V, !e.Absent, err
}

// GetMany is like Get for several keys, and returns the values of those that exist. It waits for the keys that are
// already being loaded, and fetches the other missing keys with one call of [CacheOptions].LoadMany. Without LoadMany,
// it loads them separately, up to 16 at a time. After an error, the map holds the values found so far. O(n).
func (c *Cache[K, V]) GetMany(ctx context.Context, keys ...K) (map[K]V, error) {
	return c.cache.GetMany(ctx, keys)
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
	e, from, err := c.cache.Get(ctx, key, nil)
	if e == nil {
		return Cached[V]{}, err
	}
	return Cached[V]{e.V, !e.Absent, from != cache.Miss, from == cache.Stale}, nil
}

// Peek returns the cached value of a key, fresh or stale. It does not load the key, and does not count as an access
// for eviction. O(1).
func (c *Cache[K, V]) Peek(ctx context.Context, key K) (v V, ok bool, err error) {
	if err := c.cache.Check(ctx); err != nil {
		return v, false, err
	}
	return entryValue(c.cache.Peek(key), nil)
}

// TTL returns the time until the value of a key becomes stale or expires, which is 0 for a stale value. ok is false if
// the key has no value or does not expire. Like Peek, TTL does not count as an access. O(1).
func (c *Cache[K, V]) TTL(ctx context.Context, key K) (d time.Duration, ok bool, err error) {
	if err := c.cache.Check(ctx); err != nil {
		return 0, false, err
	}
	if e := c.cache.Peek(key); e != nil && !e.Absent {
		d, ok = c.cache.TTL(e)
	}
	return d, ok, nil
}

// All returns an iterator over the cached entries, in unspecified order. It yields exactly once each key that has a
// value throughout the iteration. Like Peek, it does not load keys or count as an access. The loop body may use the
// cache. O(n).
func (c *Cache[K, V]) All() iter.Seq2[K, V] { return c.cache.All }

// Resize replaces [CacheOptions].MaxEntries and MaxWeight, where 0 means no limit, and evicts entries until the cache
// is within the new limits. Invalid limits cause [store.ErrOptions]. O(n) in the number of evicted entries.
func (c *Cache[K, V]) Resize(maxEntries int, maxWeight int64) error {
	if fault := invalidLimits(maxEntries, maxWeight, c.weighted); fault != "" {
		return fmt.Errorf("%w: Cache.Resize: %s", store.ErrOptions, fault)
	}
	if err := c.cache.Err(); err != nil {
		return err
	}
	c.cache.Resize(maxEntries, maxWeight)
	return nil
}

// Close closes the cache and releases its memory. It calls [CacheOptions].OnRemove for the remaining values before it
// returns, whereas closing the store does so in the background. Later calls fail with [store.ErrClosed]. Close may be
// called more than once.
//
// A cache that the program drops without closing it is garbage collected. If it has OnRemove, that happens once its
// values with a TTL have expired, and OnRemove is then called for the others. If such a cache is also reachable from
// its own options or values, it is retained until it or the store is closed.
//
// If invalidations have not been published yet, Close waits for up to two seconds, and then drops them and returns
// [ErrInvalidation]. O(n).
func (c *Cache[K, V]) Close() (err error) {
	if c.peers != nil {
		err = c.peers.flush()
	}
	c.cache.Close()
	return err
}
