// Package cache implements types.Cache, a concurrent cache of live Go values. The documentation of that type states
// the guarantees. A cache stores nothing in the keyspace, but uses the clock of an engine and closes when the
// engine closes.
//
// Keys are divided among shards. Each shard is a Swiss-style open-addressing hash table with a lock for writers.
// Reads take no lock and record the access in the entry. One eviction policy, a variant of W-TinyLFU with an
// adaptive window, chooses victims from all shards. Lock order: the policy, then a shard. Concurrent misses for a
// key share one load (singleflight).
//
// The package does not wrap a library such as otter, because expiration must follow the engine's clock and timers,
// which tests replace, and loads and events must end with the engine. It also shares package tinylfu with the
// keyspace's eviction, and its adaptive window gives a better hit ratio on workloads that favor recent keys. See
// internal/bench/README.md for the comparison.
package cache

import (
	"context"
	"hash/maphash"
	"math"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// Options configures a Cache. The fields are documented on types.CacheOptions.
type Options[K comparable, V any] struct {
	MaxEntries  int
	MaxWeight   int64
	Weigh       func(K, V) int64
	TTL         time.Duration
	Load        func(context.Context, K) (V, bool, error)
	Stale       time.Duration
	NegativeTTL time.Duration
	LoadTimeout time.Duration
}

// Cache is a concurrent cache with size limits, TTLs and read-through loading.
type Cache[K comparable, V any] struct {
	eng     *engine.Engine
	seed    maphash.Seed
	shards  []shard[K, V] // the length is a power of two
	lookups []lookups
	closed  atomic.Bool
	moment  atomic.Uint32 // the current tinylfu.Moment of policy.freq, readable without the lock
	filled  atomic.Bool   // a limit has been exceeded at least once
	readers readers[K, V]
	o       Options[K, V]
	life    context.Context
	cancel  context.CancelFunc
	sweeper sweeper

	_ [64]byte // separates the frequently written fields below
	totals
	policy policy
}

// shard holds a subset of the keys. Its mutex serializes writers.
type shard[K comparable, V any] struct {
	table atomic.Pointer[table[K, V]]
	_     [56]byte // readers do not share a cache line with the lock

	sync.Mutex
	n     int
	loads map[K]*load[K, V]
	_     [40]byte
}

const (
	maxShards    = 64
	minShardSize = 256 // minimum number of entries per shard
	never        = math.MaxInt64
)

// New returns an empty cache. It starts no goroutines.
func New[K comparable, V any](e *engine.Engine, o Options[K, V]) *Cache[K, V] {
	parts := maxShards
	if o.MaxEntries > 0 {
		parts = 1 << bits.Len(uint(min(o.MaxEntries/minShardSize, maxShards)/2))
	}
	c := &Cache[K, V]{eng: e, seed: maphash.MakeSeed(), shards: make([]shard[K, V], parts), lookups: newLookups(), o: o}
	for i := range c.shards {
		c.shards[i].table.Store(newTable[K, V](1))
	}
	c.sweeper.soonest.Store(never)
	c.life, c.cancel = context.WithCancel(e.Context())
	context.AfterFunc(c.life, c.Close)
	return c
}

// Close cancels running loads, stops the expiration timer and removes all entries.
func (c *Cache[K, V]) Close() {
	if c.closed.Swap(true) {
		return
	}
	c.cancel()
	c.sweeper.stop()
	c.Clear()
}

// Check returns engine.ErrClosed if the cache or its engine is closed, and ctx.Err() otherwise.
func (c *Cache[K, V]) Check(ctx context.Context) error {
	if c.closed.Load() || c.eng.Closed() {
		return engine.ErrClosed
	}
	return ctx.Err()
}

func (c *Cache[K, V]) shardFor(hash uint64) *shard[K, V] {
	return &c.shards[int(hash>>58)&(len(c.shards)-1)]
}

// Origin is the outcome of a lookup: a miss, a fresh hit or a stale hit.
type Origin uint8

// Lookup outcomes.
const (
	Miss Origin = iota
	Fresh
	Stale
)

// Get returns the entry for key, or nil if there is none. If Options.Load is set, a miss waits for the key to be
// loaded, and a stale hit starts a reload in the background.
func (c *Cache[K, V]) Get(ctx context.Context, key K) (*Entry[K, V], Origin, error) {
	if c.closed.Load() || c.eng.Closed() || ctx.Err() != nil {
		return nil, Miss, c.Check(ctx)
	}
	hash := maphash.Comparable(c.seed, key)
	e, _ := c.shardFor(hash).table.Load().find(hash, &key)
	from := Miss
	if e != nil {
		c.touch(e)
		if from = Fresh; e.freshUntil != never {
			from = c.freshness(e)
		}
	}
	countLookup(c.lookups, from)
	switch {
	case from == Fresh:
		return e, Fresh, nil
	case from == Stale:
		c.startLoad(ctx, hash, key)
		return e, Stale, nil
	case c.o.Load == nil:
		return nil, Miss, nil
	}
	e, err := c.awaitLoad(ctx, hash, key)
	return e, Miss, err
}

// Peek returns the entry for key, or nil. It does not load the key, record an access or update statistics.
func (c *Cache[K, V]) Peek(key K) *Entry[K, V] {
	hash := maphash.Comparable(c.seed, key)
	if e, _ := c.shardFor(hash).table.Load().find(hash, &key); e != nil && c.freshness(e) != Miss {
		return e
	}
	return nil
}

// All yields the key and value of every unexpired entry, except negative entries (cached "not found" results). It
// holds no lock while it calls yield.
func (c *Cache[K, V]) All(yield func(K, V) bool) {
	var entries []*Entry[K, V]
	for i := range c.shards {
		p := &c.shards[i]
		p.Lock()
		entries = slices.AppendSeq(entries[:0], p.table.Load().all)
		p.Unlock()
		for _, e := range entries {
			if !e.Absent && c.freshness(e) != Miss && !yield(e.Key, e.V) {
				return
			}
		}
	}
}
