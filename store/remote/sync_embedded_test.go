package remote

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

// A fixedNode is a cluster node that only reports a status.
type fixedNode struct {
	sharding.Node
	status sharding.Status
}

func (n fixedNode) Status() sharding.Status { return n.status }

func TestSyncFailsIfOnlySomeVotersHaveDirectories(t *testing.T) {
	for onDisk, want := range map[[2]bool]error{{false, false}: nil, {true, true}: nil, {true, false}: store.ErrNoBackend} {
		members := []sharding.MemberStatus{{Node: "a", Voter: true}, {Node: "b", Voter: true}, {Node: "nonvoter"}}
		e := &embedded{node: fixedNode{status: sharding.Status{
			Nodes:  []sharding.NodeStatus{{ID: "a", Durable: onDisk[0]}, {ID: "b", Durable: onDisk[1]}, {ID: "nonvoter"}},
			Shards: []sharding.ShardStatus{{Members: members}},
		}}}
		require.ErrorIs(t, e.checkSync(0), want, "%v", onDisk)
	}
}
