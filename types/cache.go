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

// Cache keeps Go values as they are, and hands out the very value that was put in: nothing is encoded or copied.
// So nobody may change a value, or what it points to, after it was put in. All methods may be called at once.
//
// A cache has the clock of its store, and ends with it. But it stands beside the keys, in this process: it is never logged, saved or
// replicated, clients do not see it, and neither transactions, FLUSHALL nor MaxMemory touch it.
type Cache[K comparable, V any] struct{ c *cache.Cache[K, V] }

// CacheOptions say how much a [Cache] keeps, for how long, and where it gets it. With the zero value it keeps all that is set,
// for ever. Times to live count in whole milliseconds.
type CacheOptions[K comparable, V any] struct {
	// MaxEntries is how many keys are kept, 0 for no limit. Those go that were used least often of late (TinyLFU). A limit
	// is passed only by the entries of calls that have not returned yet.
	MaxEntries int
	// MaxWeight limits the sum of what Weigh says, 0 for no limit.
	MaxWeight int64
	// Weigh says what an entry costs, in any unit. Less than 1 counts as 1.
	Weigh func(key K, v V) int64
	// TTL is the time to live of what is loaded, or set without one; 0 for ever.
	TTL time.Duration
	// Load asks the source for a key that Get misses; ok is false if it has none. It is called once for all who miss a key at
	// a time, in a goroutine of its own. Its context has the values of the first caller's, but ends only with LoadTimeout or the cache.
	// An error is given to all who wait, and not kept; so is a panic, as a panic.
	Load func(ctx context.Context, key K) (v V, ok bool, err error)
	// Stale is for how long after its time to live a value is still served, at once, while a new one is loaded. If that fails,
	// the next Get tries again.
	Stale time.Duration
	// NegativeTTL is for how long it is remembered that the source has no such key; 0 for not at all. That is an entry of
	// weight 1, so set MaxEntries where strangers choose the keys.
	NegativeTTL time.Duration
	// LoadTimeout is after how long, by the system's clock, a load fails with [context.DeadlineExceeded]; a minute if 0.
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

// NewCache makes an empty cache. Unlike a handle it has its entries in itself: make it once, and keep it. Options that make no
// sense are [store.ErrOptions].
func NewCache[K comparable, V any](s *store.Store, o CacheOptions[K, V]) (*Cache[K, V], error) {
	if fault := o.invalid(); fault != "" {
		return nil, fmt.Errorf("%w: CacheOptions: %s", store.ErrOptions, fault)
	}
	return &Cache[K, V]{cache.New(bridge.Target(s).Engine, cache.Options[K, V](o))}, nil
}

// Get is the value of a key. If that is missing it waits for [CacheOptions].Load, where there is one, until ctx ends; ok is false if
// neither has the key. A fresh hit takes no lock and allocates nothing. O(1).
func (c *Cache[K, V]) Get(ctx context.Context, key K) (v V, ok bool, err error) {
	e, _, err := c.c.Get(ctx, key)
	if e == nil {
		return v, false, err
	}
	return e.V, !e.Absent, nil
}

// Cached is what [Cache.Lookup] has found.
type Cached[V any] struct {
	V     V    // the value
	OK    bool // there is one
	Hit   bool // the cache knew the answer
	Stale bool // its time to live is over, and a new one is being loaded
}

// Lookup is Get that says where the answer came from. O(1).
func (c *Cache[K, V]) Lookup(ctx context.Context, key K) (Cached[V], error) {
	e, from, err := c.c.Get(ctx, key)
	if e == nil {
		return Cached[V]{}, err
	}
	return Cached[V]{e.V, !e.Absent, from != cache.Miss, from == cache.Stale}, nil
}

// Peek is the value of a key if the cache has one, fresh or stale. It loads nothing, and counts as no use. O(1).
func (c *Cache[K, V]) Peek(ctx context.Context, key K) (v V, ok bool, err error) {
	if err := c.c.Check(ctx); err != nil {
		return v, false, err
	}
	if e := c.c.Peek(key); e != nil {
		return e.V, !e.Absent, nil
	}
	return v, false, nil
}

// Set puts a value in for ttl, or for [CacheOptions].TTL if that is 0; a negative one is [store.ErrExpiry]. What is being loaded for
// the key meanwhile goes to those who wait for it, and is not kept. An entry that alone weighs more than MaxWeight is
// [store.ErrNoMemory], and the value that it outdates is deleted. O(1).
func (c *Cache[K, V]) Set(ctx context.Context, key K, v V, ttl time.Duration) error {
	if err := c.c.Check(ctx); err != nil {
		return err
	}
	if ttl < 0 {
		return store.ErrExpiry
	}
	return c.c.Set(key, v, ttl)
}

// Delete forgets a key, also that the source has none and what is being loaded, and reports whether it had a value. O(1).
func (c *Cache[K, V]) Delete(ctx context.Context, key K) (bool, error) {
	if err := c.c.Check(ctx); err != nil {
		return false, err
	}
	return c.c.Delete(key), nil
}

// Clear deletes all keys. O(n).
func (c *Cache[K, V]) Clear(ctx context.Context) error {
	err := c.c.Check(ctx)
	if err == nil {
		c.c.Clear()
	}
	return err
}

// All yields each key that has a value throughout once, in no order, as Peek would. The loop's body may use the cache. O(n).
func (c *Cache[K, V]) All() iter.Seq2[K, V] { return c.c.All }

// Close ends a cache before its store, which keeps it in memory until then. Calls fail with [store.ErrClosed] after that.
// Closing twice is fine.
func (c *Cache[K, V]) Close() error {
	c.c.Close()
	return nil
}
