package cluster_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
)

// Each directory in testdata is named after the released commit whose code wrote it. .ci/keep adds one:
//
//	node1, node2, node3  the directories of killed nodes, with a snapshot of both shards and the log after it
//	content.backup       their content

func TestReleasedDirectories(t *testing.T) {
	t.Parallel()
	releases, err := filepath.Glob("testdata/*")
	require.NoError(t, err)
	require.NotEmpty(t, releases)
	for _, release := range releases {
		want, err := os.ReadFile(filepath.Join(release, "content.backup"))
		require.NoError(t, err)
		nodes := 0
		c := testcluster.Start(t, 3, func(o *cluster.Options) {
			nodes++
			o.Shards, o.Dir = 2, t.TempDir()
			require.NoError(t, os.CopyFS(o.Dir, os.DirFS(filepath.Join(release, fmt.Sprint("node", nodes)))))
			snapshots, _ := filepath.Glob(filepath.Join(o.Dir, "*.rsnap"))
			require.Len(t, snapshots, o.Shards)
		})
		var got bytes.Buffer
		require.NoError(t, c.Nodes[0].Backup(t.Context(), &got))
		require.Equal(t, digestOf(t, want), digestOf(t, got.Bytes()), release)

		writeKeys(t, c.Nodes[0].Store(), 10)
		c.Close()
		c.Open(0, 1, 2) // reads the files of both versions
		requireKeys(t, c.Nodes[1].Store(), 10)
		c.Close()
	}
}

func digestOf(t *testing.T, backup []byte) string {
	s := store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	require.NoError(t, s.Restore(t.Context(), bytes.NewReader(backup)))
	digest, err := s.Digest(t.Context())
	require.NoError(t, err)
	return digest
}
