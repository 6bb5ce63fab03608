package server

import (
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// This file combines the statistics of the engines that hold a server's data.

// blockingKeys returns the sums of [engine.Engine.BlockingKeys].
func (s *Server) blockingKeys() (keys, onDelete int64) {
	for _, e := range s.cluster.engines() {
		k, d := e.BlockingKeys()
		keys += k
		onDelete += d
	}
	return keys, onDelete
}

// resetEngineStats resets the counters of the open engines other than the server's own.
func (s *Server) resetEngineStats() {
	for _, e := range s.cluster.engines() {
		if e != s.eng {
			_ = runner.Locked(s.ctx, e, (*engine.Tx).ResetStats)
		}
	}
}

// totalStatistics returns the statistics of the server, given those of e, the running command's engine. A transaction
// on a fork reports only that fork, because it must not lock others.
func (s *Server) totalStatistics(e *engine.Engine, own statistics) statistics {
	all := s.cluster.engines()
	if e != s.eng || slices.Contains(all, e) {
		return own
	}
	return shardStatistics{own, all}
}

// shardStatistics adds the statistics of the forks to those of the front.
type shardStatistics struct {
	statistics
	forks []*engine.Engine
}

func (s shardStatistics) Stats() (sum engine.Stats) {
	for _, e := range s.forks {
		st := e.Stats()
		sum.Hits += st.Hits
		sum.Misses += st.Misses
		sum.Expired += st.Expired
		sum.Evicted += st.Evicted
		sum.Waiting += st.Waiting
		sum.LazyFreed += st.LazyFreed
	}
	return sum
}

func (s shardStatistics) TrackStats() engine.TrackStats {
	sum := s.statistics.TrackStats() // the front knows all clients and prefixes
	for _, e := range s.forks {
		st := e.TrackStats()
		sum.Keys += st.Keys
		sum.Items += st.Items
	}
	return sum
}

func (s shardStatistics) Keyspace(db int) (sum engine.Keyspace) {
	var ttl float64
	for _, e := range s.forks {
		k := e.Keyspace(db)
		sum.Keys += k.Keys
		sum.Volatile += k.Volatile
		ttl += float64(float64(k.AvgTTL) * float64(k.Volatile))
	}
	sum.AvgTTL = int64(min(ttl/float64(max(sum.Volatile, 1)), 1<<63-1024))
	return sum
}
