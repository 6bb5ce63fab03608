package server

import (
	"slices"

	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/sharding"
)

// This file reports on a sharded server. Nothing in it waits for a commit.

// view presents each leader as a primary that owns the slots of its shards, and the other nodes as replicas.
//
// Some clients fail calls for a slot without an owner. The node therefore assigns the shards that expect a leader to its
// primary, or to itself if there is no leader at all. Any node holds their commands until it can run or redirect them.
func (s *shards) view(*conn) view {
	v := s.node.View()
	nodes := slices.Clone(v.Nodes)
	for i, primary := range v.Primaries() {
		if primary == hashslot.None {
			primary = v.Self
		}
		nodes[i].Primary = orElse(primary == i, hashslot.None, primary)
	}
	m := hashslot.NewMap(nodes)
	owned := map[int][]hashslot.Range{}
	down := false
	for shard, route := range v.Shards {
		owner := route.Leader
		if owner == hashslot.None {
			owner = orElse(route.Down == "", m.PrimaryOf(v.Self), hashslot.None)
			down = true
		}
		owned[owner] = append(owned[owner], sharding.Slots(shard, len(v.Shards)))
	}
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

func (s *shards) catalog() *scripting.Catalog { return unionCatalog(s.routes().covered) }

func unionCatalog(forks []*fork) *scripting.Catalog {
	var all []*scripting.Catalog
	for _, f := range forks {
		all = append(all, f.registry.Catalog(nil))
	}
	return scripting.Union(all)
}

func (s *shards) state() nodeState {
	return nodeState{clustered: true, partialCoverage: true, quorumCommit: true}
}

func (s *shards) isReplica() bool { return len(s.routes().led) == 0 }

// addLinks adds the link to the node's primary, which is down if there is no leader, or the links to its replicas.
func (s *shards) addLinks(st *repl.Status) {
	v := s.node.View()
	primaries := v.Primaries()
	switch primary := primaries[v.Self]; primary {
	case hashslot.None:
		st.Link = new(repl.LinkState)
	case v.Self:
		for i, n := range v.Nodes {
			if i != primary && primaries[i] == primary {
				addReplicaLink(st, n)
			}
		}
	default:
		setPrimaryLink(st, v.Nodes[primary])
	}
}
