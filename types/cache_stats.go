package types

import (
	"encoding/json"
	"time"
)

// CacheStats holds the counters of a [Cache] since it was created, and its current size.
type CacheStats struct {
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
func (c *Cache[K, V]) Stats() CacheStats { return CacheStats(c.cache.Stats()) }

// String returns Stats as JSON, without any key or value. A Cache therefore implements expvar.Var:
//
//	expvar.Publish("users", users)
func (c *Cache[K, V]) String() string {
	text, _ := json.Marshal(c.Stats())
	return string(text)
}
