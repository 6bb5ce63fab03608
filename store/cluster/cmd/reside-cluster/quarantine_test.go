package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/disk"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/types"
)

func TestBackUpBothSidesOfDivergence(t *testing.T) {
	testenv.Slow(t)
	t.Setenv(secretEnv, testcluster.Secret)
	c := testcluster.Start(t, 3, func(o *cluster.Options) {
		o.Dir = t.TempDir()
		o.Shards = 2
	})
	i := c.Leader(0)
	other := c.Nodes[(i+1)%3]
	set := func(key string) {
		require.NoError(t, types.NewString[string](other.Store(), key).Set(t.Context(), "v"))
	}

	set("{b}:before") // the tag b is in shard 0, and a in shard 1
	self := c.Nodes[i].Status().Self
	require.NoError(t, c.Nodes[i].Close())
	set("{b}:after")
	set("{a}:after")
	name := fmt.Sprintf("raft-quarantine-0-%s00001-%s", strings.TrimLeft(self, "0"), disk.Diverged)
	require.NoError(t, os.WriteFile(filepath.Join(c.Options[i].Dir, name), nil, 0o600))
	c.Open(i)

	file := filepath.Join(t.TempDir(), "side.backup")
	expect(t, 0, "3 keys", "backup", "--addr", c.Nodes[i].Addr(), file)
	expect(t, 0, "2 keys", "backup", "--quarantined", "--addr", c.Nodes[i].Addr(), file)
	expect(t, exitFailure, "no diverged copy", "backup", "--quarantined", "--addr", other.Addr(), file)
}
