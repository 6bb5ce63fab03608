package server

import (
	"slices"

	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/sharding"
)

// This file reports on a sharded server. Nothing in it waits for a commit.

// shardedView presents each node as a primary that owns the slots of the shards that it leads.
//
// Some clients fail calls for a slot without an owner. The node therefore claims the shards that expect a leader. It
// holds their commands until it can run or redirect them.
func shardedView(v *sharding.View) view {
	nodes := slices.Clone(v.Nodes)
	for i := range nodes {
		nodes[i].Primary = cluster.None
	}
	owned, down := map[int][]cluster.Range{}, false
	for shard, route := range v.Shards {
		owner := route.Leader
		if owner == cluster.None {
			owner, down = orElse(route.Down == "", v.Self, cluster.None), true
		}
		owned[owner] = append(owned[owner], sharding.Slots(shard, len(v.Shards)))
	}
	m := cluster.New(nodes)
	for owner, ranges := range owned {
		m = m.Assign(owner, ranges...)
	}
	return newView(m, v.Self, down, 0)
}

// guaranteedReplicas returns the number of copies, apart from the leader's, that every acknowledged write has reached.
func (s *shards) guaranteedReplicas() (n int64) {
	for i, shard := range s.node.Status().Shards {
		var voters int64
		for _, m := range shard.Members {
			if m.Voter {
				voters++
			}
		}
		if i == 0 || voters/2 < n {
			n = voters / 2
		}
	}
	return n
}

// engines returns the engines that hold the server's data.
func (s *Server) engines() (all []*engine.Engine) {
	if s.shards == nil {
		return []*engine.Engine{s.eng}
	}
	for _, f := range s.shards.routes().led {
		all = append(all, f.eng)
	}
	return all
}

// catalog returns the function libraries of the server's engines, for statistics.
func (s *Server) catalog() *scripting.Catalog {
	if s.shards == nil {
		return s.scripts.Catalog()
	}
	var all []*scripting.Catalog
	for _, f := range s.shards.routes().led {
		all = append(all, f.registry.Catalog())
	}
	return scripting.Union(all)
}

// blockingKeys returns the sums of [engine.Engine.BlockingKeys].
func (s *Server) blockingKeys() (keys, onDelete int64) {
	for _, e := range s.engines() {
		k, d := e.BlockingKeys()
		keys, onDelete = keys+k, onDelete+d
	}
	return keys, onDelete
}

// resetStats resets the counters of the forks that are still open.
func (s *shards) resetStats() {
	for _, f := range s.routes().led {
		_, _ = runner.Run(s.srv.ctx, f.eng, runner.AllKeys, nil, func(tx *engine.Tx) error {
			tx.ResetStats()
			return nil
		})
	}
}

// shardStatistics adds the statistics of the forks to those of the front.
type shardStatistics struct {
	statistics
	forks []*engine.Engine
}

// withForks returns the statistics of the server, given those of the running command's engine. A transaction on a fork
// reports only that fork, because it must not lock others.
func (c *conn) withForks(own statistics) statistics {
	if c.shard == nil || c.shard.fork != nil {
		return own
	}
	return shardStatistics{own, c.srv.engines()}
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
