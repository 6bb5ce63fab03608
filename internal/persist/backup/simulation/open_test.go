package simulation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// closedBackup returns a backup with the key "a", and the disk of the store that has closed it.
func closedBackup(t *testing.T) (*cloud, *vfstest.Mem) {
	c := newCloud()
	disk := vfstest.NewMem()
	s := open(t, disk, options(c))
	set(t, s, "a", "1")
	require.NoError(t, s.Close())
	return c, disk
}

func TestEmptyDirectoryIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		s := open(t, vfstest.NewMem(), options(c))
		_, err := types.NewHash[string, int](s.Select(3), "hash").Set(t.Context(), "field", 7)
		require.NoError(t, err)
		require.NoError(t, types.NewString[string](s, "short").SetFor(t.Context(), "x", time.Minute))
		require.NoError(t, types.NewString[string](s, "long").SetFor(t.Context(), "x", day))
		set(t, s, "large", noise(1, 1<<20))
		history := s.PersistenceStatus().History
		require.NoError(t, s.Close())

		// The key expires while no store is running, so the new one must log that like any other change.
		sleep(time.Hour)
		restored := open(t, vfstest.NewMem(), options(c))
		require.Equal(t, map[string]string{"long": "x", "large": noise(1, 1<<20)}, contents(t, restored))
		value, _, err := types.NewHash[string, int](restored.Select(3), "hash").Get(t.Context(), "field")
		require.NoError(t, err)
		require.Equal(t, 7, value)
		require.NotEqual(t, history, restored.PersistenceStatus().History, "a restored store should branch")

		upload(t, restored, "next", "1")
		requireBackup(t, c, restored)
		require.Empty(t, c.names("snapshots/"), "a restore should need no new snapshot")
	})
}

func TestExistingDataStartsNewBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewMem()
		s := open(t, disk, options(nil))
		set(t, s, "a", "1")
		require.ErrorIs(t, s.SyncBackup(t.Context()), store.ErrNoBackend)
		require.Zero(t, s.PersistenceStatus().Backup)
		require.NoError(t, s.Close())

		// Until the snapshot has arrived, the bucket must not pass for the backup of an empty store.
		conn := newCloud().connect()
		conn.inject(func(op, name string) fate {
			if op == "create" && strings.HasPrefix(name, "snapshots/") {
				return refused
			}
			return served
		})
		s = open(t, disk, options(conn))
		sleep(time.Minute)
		_, err := openIn(t.Context(), vfstest.NewMem(), withTakeOver(options(conn.cloud.clone())))
		require.ErrorIs(t, err, store.ErrBackupIncomplete)
		_, err = contentsAt(t, conn.cloud, store.Point{})
		require.ErrorIs(t, err, store.ErrBackupIncomplete)
		require.LessOrEqual(t, s.PersistenceStatus().Rewrite.Count, int64(1), "retries should reuse the snapshot")

		conn.always(served)
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, conn.cloud, s)
	})
}

func TestRestartsNeedNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := closedBackup(t)
		for i := range testenv.Short(40, 4) {
			s := open(t, disk, options(c))
			set(t, s, "a", noise(uint64(i), 1<<20)) // enough for a snapshot at Close
			require.NoError(t, s.Close())
		}
		require.Empty(t, c.names("snapshots/"))
		requireBackup(t, c, open(t, disk, options(c)))
	})
}

func TestShortRunsUploadSnapshotsAndDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := closedBackup(t)
		for i := range 20 {
			sleep(day)
			s := open(t, disk, options(c.connect()))
			set(t, s, "a", fmt.Sprint(i))
			require.NoError(t, s.Close())
		}
		report, err := bucket.Verify(t.Context(), c)
		require.NoError(t, err)
		require.WithinRange(t, report.Oldest, time.Now().Add(-12*day), time.Now().Add(-7*day))
		require.Len(t, c.names("snapshots/"), report.Snapshots)
	})
}

func TestUnreachableBucketNeverStartsEmpty(t *testing.T) {
	for _, f := range []fate{refused, ignored} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := closedBackup(t)
			conn := c.connect()
			conn.always(f)
			disk := vfstest.NewMem()
			_, err := openIn(t.Context(), disk, withTakeOver(options(conn)))
			require.ErrorContains(t, err, "the directory is empty, and cannot be restored")
			require.False(t, hasData(t, disk))

			conn.always(served)
			require.Equal(t, map[string]string{"a": "1"}, contents(t, open(t, disk, options(conn))))
		})
	}
}

func TestDirectoryWithDataOpensDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := closedBackup(t)
		conn := c.connect()
		conn.always(ignored)
		began := time.Now()
		o, log := withLog(options(conn))
		s := open(t, disk, o)
		require.Equal(t, 5*time.Second, time.Since(began))
		require.ErrorContains(t, s.PersistenceStatus().Backup.Err, "does not respond")
		require.Contains(t, log.String(), "cannot reach the backup")

		set(t, s, "b", "2")
		conn.always(served)
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, c, s)
	})
}

func TestUnclosedBackupNeedsTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		production := open(t, vfstest.NewMem(), options(c))
		upload(t, production, "a", "1")
		before := c.names("")

		_, err := openIn(t.Context(), vfstest.NewMem(), options(c))
		require.ErrorIs(t, err, persist.ErrLocked)
		require.ErrorContains(t, err, "Options.Backup.TakeOver")
		require.Equal(t, before, c.names(""))

		// An idle store cannot be told from a lost one. It learns of its successor at its next upload.
		successor := open(t, vfstest.NewMem(), withTakeOver(options(c)))
		set(t, production, "a", "lost")
		require.ErrorIs(t, production.SyncBackup(t.Context()), store.ErrBackupConflict)
		err = types.NewString[string](production, "a").Set(t.Context(), "rejected")
		require.ErrorIs(t, err, store.ErrBackupConflict)
		require.ErrorIs(t, err, store.ErrDisk)
		require.Equal(t, map[string]string{"a": "lost"}, contents(t, production))
		require.ErrorIs(t, production.PersistenceStatus().Backup.Err, store.ErrBackupConflict)
		require.ErrorIs(t, production.Close(), store.ErrBackupConflict)

		upload(t, successor, "b", "2")
		require.Equal(t, map[string]string{"a": "1", "b": "2"}, contents(t, successor))
		requireBackup(t, c, successor)
	})
}

// keepWriting writes to s ten times a second for the duration d.
func keepWriting(s *store.Store, d time.Duration) error {
	for i := range int(d / (100 * time.Millisecond)) {
		if err := types.NewString[string](s, "a").Set(context.Background(), fmt.Sprint(i)); err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
	return nil
}

func TestTakeOverSparesActiveWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		old := open(t, vfstest.NewMem(), options(c))
		done := make(chan error)
		go func() { done <- errors.Join(keepWriting(old, 20*time.Second), old.Close()) }()

		_, err := openIn(t.Context(), vfstest.NewMem(), withTakeOver(options(c)))
		require.ErrorIs(t, err, persist.ErrLocked)
		require.ErrorContains(t, err, "another store is writing to it")

		// As in a rolling deployment, the new store waits for the old one to close.
		o := options(c)
		o.LockTimeout = time.Minute
		next := open(t, vfstest.NewMem(), o)
		require.NoError(t, <-done)
		require.Equal(t, map[string]string{"a": "199"}, contents(t, next))
	})
}

// TestClaimDoesNotReuseDeletedName checks a writer that wakes up while a rival loads its backup, and then deletes the
// entry whose name the rival is about to claim.
func TestClaimDoesNotReuseDeletedName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		o := options(c)
		o.Backup.Retention = time.Second
		s := open(t, vfstest.NewMem(), o)
		upload(t, s, "a", "1")

		slow := beforeCreate{c, func() { require.NoError(t, keepWriting(s, 10*time.Second)) }}
		_, err := openIn(t.Context(), vfstest.NewMem(), withTakeOver(options(slow)))
		require.ErrorIs(t, err, persist.ErrLocked)
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, c, s)
	})
}

func TestClaimsOutliveRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		idle := open(t, vfstest.NewMem(), options(c))
		upload(t, idle, "a", "1")
		require.NoError(t, open(t, vfstest.NewMem(), withTakeOver(options(c))).Close())
		successor := open(t, vfstest.NewMem(), options(c))
		for i := range 20 {
			upload(t, successor, "a", fmt.Sprint(i))
			sleep(day)
		}

		set(t, idle, "a", "stale")
		require.ErrorIs(t, idle.SyncBackup(t.Context()), store.ErrBackupConflict)
	})
}

func TestStaleDiskIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := closedBackup(t)
		stale := disk.Clone()
		s := open(t, disk, options(c))
		set(t, s, "a", "2")
		require.NoError(t, s.Close())

		// The copy reaches the same position of the same history, with other data.
		s = open(t, stale, options(nil))
		set(t, s, "a", "other")
		require.NoError(t, s.Close())
		objects := c.names("")
		files, err := stale.List()
		require.NoError(t, err)
		unaware := stale.Clone()
		_, err = openIn(t.Context(), stale, withTakeOver(options(c)))
		require.ErrorIs(t, err, store.ErrBackupConflict)
		after, err := stale.List()
		require.NoError(t, err)
		require.Equal(t, files, after)

		// During an outage the conflict shows only later, unless the directory has met it before.
		conn := c.connect()
		conn.always(refused)
		_, err = openIn(t.Context(), stale, options(conn))
		require.ErrorIs(t, err, store.ErrBackupConflict)
		s = open(t, unaware, options(conn))
		set(t, s, "b", "1")
		conn.always(served)
		sleep(time.Minute)
		require.ErrorIs(t, types.NewString[string](s, "b").Set(t.Context(), "2"), store.ErrBackupConflict)
		require.Equal(t, objects, c.names(""))
	})
}

// TestEmptyStoreNeverReplacesOlderBackup checks a directory that loses its data while its bucket is not mounted.
func TestEmptyStoreNeverReplacesOlderBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := closedBackup(t)
		removeFiles(t, disk, ".rlog")
		o, log := withLog(withTakeOver(options(newCloud())))
		require.NoError(t, open(t, disk, o).Close())
		require.Regexp(t, "WARN.*the store starts without data", log.String())

		_, err := openIn(t.Context(), disk, options(c))
		require.ErrorIs(t, err, store.ErrBackupConflict)
		require.ErrorContains(t, err, "the backup ends at position 1 and 2000-01-01T00:00:00Z")
		require.ErrorContains(t, err, "the directory was opened at position 0")
	})
}

// removeFiles removes the files whose names contain part.
func removeFiles(t *testing.T, disk vfs.FS, part string) {
	names, err := disk.List()
	require.NoError(t, err)
	for _, name := range names {
		if strings.Contains(name, part) {
			require.NoError(t, disk.Remove(name))
		}
	}
}

func TestDirectoryThatLostUploadedRecordsIsRefused(t *testing.T) {
	for name, hasSnapshot := range map[string]bool{"log lost": true, "all data lost": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, disk := closedBackup(t)
				s := open(t, disk, options(c))
				if hasSnapshot {
					require.NoError(t, s.Save(t.Context()))
				}
				set(t, s, "a", "2")
				require.NoError(t, s.Close())
				removeFiles(t, disk, ".rlog")

				// The store is used without its backup, and passes the uploaded position again.
				s = open(t, disk, options(nil))
				require.NoError(t, keepWriting(s, time.Second))
				require.NoError(t, s.Close())
				_, err := openIn(t.Context(), disk, options(c))
				require.ErrorIs(t, err, store.ErrBackupConflict)
			})
		})
	}
}

func TestBucketThatOverwritesIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		conn.always(overwrites)
		_, err := openIn(t.Context(), vfstest.NewMem(), options(conn))
		require.ErrorContains(t, err, "overwrites existing objects")

		_, disk := closedBackup(t)
		conn = newCloud().connect()
		conn.always(overwrites)
		_, err = openIn(t.Context(), disk, options(conn))
		require.ErrorContains(t, err, "overwrites existing objects")
	})
}

func TestLateRefusalOfBucketAddsOneClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, disk := closedBackup(t)
		conn := newCloud().connect()
		conn.always(refused)
		s := open(t, disk, options(conn))
		conn.always(overwrites)
		sleep(time.Hour)
		require.ErrorContains(t, s.PersistenceStatus().Backup.Err, "overwrites existing objects")
		require.Len(t, conn.cloud.names("log/"), 1)
	})
}

// TestFailedRestoreNeedsNoTakeOver fails each request of a restore in turn, and then starts on another machine.
func TestFailedRestoreNeedsNoTakeOver(t *testing.T) {
	for _, f := range []fate{refused, replyLost} {
		synctest.Test(t, func(t *testing.T) {
			original, _ := closedBackup(t)
			for n := range 15 {
				conn := original.clone().connect()
				conn.inject(func(string, string) fate {
					if conn.requests == n {
						return f
					}
					return served
				})
				if s, err := openIn(t.Context(), vfstest.NewMem(), options(conn)); err == nil {
					require.NoError(t, s.Close())
				}
				require.Equal(t, map[string]string{"a": "1"}, contents(t, open(t, vfstest.NewMem(), options(conn.cloud))))
			}
		})
	}
}

func TestRestoreRecognizesItsLateClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := closedBackup(t)
		conn := c.connect()
		conn.inject(func(op, _ string) fate {
			if op == "create" {
				return arrivesLate
			}
			return served
		})
		disk := vfstest.NewMem()
		_, err := openIn(t.Context(), disk, options(conn))
		require.ErrorIs(t, err, errNetwork)

		slow := beforeCreate{c, func() { time.Sleep(2 * lateness) }}
		require.Equal(t, map[string]string{"a": "1"}, contents(t, open(t, disk, options(slow))))
	})
}

// TestRestoreIsAtomic fails the disk from each operation of a restore on, and then cuts its power.
func TestRestoreIsAtomic(t *testing.T) {
	rng := testenv.Rand(t, 0)
	synctest.Test(t, func(t *testing.T) {
		original, _ := closedBackup(t)
		for n := 1; ; n++ {
			c := original.clone()
			disk := vfstest.NewMem()
			faults := vfstest.NewFaults(disk)
			faults.Inject(vfstest.FailFrom(n, syscall.EIO))
			s, err := openIn(t.Context(), faults, options(c))
			if err == nil {
				_ = s.Close() // the disk may have failed by now
				require.Greater(t, n, 10)
				return
			}

			s = open(t, disk.Crash(rng), options(c))
			require.Equal(t, map[string]string{"a": "1"}, contents(t, s), "after a failure of operation %d", n)
			require.NoError(t, s.Close())
		}
	})
}

func TestRestoreOntoSmallDiskLeavesBackupClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := closedBackup(t)
		s := open(t, disk, options(c))
		set(t, s, "large", noise(1, 1<<20))
		require.NoError(t, s.Close())

		small := vfstest.NewMem()
		small.SetLimit(1 << 19)
		_, err := openIn(t.Context(), small, options(c))
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.Len(t, contents(t, open(t, vfstest.NewMem(), options(c))), 2)
	})
}

func TestFollowerKeepsItsBackupThroughPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		o := options(c)
		o.Follower = true
		follower := open(t, vfstest.NewMem(), o)
		follow := func(writes int) {
			primary := store.New(options(nil))
			defer func() { require.NoError(t, primary.Close()) }()
			set(t, primary, "before", fmt.Sprint(writes))
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error)
			go func() { done <- primary.Replicate(ctx, follower.Follower(), replicate.Options{}) }()
			require.NoError(t, keepWriting(primary, time.Duration(writes)*100*time.Millisecond))
			sleep(time.Second)
			require.NoError(t, follower.SyncBackup(t.Context()))
			requireBackup(t, c, primary)
			cancel()
			require.ErrorIs(t, <-done, context.Canceled)
		}

		// The second primary is at a lower position, so positions refer to its history from then on.
		follow(30)
		follow(10)
		got, err := contentsAt(t, c, store.Point{Position: 5})
		require.NoError(t, err)
		require.Equal(t, map[string]string{"before": "10", "a": "3"}, got)

		_, err = contentsAt(t, c, store.Point{Position: 25})
		require.ErrorContains(t, err, "select an earlier moment by its time")

		require.NoError(t, follower.Promote(t.Context()))
		upload(t, follower, "after", "1")
		requireBackup(t, c, follower)
		_, err = bucket.Verify(t.Context(), c)
		require.NoError(t, err)
	})
}

func TestOptionsThatConflictWithBackup(t *testing.T) {
	c := newCloud()
	for name, d := range map[string]store.Durability{
		"no log":    {Backup: store.Backup{To: c}, NoLog: true},
		"backend":   {Log: new(persist.MemoryLog), Backup: store.Backup{To: c}},
		"interval":  {Backup: store.Backup{To: c, Interval: -1}},
		"retention": {Backup: store.Backup{To: c, Retention: -1}},
	} {
		_, err := store.Open(t.TempDir(), store.Options{Durability: d})
		require.ErrorIs(t, err, store.ErrOptions, name)
		_, err = store.OpenBackend(t.Context(), store.Options{Durability: d})
		require.ErrorIs(t, err, store.ErrOptions, name)
	}
	require.Empty(t, c.names(""))

	s := open(t, vfstest.NewMem(), options(c))
	require.ErrorContains(t, bridge.Persistence(s).SetLog(t.Context(), false), "continuous backup")
	require.True(t, s.PersistenceStatus().LogOn)
}
