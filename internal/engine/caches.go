package engine

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// A Cache is a cache of Go values that closes with the engine. The engine only lists its caches, for diagnostics.
type Cache interface {
	Summary() CacheSummary
}

// CacheSummary holds the limits and counters of a Cache. See types.CacheOptions and types.CacheStats.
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

// caches is the set of an engine's open caches.
type caches struct {
	mu    sync.Mutex
	added int64
	refs  map[int64]func() Cache // by the value of added
}

// AddCache registers a cache until remove is called. The function ref returns the cache, or nil if it has been garbage
// collected. The engine holds no other reference to the cache.
func (e *Engine) AddCache(ref func() Cache) (remove func()) {
	e.caches.mu.Lock()
	defer e.caches.mu.Unlock()
	if e.caches.refs == nil {
		e.caches.refs = map[int64]func() Cache{}
	}
	e.caches.added++
	id := e.caches.added
	e.caches.refs[id] = ref
	return func() {
		e.caches.mu.Lock()
		defer e.caches.mu.Unlock()
		delete(e.caches.refs, id)
	}
}

// Caches returns the registered caches, oldest first.
func (e *Engine) Caches() []Cache {
	e.caches.mu.Lock()
	defer e.caches.mu.Unlock()
	var all []Cache
	for _, id := range slices.Sorted(maps.Keys(e.caches.refs)) {
		if c := e.caches.refs[id](); c != nil {
			all = append(all, c)
		}
	}
	return all
}
