package types

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/cache"
	"github.com/residedb/reside/store"
)

// Set stores a value with the given TTL, or with [CacheOptions].TTL if ttl is 0. A negative ttl causes
// [store.ErrExpiry]. If the key is being loaded, the loaded value is returned to the waiting callers but is not
// cached. If the entry alone weighs more than MaxWeight, Set deletes the key's old value and returns
// [store.ErrNoMemory]. O(1).
func (c *Cache[K, V]) Set(ctx context.Context, key K, v V, ttl time.Duration) error {
	if err := c.checkWrite(ttl); err != nil {
		return err
	}
	err := c.cache.Set(key, v, ttl)
	if c.peers != nil {
		err = cmp.Or(err, c.peers.invalidate(ctx, key))
	}
	return err
}

func (c *Cache[K, V]) checkWrite(ttl time.Duration) error {
	err := c.cache.Err()
	if err == nil && ttl < 0 {
		return store.ErrExpiry
	}
	return err
}

// SetIfAbsent is like Set if the key has no value, fresh or stale, and otherwise changes nothing. It returns the
// resulting value of the key, and whether that is v. O(1).
func (c *Cache[K, V]) SetIfAbsent(ctx context.Context, key K, v V, ttl time.Duration) (actual V, set bool, err error) {
	if err := c.checkWrite(ttl); err != nil {
		return actual, false, err
	}
	e, err := c.cache.Compute(ctx, key, ttl, func(old *cache.Entry[K, V]) (V, cache.Action) {
		set = old == nil
		if set {
			return v, cache.Store
		}
		return v, cache.Keep
	})
	if err != nil {
		return actual, false, err
	}
	return e.V, set, nil
}

// A ComputeOp tells [Cache.Compute] how to change the key.
type ComputeOp uint8

// The operations of [Cache.Compute].
const (
	ComputeKeep   = ComputeOp(cache.Keep)   // leave the key as it is
	ComputeSet    = ComputeOp(cache.Store)  // store the returned value, as Set does
	ComputeDelete = ComputeOp(cache.Remove) // remove the key, as Delete does
)

// Compute changes a key atomically. It calls f exactly once with the cached value, fresh or stale, and applies the
// operation that f returns. It returns the resulting value. ttl is as for Set, except that with 0 a key that has a
// value keeps its expiration time. Compute does not load the key. O(1).
//
// Calls of Compute and SetIfAbsent for one key run one at a time, so f must not make such a call for its own key.
// If ctx is done while a call waits for its turn, the call changes nothing and returns the context's error. Nothing
// else waits for f: readers get the old value, and a Set, Delete or Clear counts as having happened after Compute. If
// f panics, the key is unchanged. A call that has waited for ten seconds logs a warning.
func (c *Cache[K, V]) Compute(
	ctx context.Context, key K, ttl time.Duration, f func(old V, ok bool) (V, ComputeOp),
) (v V, ok bool, err error) {
	if err := c.checkWrite(ttl); err != nil {
		return v, false, err
	}
	op := ComputeKeep
	e, err := c.cache.Compute(ctx, key, ttl, func(e *cache.Entry[K, V]) (v V, _ cache.Action) {
		old, ok, _ := entryValue(e, nil)
		v, op = f(old, ok)
		return v, cache.Action(op)
	})
	if err != nil {
		e = nil
	}
	if c.peers != nil && op != ComputeKeep {
		err = cmp.Or(err, c.peers.invalidate(ctx, key))
	}
	return entryValue(e, err)
}

// Refresh loads a key now, even if it is cached, and waits for the result until ctx is done. Other callers get the old
// value until then, and also afterward if the load fails. Refresh does not share a load that is already running,
// because that load may have read the source before the caller changed it. Once it has succeeded, no read returns the
// old value. If a Compute that began before that then sets the key, the key is removed. A cache without a loader returns
// [store.ErrOptions]. O(1).
func (c *Cache[K, V]) Refresh(ctx context.Context, key K) (v V, ok bool, err error) {
	if err := c.cache.Err(); err != nil {
		return v, false, err
	}
	if !c.cache.HasLoader() {
		return v, false, fmt.Errorf("%w: Cache.Refresh requires Load, LoadWithTTL or LoadMany", store.ErrOptions)
	}
	v, ok, err = entryValue(c.cache.Refresh(ctx, key))
	if c.peers != nil {
		err = cmp.Or(err, c.peers.invalidate(ctx, key))
	}
	return v, ok, err
}

// Delete removes a key and reports whether it had a value. It also removes a cached "not found" result, and keeps a
// load in progress from being cached. O(1).
func (c *Cache[K, V]) Delete(ctx context.Context, key K) (deleted bool, err error) {
	if err := c.cache.Err(); err != nil {
		return false, err
	}
	deleted = c.cache.Delete(key)
	if c.peers != nil {
		err = c.peers.invalidate(ctx, key)
	}
	return deleted, err
}

// DeleteFunc removes the values, fresh or stale, for which del returns true, and returns their number. It holds no
// lock while it calls del, so del may use the cache. If del panics, the values removed so far stay removed. A nil del
// causes [store.ErrOptions]. O(n).
//
// DeleteFunc also invalidates whatever it cannot pass to del. It removes all cached "not found" results, and keeps all
// loads in progress from being cached; a Refresh in progress then removes its key. With an InvalidationTopic, it clears
// the other caches, even if del matches nothing in this one.
//
// A value that is stored during the call may not be passed to del. If it replaces a value that del has just matched,
// del is called again with the new one. A key that keeps being replaced in this way is removed.
func (c *Cache[K, V]) DeleteFunc(ctx context.Context, del func(K, V) bool) (deleted int, err error) {
	if err := c.cache.Err(); err != nil {
		return 0, err
	}
	if del == nil {
		return 0, errNilDeleteFunc
	}
	if c.peers != nil {
		defer func() { err = c.peers.clear(ctx) }() // the source has changed, even if del panics
	}
	return cache.DeleteFunc(c.cache, del), nil
}

var errNilDeleteFunc = fmt.Errorf("%w: Cache.DeleteFunc: the function is nil", store.ErrOptions)

// Expire gives the value of a key a new TTL, counted from now, and reports whether the key has a value. ttl is as for
// Set: 0 selects [CacheOptions].TTL, a negative ttl causes [store.ErrExpiry], Jitter shortens it, and Stale follows it.
// A stale value becomes fresh, and a restored one is no longer limited by the maxStale of [Cache.Restore]. Expire counts
// as an access for eviction and IdleTTL. It does not load the key, call OnRemove or cause an event. O(1).
//
// A load in progress still replaces the value, with a TTL of its own. A Compute in progress counts as having happened
// before Expire.
//
// Expire changes only this cache. The other caches of an InvalidationTopic keep their values and their TTLs, even if
// those are longer. To remove a value from them, call Delete.
func (c *Cache[K, V]) Expire(ctx context.Context, key K, ttl time.Duration) (ok bool, err error) {
	if err := c.checkWrite(ttl); err != nil {
		return false, err
	}
	return cache.Expire(c.cache, key, ttl), nil
}

// Clear removes all entries. O(n).
func (c *Cache[K, V]) Clear(ctx context.Context) error {
	if err := c.cache.Err(); err != nil {
		return err
	}
	c.cache.Clear()
	if c.peers != nil {
		return c.peers.clear(ctx)
	}
	return nil
}
