package cache

import (
	"fmt"
	"math/bits"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/handles"
)

// Stats holds the counters of a [Cache] since it was created, and its current size.
type Stats struct {
	Hits        int64         // keys that Lookup or a Get method found, including cached "not found" results
	StaleHits   int64         // the subset of Hits that returned a stale value
	Misses      int64         // all other keys that these methods were asked for
	Loads       int64         // completed calls of a loader
	LoadErrors  int64         // the subset of Loads that failed
	LoadTime    time.Duration // total duration of all loads
	Evictions   int64         // entries evicted to stay within a limit
	Expirations int64         // entries removed because they expired
	Entries     int64         // current entries, including "not found" results and entries that expired in the last second
	Weight      int64         // total weight of the current entries
}

// Stats returns the cache's statistics. While the cache is in use, the fields are not an atomic snapshot. O(1).
func (c *Cache[K, V]) Stats() Stats { return c.core.stats() }

// String returns Stats as JSON, without any key or value. A Cache therefore implements expvar.Var:
//
//	expvar.Publish("users", users)
func (c *Cache[K, V]) String() string { return c.core.stats().json() }

// json formats s without package encoding/json, which would be linked into every program that prints a cache.
func (s Stats) json() string {
	return fmt.Sprintf(`{"Hits":%d,"StaleHits":%d,"Misses":%d,"Loads":%d,"LoadErrors":%d,"LoadTime":%d,`+
		`"Evictions":%d,"Expirations":%d,"Entries":%d,"Weight":%d}`,
		s.Hits, s.StaleHits, s.Misses, s.Loads, s.LoadErrors, s.LoadTime, s.Evictions, s.Expirations, s.Entries, s.Weight)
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

// lookups holds the striped counters of the lookups.
type lookups struct {
	stripes []lookupStripe // the length is a power of two
	mask    uintptr        // the offset of the last stripe
}

// A lookupStripe has a counter for each outcome. It fills a cache line.
type lookupStripe [8]atomic.Int64

func newLookups() lookups {
	n := 1 << bits.Len(uint(16*runtime.GOMAXPROCS(0)-1))
	return lookups{make([]lookupStripe, n), uintptr(n-1) * unsafe.Sizeof(lookupStripe{})}
}

// countLookup counts a lookup. It picks the stripe by hashing a stack address, so that different goroutines mostly
// write to different cache lines. It avoids a bounds check, because every hit calls it.
func (c *core) countLookup(from outcome) {
	offset := uintptr(uint32(uintptr(unsafe.Pointer(&from))>>10)*0x9e3779b9>>12) & c.lookups.mask
	stripe := (*lookupStripe)(unsafe.Add(unsafe.Pointer(unsafe.SliceData(c.lookups.stripes)), offset))
	stripe[from&7].Add(1)
}

func (c *core) stats() Stats {
	t := &c.totals
	s := Stats{
		Loads: t.loads.Load(), LoadErrors: t.loadErrors.Load(), LoadTime: time.Duration(t.loadTime.Load()),
		Entries: max(t.entries.Load(), 0), // a removal may be counted before the insertion that it follows
	}
	for i := range c.shards {
		shard := &c.shards[i]
		shard.mu.Lock()
		s.Evictions += shard.evictions
		s.Expirations += shard.expirations
		shard.mu.Unlock()
	}
	for i := range c.lookups.stripes {
		stripe := &c.lookups.stripes[i]
		s.Hits += stripe[fresh].Load()
		s.StaleHits += stripe[stale].Load()
		s.Misses += stripe[miss].Load()
	}
	s.Hits += s.StaleHits
	s.Weight = max(s.Entries+t.extra.Load(), 0)
	return s
}

// Summary implements handles.Cache.
func (c *core) Summary() handles.CacheSummary {
	limit := func(n int64) int64 {
		if n == never {
			return 0
		}
		return n
	}
	s := c.stats()
	key, value := c.typed.types()
	return handles.CacheSummary{
		Name: c.opts.name, KeyType: key.String(), ValueType: value.String(),
		Entries: s.Entries, MaxEntries: limit(c.maxEntries.Load()), Weight: s.Weight, MaxWeight: limit(c.maxWeight.Load()),
		Hits: s.Hits, Misses: s.Misses, Loads: s.Loads, LoadErrors: s.LoadErrors, LoadTime: s.LoadTime,
		Evictions: s.Evictions, Expirations: s.Expirations,
		RecentLoadErrors: bits.OnesCount32(c.totals.recentErrors.Load()), LastLoadFailure: c.totals.lastFailure.Load(),
	}
}
