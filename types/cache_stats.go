package types

import (
	"encoding/json"
	"time"
)

// CacheStats is what a [Cache] has counted since it was made, and what it has now.
type CacheStats struct {
	Hits        int64         // calls of Get and Lookup that the cache knew the answer to, also that there is no such key
	StaleHits   int64         // those of them whose value was stale
	Misses      int64         // the other calls
	Loads       int64         // loads that have ended
	LoadErrors  int64         // those of them that failed
	LoadTime    time.Duration // of all loads together
	Evictions   int64         // entries that went for a limit
	Expirations int64         // entries that went as their time had come
	Entries     int64         // now, with negative results and what has expired in the last second
	Weight      int64         // of those
}

// Stats returns the counters, each of another moment while the cache is in use. O(1).
func (c *Cache[K, V]) Stats() CacheStats { return CacheStats(c.c.Stats()) }

// String is Stats in JSON, and shows no key or value. So a cache is an expvar.Var:
//
//	expvar.Publish("users", users)
func (c *Cache[K, V]) String() string {
	text, _ := json.Marshal(c.Stats())
	return string(text)
}
