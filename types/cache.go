package types

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cache"
	"github.com/residedb/reside/store"
)

// A Cache is an in-process cache of Go values. It returns the same value that was stored, without encoding or
// copying, so neither a value nor the data it points to may be modified after it is stored. A Cache is safe for
// concurrent use.
//
// A Cache uses the clock of its store and is closed with the store, but is separate from the store's keys. It is
// not persisted or replicated, Redis clients cannot see it, and transactions, FLUSHALL and MaxMemory do not affect
// it.
type Cache[K comparable, V any] struct{ c *cache.Cache[K, V] }

// CacheOptions configure the size, expiration and loader of a [Cache]. The zero value retains all entries
// indefinitely. TTLs have a resolution of one millisecond.
type CacheOptions[K comparable, V any] struct {
	// MaxEntries limits the number of entries. When the cache is full, it evicts the entry that was used least
	// frequently in the recent past (TinyLFU). The limits are exceeded only by the entries of calls in progress.
	// The default is no limit.
	MaxEntries int
	// MaxWeight limits the total weight of the entries, as computed by Weigh. The default is no limit.
	MaxWeight int64
	// Weigh returns the weight of an entry, in any unit. A weight below 1 counts as 1. The default weight is 1.
	Weigh func(key K, v V) int64
	// TTL is the time to live of loaded entries, and of entries that are set without one. The default is no
	// expiration.
	TTL time.Duration
	// Load fetches the value of a key that Get does not find. It returns ok == false if the source has no such key.
	// Concurrent misses of one key share a single call, which runs in its own goroutine. Its context has the values
	// of the first caller's context, but is canceled only by LoadTimeout or by closing the cache. An error is
	// returned to all waiting callers and is not cached. If Load panics, all waiting callers panic. The default is
	// no loading.
	Load func(ctx context.Context, key K) (v V, ok bool, err error)
	// Stale is how long after its TTL an entry is still returned, without waiting, while a new value is loaded in
	// the background. If that load fails, the next Get tries again. The default is 0.
	Stale time.Duration
	// NegativeTTL is how long the cache remembers that the source has no such key. Each of these entries has weight
	// 1, so set MaxEntries if untrusted callers choose the keys. The default is not to remember missing keys.
	NegativeTTL time.Duration
	// LoadTimeout is the time, by the system clock, after which a load fails with [context.DeadlineExceeded]. The
	// default is one minute.
	LoadTimeout time.Duration
}

func (o *CacheOptions[K, V]) invalid() string {
	switch {
	case o.MaxEntries < 0 || o.MaxWeight < 0:
		return "MaxEntries and MaxWeight must not be negative"
	case min(o.TTL, o.Stale, o.NegativeTTL, o.LoadTimeout) < 0:
		return "TTL, Stale, NegativeTTL and LoadTimeout must not be negative"
	case o.MaxWeight > 0 && o.Weigh == nil:
		return "MaxWeight requires Weigh"
	case max(o.Stale, o.NegativeTTL, o.LoadTimeout) > 0 && o.Load == nil:
		return "Stale, NegativeTTL and LoadTimeout require Load"
	}
	return ""
}

// NewCache returns an empty cache. Unlike a handle, a Cache holds its own entries, so create it once and reuse it.
// Invalid options cause [store.ErrOptions].
func NewCache[K comparable, V any](s *store.Store, o CacheOptions[K, V]) (*Cache[K, V], error) {
	if fault := o.invalid(); fault != "" {
		return nil, fmt.Errorf("%w: CacheOptions: %s", store.ErrOptions, fault)
	}
	return &Cache[K, V]{cache.New(bridge.Target(s).Engine, cache.Options[K, V](o))}, nil
}

// Get returns the value of a key. On a miss it calls [CacheOptions].Load, if that is set, and waits for the result
// until ctx is done. ok is false if neither the cache nor the source has the key. A hit on a fresh entry takes no
// lock and does not allocate. O(1).
func (c *Cache[K, V]) Get(ctx context.Context, key K) (v V, ok bool, err error) {
	e, _, err := c.c.Get(ctx, key)
	if e == nil {
		return v, false, err
	}
	return e.V, !e.Absent, nil
}

// Cached is the result of [Cache.Lookup].
type Cached[V any] struct {
	V     V    // the value
	OK    bool // whether the key has a value
	Hit   bool // whether the result came from the cache, without waiting for a load
	Stale bool // whether the value's TTL has passed and a new value is being loaded
}

// Lookup is like Get, but also reports whether the result was a hit and whether it is stale. O(1).
func (c *Cache[K, V]) Lookup(ctx context.Context, key K) (Cached[V], error) {
	e, from, err := c.c.Get(ctx, key)
	if e == nil {
		return Cached[V]{}, err
	}
	return Cached[V]{e.V, !e.Absent, from != cache.Miss, from == cache.Stale}, nil
}

// Peek returns the cached value of a key, fresh or stale. It does not load the key, and does not count as an access
// for eviction. O(1).
func (c *Cache[K, V]) Peek(ctx context.Context, key K) (v V, ok bool, err error) {
	if err := c.c.Check(ctx); err != nil {
		return v, false, err
	}
	if e := c.c.Peek(key); e != nil {
		return e.V, !e.Absent, nil
	}
	return v, false, nil
}

// Set stores a value with the given TTL, or with [CacheOptions].TTL if ttl is 0. A negative ttl causes
// [store.ErrExpiry]. If the key is being loaded, the loaded value is returned to the waiting callers but is not
// cached. If the entry alone weighs more than MaxWeight, Set deletes the key's old value and returns
// [store.ErrNoMemory]. O(1).
func (c *Cache[K, V]) Set(ctx context.Context, key K, v V, ttl time.Duration) error {
	if err := c.c.Check(ctx); err != nil {
		return err
	}
	if ttl < 0 {
		return store.ErrExpiry
	}
	return c.c.Set(key, v, ttl)
}

// Delete removes a key and reports whether it had a value. It also removes a cached "not found" result, and keeps a
// load in progress from being cached. O(1).
func (c *Cache[K, V]) Delete(ctx context.Context, key K) (bool, error) {
	if err := c.c.Check(ctx); err != nil {
		return false, err
	}
	return c.c.Delete(key), nil
}

// Clear removes all entries. O(n).
func (c *Cache[K, V]) Clear(ctx context.Context) error {
	err := c.c.Check(ctx)
	if err == nil {
		c.c.Clear()
	}
	return err
}

// All returns an iterator over the cached entries, in unspecified order. It yields exactly once each key that has a
// value throughout the iteration. Like Peek, it does not load keys or count as an access. The loop body may use the
// cache. O(n).
func (c *Cache[K, V]) All() iter.Seq2[K, V] { return c.c.All }

// Close closes the cache and releases its memory, which the store otherwise retains until it is closed. Later calls
// fail with [store.ErrClosed]. Close may be called more than once.
func (c *Cache[K, V]) Close() error {
	c.c.Close()
	return nil
}
