package sharding

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/hashslot"
)

// Stored data depends on the mapping, so it must never change.
func TestSlotsOfShards(t *testing.T) {
	require.Equal(t, hashslot.Range{First: 5462, Last: 10922}, Slots(1, 3))
	require.Equal(t, 2, OfKey([]byte("foo"), 3))
	for _, shards := range []int{1, 3, 7, 256} {
		next := 0
		for shard := range shards {
			r := Slots(shard, shards)
			require.Equal(t, []int{next, shard, shard}, []int{r.First, OfSlot(r.First, shards), OfSlot(r.Last, shards)})
			next = r.Last + 1
		}
		require.Equal(t, hashslot.Count, next)
	}
}

func TestPrimaries(t *testing.T) {
	const none = hashslot.None
	for name, tc := range map[string]struct {
		leaders, want []int
		stored        [][]int
	}{
		"no leader":     {leaders: []int{none}, want: []int{none, none}},
		"one shard":     {leaders: []int{1}, want: []int{1, 1, 1}},
		"balanced":      {leaders: []int{3, none, 1}, want: []int{3, 1, 1, 3}},
		"stored shards": {leaders: []int{0, 0, 1}, stored: [][]int{2: {0, 2}, 3: {2}, 4: {0, 1}}, want: []int{0, 1, 1, 1, 0}},
	} {
		v := View{Nodes: make([]hashslot.Node, len(tc.want)), Stored: tc.stored}
		for _, leader := range tc.leaders {
			v.Shards = append(v.Shards, Route{Leader: leader})
		}
		for v.Self = range v.Nodes {
			require.Equal(t, tc.want, v.Primaries(), name)
		}
	}
}
