package debug

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

type fixedNode struct {
	sharding.Node
	status sharding.Status
}

func (n fixedNode) Status() sharding.Status { return n.status }

type nodeClient struct {
	idleRemote
	sharding.Client
	node fixedNode
}

func (c nodeClient) Node() sharding.Node { return c.node }

func clusterHandler(t *testing.T, status sharding.Status) *Handler {
	s := store.New(bridge.WithRemote(store.Options{}, command.Target{Engine: engine.New(engine.Options{}), Remote: nodeClient{node: fixedNode{status: status}}}))
	return newHandler(t, s, Options{})
}

func clusterPage(t *testing.T, status sharding.Status) string {
	return get(t, clusterHandler(t, status), "")
}

// statusWith returns a status that has text in every field that comes from a peer.
func statusWith(text string) sharding.Status {
	return sharding.Status{
		Cluster: text, Problems: []string{text},
		Nodes:  []sharding.NodeStatus{{ID: text, Addr: text, State: text, Version: text}},
		Shards: []sharding.ShardStatus{{Leader: text, MovingTo: text + "2", Members: []sharding.MemberStatus{{Node: text}}}},
	}
}

func TestClusterPage(t *testing.T) {
	page := plain(clusterPage(t, sharding.Status{
		Self: "a", Problems: []string{"the disk is full"},
		Nodes: []sharding.NodeStatus{
			{ID: "a", Addr: "one:1", State: "up", Version: "v1.2.3", MaxFeatureLevel: 3}, {ID: "b", State: "unreachable"},
		},
		Shards: []sharding.ShardStatus{{LastSlot: 8191}, {
			FirstSlot: 8192, LastSlot: 16383, Leader: "a", MovingTo: "b", Term: 4, Keys: 1000, FeatureLevel: 2,
			Members: []sharding.MemberStatus{{Node: "a", Voter: true, CaughtUp: true}, {Node: "b", Lag: 9}},
		}},
	}))
	for _, want := range []string{
		"Error: A shard has no leader", "the disk is full", "Nodes up 1 of 2", "one:1 this node a up", "0 0–8191 none",
		"1 8192–16383 one:1 one:1 b non-voting not caught up lag 9 b 4 1,000 2", "3 v1.2.3", "Calls 1,234",
	} {
		require.Contains(t, page, want)
	}
	require.Contains(t, clusterPage(t, sharding.Status{}), "not joined yet")
}

func TestClusterPageEscapesTextOfPeers(t *testing.T) {
	page := clusterPage(t, statusWith("<u>\u202e"))
	require.Contains(t, page, "&lt;u&gt;")
	require.NotContains(t, page, "<u>")
	require.NotContains(t, page, "\u202e")
}
