package sharding

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cluster"
)

// Stored data depends on the mapping, so it must never change.
func TestSlotsOfShards(t *testing.T) {
	require.Equal(t, cluster.Range{First: 5462, Last: 10922}, Slots(1, 3))
	require.Equal(t, 2, OfKey([]byte("foo"), 3))
	for _, shards := range []int{1, 3, 7, 256} {
		next := 0
		for shard := range shards {
			r := Slots(shard, shards)
			require.Equal(t, []int{next, shard, shard}, []int{r.First, OfSlot(r.First, shards), OfSlot(r.Last, shards)})
			next = r.Last + 1
		}
		require.Equal(t, cluster.Count, next)
	}
}
