package types

import (
	"context"
	"iter"
	"math"

	"github.com/residedb/reside/internal/cache"
	"github.com/residedb/reside/store"
)

// CacheEventKind is what has happened in a [Cache].
type CacheEventKind uint8

// The kinds. Each value that comes with CacheSet goes with one of the next four, unless the cache is closed before.
const (
	CacheSet        = CacheEventKind(cache.Set)        // the value was set or loaded
	CacheReplaced   = CacheEventKind(cache.Replaced)   // it has made way for a newer answer
	CacheDeleted    = CacheEventKind(cache.Deleted)    // by Delete or Clear, or for a newer answer that is not kept
	CacheExpired    = CacheEventKind(cache.Expired)    // its time came, up to a second ago
	CacheEvicted    = CacheEventKind(cache.Evicted)    // it went for a limit
	CacheLoadFailed = CacheEventKind(cache.LoadFailed) // a load has failed or panicked, also one that nobody waited for
)

// String is the kind in lower case: "evicted".
func (k CacheEventKind) String() string {
	if k < CacheSet || k > CacheLoadFailed {
		return "unknown"
	}
	return [...]string{"set", "replaced", "deleted", "expired", "evicted", "load failed"}[k-CacheSet]
}

// CacheEvent is something that has happened to a key of a [Cache].
type CacheEvent[K comparable, V any] struct {
	Kind CacheEventKind // what
	Key  K              // to which key
	V    V              // the value that came or went
	Err  error          // why a load has failed
}

// Events yields what happens after the call, of the given kinds or of all, until the loop or ctx ends, whose error is yielded then,
// or the cache closes. There can be one loop. The events of a key are in order.
//
// No call waits for the loop's body. If 65,536 events wait, further ones are lost, and the loop gets a [store.GapError]
// in their place, and goes on.
func (c *Cache[K, V]) Events(ctx context.Context, kinds ...CacheEventKind) iter.Seq2[CacheEvent[K, V], error] {
	var wanted uint
	for _, k := range kinds {
		wanted |= 1 << k
	}
	if len(kinds) == 0 {
		wanted = math.MaxUint
	}
	ctx, cancel := context.WithCancel(ctx)
	r := c.c.Listen(ctx, wanted)
	return func(yield func(CacheEvent[K, V], error) bool) {
		defer cancel()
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
