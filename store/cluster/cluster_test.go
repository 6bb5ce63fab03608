package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/types"
)

func TestFailover(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, nil)
	for i, node := range c.Nodes {
		n, err := types.NewCounter(node.Store(), "n").Incr(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, i+1, n)
	}
	c.Kill(c.Leader(0))
	for _, node := range c.Running() {
		v, _, err := types.NewString[string](node.Store(), "n").Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, "3", v)
	}
}
