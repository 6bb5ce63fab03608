package disk

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

func TestPurgeMovesEntriesWithoutSnapshot(t *testing.T) {
	const secret = "4f1c9a-Zq7/secret"
	mem := vfstest.NewMem()
	faults := vfstest.NewFaults(mem)
	d := create(t, faults)
	obsolete := entry(1, 0)
	obsolete[0].Data = []byte(secret)
	write(t, d, Update{Entries: obsolete}, Update{Shard: 1, Reset: true, Member: 8, Entries: entry(1, 10)})

	require.NoError(t, d.Seal())
	write(t, d, Update{Snapshot: mustSave(t, d, 1)})
	faults.Inject(vfstest.Fail(syscall.EIO, vfstest.OpRemove))
	require.ErrorContains(t, d.Purge(), "cannot remove")
	faults.Inject(nil)
	require.NoError(t, d.Purge())

	for name, content := range readFiles(t, mem) {
		require.NotContains(t, content, secret, name)
	}
	_, contents := open(t, mem.Kill())
	require.Len(t, contents.Shards[1].Entries, 1)
}
