package server

import (
	"slices"

	"github.com/residedb/reside/internal/cluster"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/sharding"
)

// This file reports on a sharded server. Nothing in it waits for a commit.

// view presents each node as a primary that owns the slots of the shards that it leads.
//
// Some clients fail calls for a slot without an owner. The node therefore claims the shards that expect a leader. It
// holds their commands until it can run or redirect them.
func (s *shards) view(*conn) view {
	v := s.node.View()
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

func (s *shards) engines() []*engine.Engine { return s.routes().engines }

func (s *shards) catalog() *scripting.Catalog { return unionCatalog(s.routes().led) }

func unionCatalog(forks []*fork) *scripting.Catalog {
	var all []*scripting.Catalog
	for _, f := range forks {
		all = append(all, f.registry.Catalog())
	}
	return scripting.Union(all)
}

func (s *shards) state() nodeState {
	return nodeState{clustered: true, partialCoverage: true, quorumCommit: true}
}

func (s *shards) addLinks(*repl.Status) {}
