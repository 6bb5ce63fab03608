package main

import (
	"flag"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/types"
)

var released = flag.String("released", "", "the `program` reside-cluster of a released version")

// TestMixedVersions moves the only copy of a shard to a node of a released version and back, and uses each version's
// program on the other's node.
func TestMixedVersions(t *testing.T) {
	if *released == "" {
		t.Skip("needs the flag -released, which .ci/promises sets")
	}
	t.Setenv(secretEnv, testcluster.Secret)
	c := testcluster.Start(t, 1, func(o *cluster.Options) { o.Copies = 1 })
	increment := func(want int64) {
		got, err := types.NewCounter(c.Nodes[0].Store(), "count").Incr(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	runReleased := func(args ...string) {
		out, err := exec.CommandContext(t.Context(), *released, append(args, "--addr", c.Nodes[0].Addr())...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	increment(1)
	runReleased("status", "--ready")

	server := exec.CommandContext(t.Context(), *released,
		"serve", "--json", "--addr", ":0", "--copies", "1", "--peers", c.Nodes[0].Addr())
	log, err := server.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	old := awaitServing(t, log).Address
	runReleased("leave")
	increment(2)
	runReleased("backup", filepath.Join(t.TempDir(), "old.backup"))

	c.Add()
	expect(t, 0, "no copies left", "leave", "--addr", old)
	increment(3)
	expect(t, 0, "1 keys", "backup", filepath.Join(t.TempDir(), "new.backup"), "--addr", old)
}
