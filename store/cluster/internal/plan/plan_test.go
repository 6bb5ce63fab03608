package plan

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

type ids = []protocol.NodeID

func TestInitialIsStable(t *testing.T) {
	require.Equal(t, []Shard{{Voters: ids{1, 2, 3}, Leader: 1}, {Voters: ids{1, 2, 4}, Leader: 2}, {Voters: ids{1, 3, 4}, Leader: 3}},
		Initial(protocol.Cluster{Shards: 3, Copies: 3, Founders: ids{1, 2, 3, 4}}))
}

func TestRepairsAreSpread(t *testing.T) {
	p := Placement{Nodes: ids{1, 2, 3, 4}, Copies: 3, Shards: []Shard{{Voters: ids{1, 2}}, {Voters: ids{1, 2}}}}
	require.Equal(t, ids{3, 4}, ids{p.Repair(0), p.Repair(1)})
	p.Shards[0].Learners = ids{4}
	require.Equal(t, ids{4, 3}, ids{p.Repair(0), p.Repair(1)})
}

func TestTransferFollowsChain(t *testing.T) {
	p := Placement{Nodes: ids{1, 2, 3}, Shards: []Shard{
		{Voters: ids{1, 2}, Leader: 1}, {Voters: ids{1, 2}, Leader: 1}, {Voters: ids{2, 3}, Leader: 2},
	}}
	require.Equal(t, Step{2, 3}, p.NextTransfer())
}

func TestBalancingConverges(t *testing.T) {
	rng := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for range 300 {
		p := Placement{Copies: 1 + rng.IntN(3)}
		for id := range protocol.NodeID(3 + rng.IntN(8)) {
			p.Nodes = append(p.Nodes, id+1)
		}
		p.Shards = Initial(protocol.Cluster{Shards: 1 + rng.IntN(20), Copies: p.Copies, Founders: p.Nodes[:3]})
		for steps := 0; takeStep(&p); steps++ {
			require.Less(t, steps, 2*len(p.Shards)*p.Copies)
		}
		for _, l := range []load{p.copies(), p.leads()} {
			require.LessOrEqual(t, l[slices.MaxFunc(p.Nodes, l.compare)]-l[slices.MinFunc(p.Nodes, l.compare)], 1, "%+v", p)
		}
	}
}

func takeStep(p *Placement) bool {
	step := p.NextMove()
	if s := &p.Shards[step.Shard]; step.To != 0 {
		s.Voters[slices.Index(s.Voters, p.Surplus(step.Shard))] = step.To
		if !slices.Contains(s.Voters, s.Leader) {
			s.Leader = p.Successor(step.Shard, s.Voters)
		}
	} else if step = p.NextTransfer(); step.To != 0 {
		p.Shards[step.Shard].Leader = step.To
	}
	return step.To != 0
}
