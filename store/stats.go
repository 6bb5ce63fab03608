package store

import "github.com/residedb/reside/internal/engine"

// Stats are what a store counts, and what it holds now.
type Stats struct {
	Hits    int64 // keys that reading calls found
	Misses  int64 // keys that they did not find
	Expired int64 // keys and hash fields deleted because their time had come
	Evicted int64 // keys deleted to keep MaxMemory
	Waiting int64 // calls that are blocked now
	Memory  int64 // bytes that all keys are accounted for
	Panics  int64 // panics that were contained; see Options.Logger

	Remote RemoteStats // zero unless the store is of package remote
}

// RemoteStats count the calls and connections of a store of package remote.
type RemoteStats struct {
	Calls        int64 // calls for the servers; a retry is not a new call, and a near cache hit is none
	Errors       int64 // calls that returned an error
	Unknown      int64 // of those, writes that failed with remote.ErrUnknown
	Retries      int64 // attempts that were repeated after a failure or a conflict
	Redirects    int64 // MOVED and ASK replies
	Connections  int64 // connections that are open now
	Dials        int64 // connections that were established
	DialFailures int64 // connections that could not be established, including failed TLS handshakes and logins
}

// Stats counts since the store was made. It waits for no script and no Update. For a store of
// package remote, the fields other than Remote describe the near cache: a hit is a read that it answered
// without asking a server.
//
// Redis: INFO stats, INFO memory
func (s *Store) Stats() Stats {
	t := s.tgt.Engine.Stats()
	stats := Stats{Hits: t.Hits, Misses: t.Misses, Expired: t.Expired, Evicted: t.Evicted, Waiting: t.Waiting, Memory: s.tgt.Engine.Memory(), Panics: s.eng.Panics()}
	if s.tgt.Far != nil {
		stats.Remote = RemoteStats(s.tgt.Far.Stats())
		hits, misses := s.tgt.Far.NearStats()
		stats.Hits, stats.Misses = t.Hits+t.Misses+hits, misses // a key that is known to be missing is a hit
		stats.Panics += s.tgt.Engine.Panics()
	}
	return stats
}

// SetMaxMemory changes Options.MaxMemory and Options.Eviction. Keys are evicted
// when the next call makes room.
//
// Redis: CONFIG SET maxmemory, maxmemory-policy
func (s *Store) SetMaxMemory(bytes int64, eviction Policy) {
	s.eng.Configure(func(c *engine.Config) { c.MaxMemory, c.Policy = bytes, eviction })
}
