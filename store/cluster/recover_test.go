package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
)

func TestBackUpAndDiscardQuarantinedCopy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := testcluster.Start(t, 3, func(o *cluster.Options) { o.Dir = t.TempDir() })
	i := c.Leader(0)
	writeKeys(t, c.Nodes[i].Store(), 10)
	self := c.Nodes[i].Status().Self
	require.NoError(t, c.Nodes[i].Close())
	others := slices.Delete([]int{0, 1, 2}, i, i+1)
	for _, other := range others {
		c.Kill(other)
	}

	// The simulation covers the detection. This is the file that it leaves for the node's first member.
	name := fmt.Sprintf("raft-quarantine-0-%s00001-%s", strings.TrimLeft(self, "0"), disk.Diverged)
	require.NoError(t, os.WriteFile(filepath.Join(c.Options[i].Dir, name), nil, 0o600))
	c.Open(i)
	requireBackupStale(t, c.Nodes[i], 10, 0)

	c.Open(others...)
	c.Await(func(s cluster.Status) bool {
		return s.Shards[0].Leader != "" && strings.Contains(fmt.Sprint(s.Problems), "quarantined copy")
	})
	shards, err := c.Nodes[others[0]].Recover(t.Context())
	require.NoError(t, err)
	require.Len(t, shards, 1)
	require.Equal(t, 1, shards[0].Discarded)
	require.NotContains(t, []string{"", self}, shards[0].From)
	c.AwaitHealthy()
	requireKeys(t, c.Nodes[i].Store(), 10)
}
