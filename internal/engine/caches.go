package engine

import (
	"cmp"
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
}

// caches is the set of an engine's open caches.
type caches struct {
	mu    sync.Mutex
	added int64
	order map[Cache]int64
}

// AddCache registers c, which must be comparable.
func (e *Engine) AddCache(c Cache) {
	e.caches.mu.Lock()
	defer e.caches.mu.Unlock()
	if e.caches.order == nil {
		e.caches.order = map[Cache]int64{}
	}
	e.caches.added++
	e.caches.order[c] = e.caches.added
}

// RemoveCache unregisters c, if it is registered.
func (e *Engine) RemoveCache(c Cache) {
	e.caches.mu.Lock()
	defer e.caches.mu.Unlock()
	delete(e.caches.order, c)
}

// Caches returns the registered caches, oldest first.
func (e *Engine) Caches() []Cache {
	e.caches.mu.Lock()
	defer e.caches.mu.Unlock()
	order := e.caches.order
	return slices.SortedFunc(maps.Keys(order), func(a, b Cache) int { return cmp.Compare(order[a], order[b]) })
}
