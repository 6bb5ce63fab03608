// Package cache implements types.Cache, a concurrent cache of live Go values. The documentation of that type states
// the guarantees. A cache stores nothing in the keyspace, but uses the clock of its [Host] and closes when the
// host closes.
//
// Keys are divided among shards. Each shard is a Swiss-style open-addressing hash table with a lock for writers.
// Reads take no lock and record the access in the entry. The eviction policy is a variant of W-TinyLFU with an
// adaptive window. Each instance of it covers adjacent shards; a small or weighted cache has only one. Lock order: a
// policy, then a shard. User code never runs under either lock. Concurrent misses for a key share one load
// (singleflight).
//
// Options.LRU replaces the policy's decisions with those of one lruList. Its lock comes last in the lock order, and a
// hit takes it.
//
// The package does not wrap a library such as otter, because expiration must follow the host's clock and timers,
// which tests replace, and loads and events must end with the host. It also shares package tinylfu with the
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
)

// Options configures a Cache. The fields are documented on types.CacheOptions.
type Options[K comparable, V any] struct {
	MaxEntries     int
	MaxWeight      int64
	Weigh          func(K, V) int64
	LRU            bool
	TTL            time.Duration
	Jitter         float64
	IdleTTL        time.Duration
	Load           Loader[K, V]
	LoadMany       BulkLoader[K, V]
	Stale          time.Duration
	NegativeTTL    time.Duration
	LoadTimeout    time.Duration
	MaxRefreshes   int
	RefreshBackoff time.Duration
	OnRemove       func(K, V, Change)
	Name           string
}

// Cache is a concurrent cache with size limits, TTLs and read-through loading.
type Cache[K comparable, V any] struct {
	host       Host
	seed       maphash.Seed
	shards     []shard[K, V] // the length is a power of two
	policies   []policy      // the length is a power of two, and at most that of shards
	lru        *lruList      // nil without Options.LRU
	lookups    []lookups
	closed     atomic.Bool
	filled     atomic.Bool // a limit has been exceeded at least once
	maxEntries atomic.Int64
	maxWeight  atomic.Int64
	readers    readers[K, V]
	opts       Options[K, V]
	life       context.Context
	lifetime   *lifetime
	closeOnce  sync.Once
	sweeper    sweeper
	restores   atomic.Int32 // running calls of Restore

	_ [64]byte // separates the frequently written fields below
	totals
	refresher refresher[K, V]
}

// shard holds a subset of the keys. Its mutex serializes writers.
type shard[K comparable, V any] struct {
	table      atomic.Pointer[table[K, V]]
	policy     *policy
	moment     atomic.Uint32 // the current tinylfu.Moment of policy.freq, readable without the lock
	allRemoved bool          // removed is incomplete; guarded by the lock, and set only once
	_          [43]byte      // readers do not share a cache line with the lock

	sync.Mutex
	count                  int
	evictions, expirations int64
	loads                  map[K]loadRef[K, V]
	refreshes              map[K][]*load[K, V] // the calls of Refresh that nothing has superseded, oldest first
	computes               map[K]*compute
	retryAt                map[*Entry[K, V]]int64 // end of the back-off after a failed refresh, in Unix milliseconds
	removed                map[uint64]struct{}    // see rememberRemoval
}

const (
	maxShards     = 64
	minShardSize  = 256  // minimum number of entries per shard
	minPolicySize = 8192 // minimum number of entries per policy
	never         = math.MaxInt64
)

// New returns an empty cache. It starts no goroutines.
func New[K comparable, V any](host Host, opts Options[K, V]) *Cache[K, V] {
	shards := maxShards
	policies := 1
	if opts.MaxEntries > 0 {
		shards = parts(opts.MaxEntries, minShardSize)
	}

	// With several policies, a heavy entry would take its space from only one policy's entries, and LRU would not be
	// exact.
	if opts.MaxEntries > 0 && opts.Weigh == nil && !opts.LRU {
		policies = parts(opts.MaxEntries, minPolicySize)
	}

	c := &Cache[K, V]{host: host, seed: maphash.MakeSeed(), lookups: newLookups(), opts: opts}
	c.shards = make([]shard[K, V], shards)
	c.policies = make([]policy, policies)
	for i := range c.policies {
		c.policies[i].firstShard = i * shards / policies
		c.policies[i].shards = shards / policies
	}
	for i := range c.shards {
		c.shards[i].table.Store(newTable[K, V](1))
		c.shards[i].policy = &c.policies[i*policies/shards]
	}

	if opts.LRU {
		c.lru = newLRUList()
	}

	c.setLimits(opts.MaxEntries, opts.MaxWeight)
	c.sweeper.soonest.Store(never)
	c.sweeper.due.Store(never)
	c.sweeper.sweepTimer = new(sweepTimer)
	c.lifetime = &lifetime{weak: Weak(c), timer: c.sweeper.sweepTimer, onRemove: opts.OnRemove != nil}
	c.life, c.lifetime.cancel = context.WithCancel(host.Context)
	c.lifetime.start(c.life, &host, c)
	return c
}

// parts returns the largest power of two, from 1 to maxShards, that divides entries into parts of at least minSize.
func parts(entries, minSize int) int { return 1 << bits.Len(uint(min(entries/minSize, maxShards)/2)) }

// Context returns a context that is canceled when the cache is closed.
func (c *Cache[K, V]) Context() context.Context { return c.life }

// Err returns an error that matches Host.ErrClosed if the cache or its host is closed, and nil otherwise.
func (c *Cache[K, V]) Err() error {
	if c.closed.Load() || c.host.Closed.Load() {
		return c.closedError()
	}
	return nil
}

// closedError returns the error of a closed cache, which says whether the host is closed too.
func (c *Cache[K, V]) closedError() error {
	if c.host.Closed.Load() {
		return c.host.ErrClosed
	}
	return cacheClosedError{c.host.ErrClosed}
}

type cacheClosedError struct{ cause error }

func (cacheClosedError) Error() string   { return "reside: the cache is closed" }
func (e cacheClosedError) Unwrap() error { return e.cause }

// Check returns c.Err() if the cache or its host is closed, and ctx.Err() otherwise.
func (c *Cache[K, V]) Check(ctx context.Context) error {
	if err := c.Err(); err != nil {
		return err
	}
	return ctx.Err()
}

func (c *Cache[K, V]) shardFor(hash uint64) *shard[K, V] {
	return &c.shards[int(hash>>58)&(len(c.shards)-1)]
}

// prefetch starts loading the table group of hash into the CPU cache.
func (c *Cache[K, V]) prefetch(hash uint64) {
	t := c.shardFor(hash).table.Load()
	t.groups[int(hash)&(len(t.groups)-1)].tags.Load()
}

// Origin is the outcome of a lookup: a miss, a fresh hit or a stale hit.
type Origin uint8

// Lookup outcomes.
const (
	Miss Origin = iota
	Fresh
	Stale
)

// Get returns the entry for key, or nil if there is none. If there is a loader, a miss waits for the key to be
// loaded, and a stale hit starts a refresh in the background. If load is nil, the loaders of the options are used.
func (c *Cache[K, V]) Get(ctx context.Context, key K, load Loader[K, V]) (*Entry[K, V], Origin, error) {
	if c.closed.Load() || c.host.Closed.Load() || ctx.Err() != nil {
		return nil, Miss, c.Check(ctx)
	}

	e, from := c.access(maphash.Comparable(c.seed, key), key)
	countLookup(c.lookups, from)
	switch {
	case from == Fresh:
		return e, Fresh, nil
	case load == nil && !c.HasLoader():
		return e, from, nil
	case from == Stale:
		c.queueRefresh(ctx, []*Entry[K, V]{e}, load)
		return e, Stale, nil
	}
	e, err := c.loadKey(ctx, key, load, false)
	return e, Miss, err
}

// access returns the unexpired entry for key, or nil, and records the access for eviction and for Options.IdleTTL.
func (c *Cache[K, V]) access(hash uint64, key K) (*Entry[K, V], Origin) {
	shard := c.shardFor(hash)
	e, _ := shard.table.Load().find(hash, &key)
	if e == nil {
		if sampled(hash, shard.policy) {
			c.recordMiss(shard.policy, hash)
		}
		return nil, Miss
	}

	if c.lru == nil {
		shard.touch(e)
	} else {
		c.lru.moveToFront(e.access.Load(), hash)
	}
	if e.freshUntil == never && c.opts.IdleTTL <= 0 {
		return e, Fresh
	}
	from := c.use(e)
	if from == Miss {
		return nil, Miss
	}
	return e, from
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
		shard := &c.shards[i]
		shard.Lock()
		entries = slices.AppendSeq(entries[:0], shard.table.Load().all)
		shard.Unlock()
		for _, e := range entries {
			if !e.Absent && c.freshness(e) != Miss && !yield(e.Key, e.V) {
				return
			}
		}
	}
}
