package disk

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/store/cluster/internal/protocol"
)

// TestReleasedSums reads the checksums that released versions have stored. A node ignores unreadable checksums, so
// starting one does not prove this.
func TestReleasedSums(t *testing.T) {
	files, err := filepath.Glob("../../testdata/*/node1/*.sums")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Dir(file))))
		fs, err := vfs.OS(dir)
		require.NoError(t, err)
		d, contents, err := Open(t.Context(), fs, Options{})
		require.NoError(t, err)
		require.NotEmpty(t, contents.Shards)
		for _, shard := range contents.Shards {
			history := protocol.DecodeHistory(d.Sums(shard.Snapshot.File))
			require.Equal(t, shard.Snapshot.Meta.GetIndex(), history.Last().Index, file)
			require.NotZero(t, history.Last().Sum, file)
		}
		require.NoError(t, d.Close())
	}
}
