package cluster_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/cluster"
)

// TestStatusFields uses the members of aliased internal types. Their JSON form, which an API comparison does not see, is
// part of the protocol and of the output of reside-cluster. This file is never changed to fit a later version.
func TestStatusFields(t *testing.T) {
	var got cluster.Status
	require.NoError(t, json.Unmarshal([]byte(`{
		"Cluster": "c", "Self": "a", "Ready": true, "Problems": ["p"],
		"LeaderChanges": 1, "SnapshotsSent": 2, "SnapshotsReceived": 3,
		"Nodes": [{"ID": "a", "Addr": "a:1", "State": "up", "Durable": true, "Copies": 4, "Leads": 5, "Keys": 6, "Memory": 7}],
		"Shards": [{"FirstSlot": 8, "LastSlot": 9, "Leader": "a", "Term": 10, "Keys": 11, "MovingTo": "b",
			"Members": [{"Node": "a", "Voter": true, "CaughtUp": true, "Lag": 12}]}]
	}`), &got))
	require.Equal(t, cluster.Status{
		Cluster: "c", Self: "a", Ready: true, Problems: []string{"p"},
		LeaderChanges: int64(1), SnapshotsSent: int64(2), SnapshotsReceived: int64(3),
		Nodes: []cluster.NodeStatus{{
			ID: "a", Addr: "a:1", State: "up", Durable: true, Copies: int(4), Leads: int(5), Keys: int64(6), Memory: int64(7),
		}},
		Shards: []cluster.ShardStatus{{
			FirstSlot: int(8), LastSlot: int(9), Leader: "a", Term: uint64(10), Keys: int64(11), MovingTo: "b",
			Members: []cluster.MemberStatus{{Node: "a", Voter: true, CaughtUp: true, Lag: uint64(12)}},
		}},
	}, got)
}
