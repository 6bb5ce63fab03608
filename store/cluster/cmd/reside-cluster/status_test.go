package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/cluster"
)

func TestStatusShowsLevelsAndVersions(t *testing.T) {
	s := status{
		Nodes:  []cluster.NodeStatus{{ID: "new", Addr: "a:1", Version: "v1.2.3", MaxFeatureLevel: 3}, {ID: "old", Addr: "b:1"}},
		Shards: []cluster.ShardStatus{{Keys: 77, FeatureLevel: 2}, {Keys: 88}},
	}
	text := strings.Join(strings.Fields(s.String()), " ")
	for _, want := range []string{"MiB 3 v1.2.3 old", "MiB - - SHARD", "77 2", "88 -"} {
		require.Contains(t, text, want)
	}
}
