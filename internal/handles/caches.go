package handles

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// A Cache is a cache of Go values that closes with its store.
type Cache interface {
	Summary() CacheSummary
}

// CacheSummary holds the limits and counters of a Cache. See cache.Options and cache.Stats.
type CacheSummary struct {
	Name                   string // may be empty
	KeyType, ValueType     string
	Entries, MaxEntries    int64 // a limit of 0 means none
	Weight, MaxWeight      int64
	Hits, Misses           int64
	Loads, LoadErrors      int64
	LoadTime               time.Duration
	Evictions, Expirations int64

	RecentLoadErrors int          // the failures among the last RecentLoads loads
	LastLoadFailure  *LoadFailure // or nil
}

// A LoadFailure is a load of a cache that has failed. It is immutable.
type LoadFailure struct {
	Err  error
	Time time.Time // by the system clock
}

// RecentLoads is the number of loads whose results a cache retains.
const RecentLoads = 20

// Caches lists the open caches of a store, for diagnostics.
type Caches struct {
	mu    sync.Mutex
	added int64
	refs  map[int64]func() Cache // by the value of added
}

// Add registers a cache until remove is called. The function ref returns the cache, or nil if it has been garbage
// collected. The list holds no other reference to the cache.
func (c *Caches) Add(ref func() Cache) (remove func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refs == nil {
		c.refs = map[int64]func() Cache{}
	}
	c.added++
	id := c.added
	c.refs[id] = ref
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.refs, id)
	}
}

// All returns the registered caches, oldest first.
func (c *Caches) All() []Cache {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []Cache
	for _, id := range slices.Sorted(maps.Keys(c.refs)) {
		if cache := c.refs[id](); cache != nil {
			all = append(all, cache)
		}
	}
	return all
}
