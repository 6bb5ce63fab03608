package cluster_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/types"
)

// inMountNamespace runs the calling test again in a process with private mounts, which cannot outlive it. It reports
// true only in that process.
func inMountNamespace(t *testing.T) bool {
	const childEnv = "RESIDE_TEST_PRIVATE_MOUNTS"
	if os.Getenv(childEnv) != "" {
		return true
	}
	t.Parallel()
	var out bytes.Buffer
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), childEnv+"=1"), &out, &out
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if err := child.Start(); err != nil {
		t.Skip("a mount namespace cannot be created here: ", err)
	}
	require.NoError(t, child.Wait(), "%s", &out)
	if strings.Contains(out.String(), "--- SKIP") {
		t.Skip(&out)
	}
	return false
}

// startOnVolumes starts three nodes, each of which has a tmpfs of the given size as its directory.
func startOnVolumes(t *testing.T, size int) *testcluster.Cluster {
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	for _, dir := range dirs {
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", size)); err != nil {
			t.Skip("a tmpfs cannot be mounted here: ", err)
		}
		t.Cleanup(func() { require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	}
	return testcluster.Start(t, 3, func(o *cluster.Options) {
		steady(o)
		o.Shards, o.Dir, dirs = 2, dirs[0], dirs[1:]
	})
}

func TestRestartOnFullVolumes(t *testing.T) {
	if !inMountNamespace(t) {
		return
	}
	const size = 4 << 20
	c := startOnVolumes(t, size)
	writeKeys(t, c.Nodes[0].Store(), 100)
	for _, node := range c.Nodes { // each later entry stores the commit index of the keys
		require.Eventually(t, func() bool { return hasLaterWrites(t, node) }, 3*time.Minute, time.Millisecond)
	}
	c.Close()
	for _, o := range c.Options {
		require.ErrorIs(t, os.WriteFile(filepath.Join(o.Dir, "ballast"), make([]byte, size), 0o600), syscall.ENOSPC)
	}
	c.Options[0].RetryTimeout = -1
	c.Open(0, 1, 2)
	for _, node := range c.Nodes {
		requireKeys(t, node.Local(), 100)
	}
	c.Await(func(s cluster.Status) bool { // three nodes and two shards
		return strings.Count(strings.Join(s.Problems, ""), syscall.ENOSPC.Error()) >= 5
	})
	err := numberedKey(c.Nodes[0].Store(), 0).Set(t.Context(), 1)
	require.ErrorIs(t, err, cluster.ErrUnavailable)
	require.ErrorContains(t, err, syscall.ENOSPC.Error())

	for _, o := range c.Options {
		require.NoError(t, os.Remove(filepath.Join(o.Dir, "ballast")))
	}
	c.Await(func(s cluster.Status) bool { return s.Ready && len(s.Problems) == 0 })
	requireKeys(t, c.Nodes[1].Store(), 100)
	writeKeys(t, c.Nodes[1].Store(), 200)
}

// hasLaterWrites writes a key of each shard, and reports whether the node's copies have both.
func hasLaterWrites(t *testing.T, node *cluster.Node) bool {
	for _, key := range []string{"a", "b"} {
		k := types.NewString[int](node.Local(), key)
		if _, ok, _ := k.Get(t.Context()); !ok {
			_ = k.Set(t.Context(), 1)
			return false
		}
	}
	return true
}

func TestOverwritesFitSmallVolumes(t *testing.T) {
	testenv.SkipShort(t, "writes 200 MB")
	if !inMountNamespace(t) {
		return
	}
	value, keys := make([]byte, 50_000), testenv.Long(1000, 2)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	size := 3*keys*len(value) + 32<<20
	c := startOnVolumes(t, size)
	forEachKey(t, 2*size/len(value), func(i int) error {
		return types.NewString[[]byte](c.Nodes[i%3].Store(), fmt.Sprint(1+i%keys)).Set(t.Context(), value)
	})
	c.Await(func(s cluster.Status) bool { return len(s.Problems) == 0 })
}
