package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/store/script"
)

func TestStatusHasLevelsAndVersions(t *testing.T) {
	c := testcluster.Start(t, 2, func(o *cluster.Options) { o.Shards = 2 })
	useJSON := script.New[int64](`redis.call('JSON.SET', KEYS[1], '$', 1) return 1`)
	_, err := useJSON.Run(t.Context(), c.Nodes[0].Store(), []string{"{a}"})
	require.NoError(t, err)
	c.Await(func(s cluster.Status) bool { return s.Shards[0].FeatureLevel == 1 && s.Shards[1].FeatureLevel == 3 })
	for _, n := range c.Nodes[0].Status().Nodes {
		require.NotEmpty(t, n.Version)
		require.Equal(t, effect.MaxLevel, n.MaxFeatureLevel)
	}
}
