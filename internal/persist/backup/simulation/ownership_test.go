package simulation

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/backup"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestCopyNeedsTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, disk := newCloud().connect(), vfstest.NewMem()
		original := open(t, disk, options(conn))
		upload(t, original, "a", "1")
		copied := copyFiles(t, disk)

		// Neither a refusal nor a run without the backup makes the copy pass for the original.
		for range 2 {
			_, err := openIn(t.Context(), copied, options(conn))
			require.ErrorIs(t, err, persist.ErrLocked)
			require.ErrorContains(t, err, "TakeOver")
			require.NoError(t, open(t, copied, options(nil)).Close())
		}

		conn.always(refused)
		_, err := openIn(t.Context(), copyFiles(t, disk), withTakeOver(options(conn)))
		require.ErrorContains(t, err, "the directory may be a copy")

		successor := open(t, copied, withTakeOver(options(conn.cloud)))
		upload(t, successor, "a", "2")
		requireBackup(t, conn.cloud, successor)
	})
}

func TestCrashedDirectoryNeedsNoTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCloud(), vfstest.NewMem()
		restart := func(after func() *vfstest.Mem) time.Duration {
			conn := c.connect()
			began := time.Now()
			s := open(t, disk, options(conn))
			took := time.Since(began)
			upload(t, s, "a", began.String())
			requireBackup(t, c, s)
			conn.always(refused)
			disk = after()
			return took
		}
		kill := func() *vfstest.Mem { return disk.Kill() }
		move := func() *vfstest.Mem { return disk.Kill().Clone() }
		restart(kill)
		require.Less(t, restart(move), time.Second, "on the same machine, the lock shows that the writer has ended")
		require.InDelta(t, 11, restart(kill).Seconds(), 1, "on another machine, the directory may be a clone")
	})
}

// withoutFingerprint returns a copy of disk whose marker has the format of release e8c63f24.
func withoutFingerprint(t *testing.T, disk *vfstest.Mem) *vfstest.Mem {
	copied := copyFiles(t, disk)
	f, err := copied.Open(backup.MarkerName)
	require.NoError(t, err)
	text, err := io.ReadAll(f)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(0))
	_, err = f.Write(regexp.MustCompile(`(?m)^file .*\n| 0$`).ReplaceAll(text, nil))
	require.NoError(t, err)
	require.NoError(t, f.Close())
	return copied
}

func TestMarkerWithoutFingerprintDoesNotDisplaceIdleStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCloud(), vfstest.NewMem()
		original := open(t, disk, options(c))
		upload(t, original, "a", "1")

		_, err := openIn(t.Context(), withoutFingerprint(t, disk), options(c))
		require.ErrorIs(t, err, persist.ErrLocked)
		require.ErrorContains(t, err, "TakeOver")

		upload(t, original, "a", "2")
		requireBackup(t, c, original)
	})
}

func TestMarkerWithoutFingerprintContinuesClosedBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCloud(), vfstest.NewMem()
		original := open(t, disk, options(c))
		upload(t, original, "a", "1")
		require.NoError(t, original.Close())

		s := open(t, withoutFingerprint(t, disk), options(c))
		upload(t, s, "a", "2")
		requireBackup(t, c, s)
	})
}

func TestMarkerWithoutFingerprintKeepsWritesInTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, disk := newCloud().connect(), vfstest.NewMem()
		original := open(t, disk, options(conn))
		upload(t, original, "a", "1")
		conn.always(refused)
		set(t, original, "not uploaded", "1")
		disk = withoutFingerprint(t, disk.Kill())

		// The operator learns from this failure that the option is needed.
		_, err := openIn(t.Context(), disk, options(conn.cloud))
		require.ErrorIs(t, err, persist.ErrLocked)

		s := open(t, disk, withTakeOver(options(conn.cloud)))
		found, err := s.Exists(t.Context(), "not uploaded")
		require.NoError(t, err)
		require.EqualValues(t, 1, found)
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, conn.cloud, s)
	})
}

func TestStoreThatIsSlowToUploadIsNotDisplaced(t *testing.T) {
	for name, stall := range map[string]func(*testing.T, *conn) *store.Store{
		"long interval": func(t *testing.T, conn *conn) *store.Store {
			o := options(conn)
			o.Backup.Interval = time.Hour
			s := open(t, vfstest.NewMem(), o)
			sleep(time.Second)
			set(t, s, "a", "1")
			return s
		},
		"first snapshot": func(t *testing.T, conn *conn) *store.Store {
			_, disk := closedBackup(t)
			conn.only("create", "snapshots/", ignored)
			return open(t, disk, options(conn))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := newCloud().connect()
				s := stall(t, conn)
				_, err := openIn(t.Context(), vfstest.NewMem(), withTakeOver(options(conn.cloud)))
				require.ErrorIs(t, err, persist.ErrLocked)
				conn.always(served)
				upload(t, s, "a", "2")
			})
		})
	}
}

func TestHeartbeatsLeaveNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		c.put("heartbeats/00000000000000000007-"+strings.Repeat("0", 32), nil)
		s := open(t, vfstest.NewMem(), withTakeOver(options(c)))
		sleep(time.Hour)
		require.Len(t, c.names("heartbeats/"), 1)
		require.Len(t, c.names("log/"), 1)
		require.NoError(t, s.Close())
		require.Empty(t, c.names("heartbeats/"))
	})
}

func TestOutageOfBothStoresIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		s := open(t, vfstest.NewMem(), withTakeOver(options(conn)))
		o := withTakeOver(options(conn))
		o.LockTimeout = 2 * time.Minute
		time.AfterFunc(2*time.Second, func() { conn.always(ignored) })
		time.AfterFunc(31*time.Second, func() { conn.always(served) })
		_, err := openIn(t.Context(), vfstest.NewMem(), o)
		require.ErrorIs(t, err, persist.ErrLocked)
		upload(t, s, "a", "1")
	})
}

func TestWriterThatReturnsDuringRestoreIsNotDisplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		s := open(t, vfstest.NewMem(), withTakeOver(options(conn)))
		upload(t, s, "a", "1")
		conn.always(refused)
		o := withTakeOver(options(conn.cloud))
		o.Progress = func(store.Progress) {
			conn.always(served)
			time.Sleep(time.Minute)
		}
		_, err := openIn(t.Context(), vfstest.NewMem(), o)
		require.ErrorIs(t, err, persist.ErrLocked)
		upload(t, s, "a", "2")
	})
}

func TestDisplacedStoreStaysDisplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, disk := newCloud().connect(), vfstest.NewMem()
		s := open(t, disk, withTakeOver(options(conn)))
		upload(t, s, "a", "1")
		conn.always(refused)
		upload(t, open(t, vfstest.NewMem(), withTakeOver(options(conn.cloud))), "a", "2")

		// Its heartbeats tell it before it has accepted a write.
		conn.always(served)
		sleep(10 * time.Second)
		require.ErrorIs(t, types.NewString[string](s, "a").Set(t.Context(), "lost"), store.ErrBackupConflict)
		require.ErrorIs(t, s.Close(), store.ErrBackupConflict)

		for _, f := range []fate{refused, served, ignored} {
			conn.always(f)
			_, err := openIn(t.Context(), disk, withTakeOver(options(conn)))
			require.ErrorIs(t, err, store.ErrBackupConflict)
		}

		// An empty prefix makes it a writer again, which opens during an outage.
		conn = newCloud().connect()
		require.NoError(t, open(t, disk, options(conn)).Close())
		conn.always(refused)
		set(t, open(t, disk, options(conn)), "a", "3")
	})
}

func TestMistypedPrefixIsForgiven(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, disk := newCloud().connect(), vfstest.NewMem()
		upload(t, open(t, disk, options(conn)), "a", "1")
		conn.always(refused)
		disk = disk.Kill()

		other, _ := closedBackup(t)
		_, err := openIn(t.Context(), disk, options(other))
		require.ErrorIs(t, err, store.ErrBackupConflict)
		upload(t, open(t, disk, options(conn.cloud)), "a", "2")
	})
}

func TestVisitorLocksNobodyOut(t *testing.T) {
	visit := func(t *testing.T, o store.Options) {
		s := open(t, vfstest.NewMem(), o)
		sleep(2 * time.Minute)
		require.NoError(t, s.SyncBackup(t.Context()))
		require.NoError(t, s.Close())
	}
	for name, run := range map[string]func(*testing.T, *cloud) *store.Store{
		"keys expire": func(t *testing.T, c *cloud) *store.Store {
			disk := vfstest.NewMem()
			s := open(t, disk, options(c))
			set(t, s, "session", "1")
			_, err := s.Expire(t.Context(), "session", time.Minute)
			require.NoError(t, err)
			require.NoError(t, s.Close())
			visit(t, options(c))
			return open(t, disk, options(c))
		},
		"owner is running": func(t *testing.T, c *cloud) *store.Store {
			s := open(t, vfstest.NewMem(), options(c))
			upload(t, s, "a", "1")
			visit(t, withTakeOver(options(c)))
			return s
		},
		"bucket is empty": func(t *testing.T, c *cloud) *store.Store {
			_, disk := closedBackup(t)
			visit(t, options(c))
			return open(t, disk, options(c))
		},
		"visitor is killed": func(t *testing.T, c *cloud) *store.Store {
			disk := vfstest.NewMem()
			s := open(t, disk, options(c))
			set(t, s, "a", "1")
			require.NoError(t, s.Close())
			open(t, vfstest.NewMem(), options(c))

			// It looks like an idle successor.
			_, err := openIn(t.Context(), disk, options(c))
			require.ErrorIs(t, err, persist.ErrLocked)
			return open(t, disk, withTakeOver(options(c)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCloud()
				owner := run(t, c)
				upload(t, owner, "b", "2")
				requireBackup(t, c, owner)
			})
		})
	}
}

func TestBucketFromManyRestartsAgoIsContinued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCloud(), vfstest.NewMem()
		s := open(t, disk, options(c))
		upload(t, s, "a", "first")
		earlier := c.clone()
		for i := range 30 {
			require.NoError(t, s.Close())
			s = open(t, disk, options(c))
			upload(t, s, "a", fmt.Sprint(i))
		}

		c.replaceWith(earlier)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		require.NoError(t, s.SyncBackup(ctx))
		requireBackup(t, c, s)
	})
}

func TestTakeOverEndsOnSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		upload(t, open(t, vfstest.NewMem(), options(conn.cloud)), "a", "1")
		conn.always(slow)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		s, err := openIn(ctx, vfstest.NewMem(), withTakeOver(options(conn)))
		require.NoError(t, err)
		conn.always(served)
		require.NoError(t, s.Close())
	})
}

func TestStoreThatHasSeenAnotherWriterDoesNotOpenDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := closedBackup(t)
		successor := open(t, vfstest.NewMem(), options(c))
		claim := c.newest("log/")
		upload(t, successor, "a", "2")

		conn := c.connect()
		conn.only("open", claim, refused)
		_, err := openIn(t.Context(), disk, options(conn))
		require.ErrorContains(t, err, "another store has opened its backup")
	})
}
