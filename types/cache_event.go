package types

import (
	"context"
	"iter"
	"math"

	"github.com/residedb/reside/internal/cache"
	"github.com/residedb/reside/store"
)

// A CacheEventKind is the kind of a [CacheEvent].
type CacheEventKind uint8

// The kinds of cache events. Each value that enters with CacheSet leaves with one of the next four events, unless
// the cache is closed first.
const (
	CacheSet        = CacheEventKind(cache.Set)        // the value was set or loaded
	CacheReplaced   = CacheEventKind(cache.Replaced)   // a newer result replaced the value
	CacheDeleted    = CacheEventKind(cache.Deleted)    // Delete, DeleteFunc, Clear or a newer result that is not cached removed the value
	CacheExpired    = CacheEventKind(cache.Expired)    // the value expired, up to a second ago
	CacheEvicted    = CacheEventKind(cache.Evicted)    // the value was evicted to stay within a limit
	CacheLoadFailed = CacheEventKind(cache.LoadFailed) // a load failed or panicked, possibly in the background
)

// String returns the name of the kind in lower case, such as "evicted".
func (k CacheEventKind) String() string {
	if k < CacheSet || k > CacheLoadFailed {
		return "unknown"
	}
	return [...]string{"set", "replaced", "deleted", "expired", "evicted", "load failed"}[k-CacheSet]
}

// A CacheEvent reports a change to a key of a [Cache].
type CacheEvent[K comparable, V any] struct {
	Kind CacheEventKind // the kind of change
	Key  K              // the affected key
	V    V              // the value that was added or removed
	Err  error          // the error of a failed load
}

// Events returns a single-use iterator over the events of the given kinds, or of all kinds if none is given, that
// occur after the call. The events of one key are in order. The iteration ends when the loop exits, or by yielding
// an error when ctx is done or the cache is closed.
//
// Cache operations never wait for the loop body. If 65,536 events are buffered, further events are dropped; the
// iterator yields a [store.GapError] in their place and continues.
func (c *Cache[K, V]) Events(ctx context.Context, kinds ...CacheEventKind) iter.Seq2[CacheEvent[K, V], error] {
	var wanted uint
	for _, k := range kinds {
		wanted |= 1 << k
	}
	if len(kinds) == 0 {
		wanted = math.MaxUint
	}
	owner, ctx := newOwner(ctx)
	r := c.cache.Listen(ctx, wanted)
	return func(yield func(CacheEvent[K, V], error) bool) {
		defer owner.release()
		for {
			e, lost, err := r.Next()
			last := err != nil
			if lost > 0 {
				err = &store.GapError{Lost: lost}
			}
			if !yield(CacheEvent[K, V]{CacheEventKind(e.Kind), e.Key, e.V, e.Err}, err) || last {
				return
			}
		}
	}
}
