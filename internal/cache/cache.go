// Package cache keeps Go values beside an engine, of which it takes the time and the end. It is what
// types.Cache is made of, whose docs say what is promised.
//
// Keys are divided among parts, each a table with a lock for writers. A read takes no lock, and marks its use in
// the entry. One policy chooses among all parts what to evict; its lock comes before a part's.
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

// Options are types.CacheOptions.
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

// Cache is entries with their limits, deadlines and loads.
type Cache[K comparable, V any] struct {
	eng     *engine.Engine
	seed    maphash.Seed
	shards  []shard[K, V] // a power of two
	lookups []lookups
	closed  atomic.Bool
	moment  atomic.Uint32 // of the policy's uses
	filled  atomic.Bool   // a limit was reached once
	readers readers[K, V]
	o       Options[K, V]
	life    context.Context
	cancel  context.CancelFunc
	sweeper sweeper

	_ [64]byte // what follows is often written
	totals
	policy policy
}

// shard is some of the keys.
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
	minShardSize = 256 // entries for which a part is worth having
	never        = math.MaxInt64
)

// New makes an empty cache. It starts no goroutine.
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
	c.life, c.cancel = context.WithCancel(e.Life())
	context.AfterFunc(c.life, c.Close)
	return c
}

// Close ends the loads and the timer, and lets go of all values.
func (c *Cache[K, V]) Close() {
	if c.closed.Swap(true) {
		return
	}
	c.cancel()
	c.sweeper.stop()
	c.Clear()
}

// Check says why no call may begin.
func (c *Cache[K, V]) Check(ctx context.Context) error {
	if c.closed.Load() || c.eng.Closed() {
		return engine.ErrClosed
	}
	return ctx.Err()
}

func (c *Cache[K, V]) shardFor(hash uint64) *shard[K, V] {
	return &c.shards[int(hash>>58)&(len(c.shards)-1)]
}

// Origin says how an entry was come by.
type Origin uint8

// The origins.
const (
	Miss Origin = iota
	Fresh
	Stale
)

// Get finds a key, or loads it if there is a source. The entry is nil if there is none.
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

// Peek finds a key, and nothing comes of it.
func (c *Cache[K, V]) Peek(key K) *Entry[K, V] {
	hash := maphash.Comparable(c.seed, key)
	if e, _ := c.shardFor(hash).table.Load().find(hash, &key); e != nil && c.freshness(e) != Miss {
		return e
	}
	return nil
}

// All yields the entries that have a value. No lock is held meanwhile.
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
