package simulation

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/store"
)

func TestPurgeSparesLogThatBucketLacks(t *testing.T) {
	const secret = "4f1c9a-Zq7/secret"
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		disk := vfstest.NewMem()
		isOnDisk := func() bool {
			names, err := disk.List()
			require.NoError(t, err)
			return slices.ContainsFunc(names, func(name string) bool {
				f, err := disk.Open(name)
				require.NoError(t, err)
				content, err := io.ReadAll(f)
				require.NoError(t, err)
				require.NoError(t, f.Close())
				return strings.Contains(string(content), secret)
			})
		}

		s := open(t, disk, options(conn))
		upload(t, s, "key", "first")
		conn.always(refused)
		set(t, s, "key", secret)
		moment := store.Point{Position: s.Position()}
		set(t, s, "key", "public")
		sleep(day + time.Hour)
		require.Positive(t, s.PersistenceStatus().Rewrite.Count)
		require.True(t, isOnDisk())

		conn.always(served)
		require.NoError(t, s.SyncBackup(t.Context()))
		sleep(time.Minute)
		require.False(t, isOnDisk(), "the log must be deleted once it has been uploaded")
		got, err := contentsAt(t, conn.cloud, moment)
		require.NoError(t, err)
		require.Equal(t, secret, got["key"])
	})
}
