package store

import (
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// Stats holds the counters and current gauges of a store.
type Stats struct {
	Hits    int64 // lookups by reads that found the key
	Misses  int64 // lookups by reads that did not find the key
	Expired int64 // keys and hash fields deleted because they expired
	Evicted int64 // keys evicted to stay within MaxMemory
	Waiting int64 // blocking calls, such as WaitPopFront, that wait for data
	Memory  int64 // accounted size of all keys and values, in bytes
	Panics  int64 // panics that were contained; see Options.Logger

	Remote RemoteStats // zero unless the store was opened by package remote

	TableHistory int64 // bytes of the changes that are retained for readers of tables; see Options.MaxTableHistory
}

// RemoteStats counts the calls and connections of a store opened by package remote.
type RemoteStats struct {
	Calls        int64 // calls sent to the servers, not counting retries and near cache hits
	Errors       int64 // calls that returned an error
	Unknown      int64 // the subset of Errors that are writes with an unknown outcome (remote.ErrUnknown)
	Retries      int64 // attempts that were repeated after a failure or a conflict
	Redirects    int64 // MOVED and ASK replies
	Connections  int64 // connections that are open now
	Dials        int64 // connections that were established
	DialFailures int64 // connections that could not be established, including failed TLS handshakes and logins
}

// Stats returns the store's statistics since it was created. It does not wait for running scripts or transactions.
// For a store opened by package remote, the fields other than Remote describe the near cache: a hit is a read that
// was served without contacting a server.
//
// Redis: INFO stats, INFO memory
func (s *Store) Stats() Stats {
	t := s.target().Engine.Stats()
	stats := Stats{
		Hits:    t.Hits,
		Misses:  t.Misses,
		Expired: t.Expired + t.ExpiredFields,
		Evicted: t.Evicted,
		Waiting: t.Waiting,
		Memory:  s.target().Engine.Memory(),
		Panics:  s.eng.Panics().Count,
	}
	stats.TableHistory = s.target().Engine.HistoryMemory()
	if copies, ok := s.target().Remote.(*command.Copies); ok {
		for _, e := range copies.Engines() {
			stats.TableHistory += e.HistoryMemory()
		}
	}
	if s.target().Remote != nil {
		stats.Remote = RemoteStats(s.target().Remote.Stats())
		hits, misses := s.target().Remote.NearStats()
		stats.Hits = t.Hits + t.Misses + hits // a key that is known to be missing is a hit
		stats.Misses = misses
		stats.Panics += s.target().Engine.Panics().Count
	}
	return stats
}

// SetMaxMemory changes Options.MaxMemory and Options.Eviction. If the store exceeds the new limit, keys are evicted
// at the next write.
//
// Redis: CONFIG SET maxmemory, maxmemory-policy
func (s *Store) SetMaxMemory(bytes int64, eviction Policy) {
	s.eng.Configure(func(c *engine.Config) {
		c.MaxMemory = bytes
		c.Policy = engine.Policy(eviction)
	})
}
