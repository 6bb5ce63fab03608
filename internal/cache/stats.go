package cache

import (
	"math/bits"
	"reflect"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/handles"
)

// Stats holds the counters of a cache. The fields are documented on types.CacheStats.
type Stats struct {
	Hits, StaleHits, Misses int64
	Loads, LoadErrors       int64
	LoadTime                time.Duration
	Evictions, Expirations  int64
	Entries, Weight         int64
}

// totals holds the counters that writers update.
type totals struct {
	entries                     atomic.Int64
	extra                       atomic.Int64 // total weight minus the number of entries
	loads, loadErrors, loadTime atomic.Int64
	recentErrors                atomic.Uint32 // a set bit for each failure among the last handles.RecentLoads loads
	lastFailure                 atomic.Pointer[handles.LoadFailure]
}

// countLoad counts a load that has ended.
func (t *totals) countLoad(err error) {
	t.loads.Add(1)
	var bit uint32
	if err != nil {
		bit = 1
		t.loadErrors.Add(1)
		t.lastFailure.Store(&handles.LoadFailure{Err: err, Time: time.Now()})
	}
	for {
		old := t.recentErrors.Load()
		next := (old<<1 | bit) & (1<<handles.RecentLoads - 1)
		if next == old || t.recentErrors.CompareAndSwap(old, next) {
			return
		}
	}
}

// lookups is one stripe of the lookup counters, indexed by Origin. It fills a cache line.
type lookups [8]atomic.Int64

func newLookups() []lookups { return make([]lookups, 1<<bits.Len(uint(16*runtime.GOMAXPROCS(0)-1))) }

// countLookup counts one cache lookup with the given outcome in one of the striped counters. It picks the counter
// by hashing a stack address, so that different goroutines mostly write to different cache lines.
func countLookup(all []lookups, outcome Origin) {
	var here byte
	at := uint64(uintptr(unsafe.Pointer(&here))) >> 10 * 0x9e3779b97f4a7c15 >> 32
	all[at&uint64(len(all)-1)][outcome&7].Add(1)
}

// Stats returns the current statistics, summed over all stripes.
func (c *Cache[K, V]) Stats() Stats {
	s := Stats{
		Loads: c.loads.Load(), LoadErrors: c.loadErrors.Load(), LoadTime: time.Duration(c.loadTime.Load()),
		Entries: max(c.entries.Load(), 0), // a removal may be counted before the insertion that it follows
	}
	for i := range c.shards {
		shard := &c.shards[i]
		shard.Lock()
		s.Evictions += shard.evictions
		s.Expirations += shard.expirations
		shard.Unlock()
	}
	for i := range c.lookups {
		s.Hits += c.lookups[i][Fresh].Load()
		s.StaleHits += c.lookups[i][Stale].Load()
		s.Misses += c.lookups[i][Miss].Load()
	}
	s.Hits += s.StaleHits
	s.Weight = max(s.Entries+c.extra.Load(), 0)
	return s
}

// Summary implements handles.Cache.
func (c *Cache[K, V]) Summary() handles.CacheSummary {
	s := summarize(c.Stats(), reflect.TypeFor[K](), reflect.TypeFor[V](), c.maxEntries.Load(), c.maxWeight.Load())
	s.Name = c.opts.Name
	s.RecentLoadErrors = bits.OnesCount32(c.recentErrors.Load())
	s.LastLoadFailure = c.lastFailure.Load()
	return s
}

func summarize(s Stats, key, value reflect.Type, maxEntries, maxWeight int64) handles.CacheSummary {
	limit := func(n int64) int64 {
		if n == never {
			return 0
		}
		return n
	}
	return handles.CacheSummary{
		KeyType: key.String(), ValueType: value.String(),
		Entries: s.Entries, MaxEntries: limit(maxEntries), Weight: s.Weight, MaxWeight: limit(maxWeight),
		Hits: s.Hits, Misses: s.Misses, Loads: s.Loads, LoadErrors: s.LoadErrors, LoadTime: s.LoadTime,
		Evictions: s.Evictions, Expirations: s.Expirations,
	}
}
