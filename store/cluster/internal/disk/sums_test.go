package disk

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

func TestSumsLiveAsLongAsTheirSnapshot(t *testing.T) {
	mem := vfstest.NewMem()
	d := create(t, mem)
	var snapshots []*Snapshot
	for index := range uint64(4) {
		s := mustSave(t, d, index+1)
		require.NoError(t, d.SaveSums(s.File, []byte("sums")))
		snapshots = append(snapshots, s)
	}
	write(t, d, Update{Snapshot: snapshots[0]}, Update{Snapshot: snapshots[1]})
	d.Discard(snapshots[2].File)
	require.Nil(t, d.Sums(snapshots[0].File))
	require.Nil(t, d.Sums(snapshots[2].File))
	require.NoError(t, d.Close())

	d, _ = open(t, mem)
	current := snapshots[1].File
	require.Equal(t, "sums", string(d.Sums(current)))
	require.Nil(t, d.Sums(snapshots[3].File))
	for _, corrupt := range []string{"", "abc", "sums1234"} {
		require.NoError(t, d.fs.writeFile(current+sumsSuffix, func(w io.Writer) error {
			_, err := io.WriteString(w, corrupt)
			return err
		}))
		require.Nil(t, d.Sums(current))
	}
	require.NoError(t, d.Close())
}

func TestQuarantineLivesAsLongAsItsMember(t *testing.T) {
	mem := vfstest.NewMem()
	d := create(t, mem)
	reopen := func() Quarantine {
		require.NoError(t, d.Close())
		var c Contents
		d, c = open(t, mem)
		return c.Shards[0].Quarantine
	}
	require.NoError(t, d.AddQuarantine(0, 6, Diverged))
	require.Empty(t, reopen())
	for _, q := range []Quarantine{RolledBack, Diverged} {
		require.NoError(t, d.AddQuarantine(0, 7, q))
		write(t, d, Update{Reset: true, Member: 7})
		require.Equal(t, q, reopen())
		require.Equal(t, q, reopen())
	}

	write(t, d, Update{Reset: true, Member: 8})
	files, err := mem.List()
	require.NoError(t, err)
	for _, file := range files {
		require.False(t, isQuarantine(file), file)
	}
	require.NoError(t, d.Close())
}
