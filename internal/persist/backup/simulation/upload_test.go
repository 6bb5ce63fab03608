package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestOneUploadEachInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		s := open(t, vfstest.NewMem(), options(conn))
		sleep(time.Second)
		before := conn.count()
		require.NoError(t, keepWriting(s, 30*time.Second))
		require.InDelta(t, 2*30, conn.count()-before, 6)
		require.InDelta(t, 0.5, s.PersistenceStatus().Backup.Lag.Seconds(), 0.6)

		sleep(2 * time.Second)
		status := s.PersistenceStatus().Backup
		require.True(t, status.On)
		require.Equal(t, s.Position(), status.Position)
		require.Zero(t, status.Lag)
		before = conn.count()
		sleep(30 * day)
		require.Equal(t, before, conn.count(), "an idle store should send no requests")
	})
}

func TestConcurrentSyncsShareUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		s := open(t, vfstest.NewMem(), options(conn))
		sleep(time.Second)
		before := conn.count()
		began := time.Now()
		errs := make([]error, 50)
		var writers sync.WaitGroup
		for i := range errs {
			writers.Go(func() {
				err := types.NewString[string](s, fmt.Sprint(i)).Set(t.Context(), "x")
				errs[i] = errors.Join(err, s.SyncBackup(t.Context()))
			})
		}
		writers.Wait()
		require.NoError(t, errors.Join(errs...))
		require.LessOrEqual(t, conn.count()-before, 2*2)
		require.LessOrEqual(t, time.Since(began), 2*2*latency)
		requireBackup(t, conn.cloud, s)
	})
}

func TestOutageIsReported(t *testing.T) {
	for f, cause := range map[fate]string{refused: errNetwork.Error(), ignored: "does not respond"} {
		synctest.Test(t, func(t *testing.T) {
			conn := newCloud().connect()
			o, log := withLog(options(conn))
			s := open(t, vfstest.NewMem(), o)
			upload(t, s, "a", "1")

			conn.always(f)
			set(t, s, "secret key", "secret value")
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err := s.SyncBackup(ctx)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.ErrorContains(t, err, cause)
			status := s.PersistenceStatus().Backup
			require.Equal(t, time.Minute, status.Lag)
			require.Equal(t, int64(1), status.Position)
			require.ErrorContains(t, status.Err, cause)
			require.Contains(t, log.String(), "backup failed")
			require.Contains(t, log.String(), "backup is behind")

			conn.always(served)
			sleep(time.Minute)
			require.NoError(t, s.PersistenceStatus().Backup.Err)
			require.Zero(t, s.PersistenceStatus().Backup.Lag)
			require.Contains(t, log.String(), "backup works again")
			require.NotContains(t, log.String(), "secret")
			requireBackup(t, conn.cloud, s)
		})
	}
}

func TestLostRepliesCauseNoConflict(t *testing.T) {
	for _, f := range []fate{replyLost, arrivesLate} {
		synctest.Test(t, func(t *testing.T) {
			conn := newCloud().connect()
			disk := vfstest.NewMem()
			s := open(t, disk, options(conn))
			conn.inject(func(op, _ string) fate {
				if op == "create" {
					return f
				}
				return served
			})
			set(t, s, "a", "1")
			sleep(2 * time.Second)
			set(t, s, "b", "2")

			// The next process must recognize an entry that this one never saw confirmed.
			conn.always(refused)
			disk = disk.Kill()
			sleep(lateness)
			s = open(t, disk, options(conn.cloud))
			require.NoError(t, s.SyncBackup(t.Context()))
			require.Len(t, contents(t, s), 2)
			requireBackup(t, conn.cloud, s)
		})
	}
}

func TestPowerFailureCannotTakeBackUpload(t *testing.T) {
	for stream := range 10 {
		rng := testenv.Rand(t, stream)
		synctest.Test(t, func(t *testing.T) {
			c := newCloud()
			disk := vfstest.NewMem()
			o := options(c)
			o.Sync = store.SyncNever
			upload(t, open(t, disk, o), "a", "1")
			require.Equal(t, map[string]string{"a": "1"}, contents(t, open(t, disk.Crash(rng), o)))
		})
	}
}

func TestSaveWaitsForSnapshotOfBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, disk := closedBackup(t)
		faults := vfstest.NewFaults(disk)
		faults.Inject(func(c vfstest.Call) error {
			if c.Op == vfstest.OpWrite && strings.HasPrefix(c.Name, "snapshot-") {
				time.Sleep(time.Second)
			}
			return nil
		})
		s := open(t, faults, options(newCloud()))
		synctest.Wait()
		require.True(t, s.PersistenceStatus().Saving)
		require.NoError(t, s.Save(t.Context()))
	})
}

func TestCloseDuringOutage(t *testing.T) {
	for _, f := range []fate{refused, ignored} {
		synctest.Test(t, func(t *testing.T) {
			conn := newCloud().connect()
			disk := vfstest.NewMem()
			s := open(t, disk, options(conn))
			conn.always(f)
			set(t, s, "a", "1")
			waiting := make(chan error)
			go func() { waiting <- s.SyncBackup(t.Context()) }()
			synctest.Wait()

			began := time.Now()
			require.ErrorIs(t, s.Close(), store.ErrBackupIncomplete)
			require.Equal(t, 5*time.Second, time.Since(began))
			require.ErrorIs(t, <-waiting, store.ErrClosed)

			require.NoError(t, open(t, disk, options(conn.cloud)).Close())
			require.Equal(t, map[string]string{"a": "1"}, contents(t, open(t, vfstest.NewMem(), options(conn.cloud))))
		})
	}
}

func TestBucketThatPanicsOrIgnoresItsContext(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	synctest.Test(t, func(t *testing.T) {
		var fault atomic.Pointer[func()]
		inject := func(f func()) { fault.Store(&f) }
		inject(func() {})
		c := newCloud()
		s := open(t, vfstest.NewMem(), options(beforeCreate{c, func() { (*fault.Load())() }}))

		inject(func() { panic("bug") })
		set(t, s, "a", "1")
		sleep(time.Minute)
		require.ErrorIs(t, s.PersistenceStatus().Backup.Err, store.ErrInternal)

		var calls atomic.Int64
		hung := make(chan struct{})
		inject(func() {
			calls.Add(1)
			<-hung
		})
		sleep(time.Hour)
		close(hung)
		require.LessOrEqual(t, calls.Load(), int64(130), "hung calls should not pile up")
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, c, s)
	})
}

// fill overwrites a few keys of s with the given number of bytes in all.
func fill(t *testing.T, s *store.Store, bytes, valueSize int) {
	t.Helper()
	value := noise(1, valueSize)
	for i := range bytes / valueSize {
		set(t, s, fmt.Sprint(i%4), fmt.Sprint(i)+value)
		sleep(10 * time.Millisecond)
	}
}

func TestOutageLeavesNoGapWhileLogFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		disk := vfstest.NewMem()
		o := options(conn)
		o.GrowthBytes = 64 << 10
		s := open(t, disk, o)
		conn.always(refused)
		fill(t, s, 1<<20, 4<<10)
		require.Greater(t, s.PersistenceStatus().Rewrite.Count, int64(10))

		// The next process retains the segments too.
		require.ErrorIs(t, s.Close(), store.ErrBackupIncomplete)
		s = open(t, disk, o)
		fill(t, s, 1<<20, 4<<10)

		conn.always(served)
		require.NoError(t, s.SyncBackup(t.Context()))
		report, err := bucket.Verify(t.Context(), conn.cloud)
		require.NoError(t, err)
		require.Equal(t, s.Position(), report.Records)
		require.Less(t, diskBytes(t, disk), int64(1<<20), "uploaded segments should be deleted")
	})
}

func TestOutageNeverFillsSmallDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		disk := vfstest.NewMem()
		disk.SetLimit(2 << 20)
		o, log := withLog(options(conn))
		s := open(t, disk, o)
		upload(t, s, "a", "before")
		before := time.Now()
		sleep(time.Second)

		conn.always(refused)
		fill(t, s, 10<<20, 16<<10)
		during := time.Now().Add(-3 * time.Second)
		require.Contains(t, log.String(), "log deleted before its upload")

		conn.always(served)
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, conn.cloud, s)
		got, err := contentsAt(t, conn.cloud, store.Point{Time: before})
		require.NoError(t, err)
		require.Equal(t, map[string]string{"a": "before"}, got)
		_, err = contentsAt(t, conn.cloud, store.Point{Time: during})
		require.ErrorIs(t, err, persist.ErrGap)
	})
}

// TestRetainedLog writes 330 MiB at 25 MiB a second, while the bucket receives nothing.
func TestRetainedLog(t *testing.T) {
	testenv.SkipShort(t, "it writes more than a GiB")
	testenv.Sequential(t)
	for name, test := range map[string]struct {
		capacity int64 // of the disk, or 0 if the free space is unknown
		isBroken bool
		limit    int64 // of the files, or 0 if the backup must have no gap
	}{
		"slow bucket":               {capacity: 80 << 30},
		"slow bucket, small disk":   {capacity: 600 << 20, limit: 300 << 20},
		"slow bucket, unknown disk": {limit: 256 << 20},
		"broken bucket":             {capacity: 80 << 30, isBroken: true, limit: 256 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := newCloud().connect()
				disk := vfstest.NewMem()
				disk.SetLimit(test.capacity)
				o := options(conn)
				o.GrowthBytes = 8 << 20
				s := open(t, disk, o)

				// An outage that has ended does not count.
				conn.always(refused)
				set(t, s, "a", "1")
				sleep(time.Minute)
				if !test.isBroken {
					conn.always(served)
					require.NoError(t, s.SyncBackup(t.Context()))
					conn.always(ignored)
				}

				value := strings.Repeat("v", 256<<10)
				var most int64
				for range 330 * 4 {
					set(t, s, "a", value)
					sleep(10 * time.Millisecond)
					most = max(most, diskBytes(t, disk))
				}
				conn.always(served)
				require.NoError(t, s.SyncBackup(t.Context()))
				requireBackup(t, conn.cloud, s)

				report, err := bucket.Verify(t.Context(), conn.cloud)
				require.NoError(t, err)
				if test.limit == 0 {
					require.Equal(t, s.Position(), report.Records, "expected no gap")
				} else {
					require.InDelta(t, test.limit, most, 24<<20)
				}
			})
		})
	}
}

// TestSlowSnapshotUploadReleasesItsFile checks a snapshot that occupies the disk only because it is being uploaded.
func TestSlowSnapshotUploadReleasesItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewMem()
		disk.SetLimit(4 << 20)
		s := open(t, disk, options(nil))
		for i := range 16 {
			set(t, s, fmt.Sprint("large", i), noise(uint64(i), 80<<10))
		}
		require.NoError(t, s.Close())

		b := &slowSnapshots{Bucket: newCloud()}
		s = open(t, disk, options(b))
		fill(t, s, 4<<20, 16<<10)
		require.NoError(t, s.SyncBackup(t.Context()))
		require.ErrorContains(t, b.readErr, "the disk has no room")
		requireBackup(t, b, s)
	})
}

// A slowSnapshots is a bucket that reads the first snapshot for an hour, or until that fails.
type slowSnapshots struct {
	persist.Bucket
	once    sync.Once
	readErr error
}

func (b *slowSnapshots) Create(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	if strings.HasPrefix(name, "snapshots/") {
		b.once.Do(func() {
			for began := time.Now(); b.readErr == nil && time.Since(began) < time.Hour; time.Sleep(time.Second) {
				_, b.readErr = content.ReadAt(make([]byte, 1), 0)
			}
		})
	}
	return b.Bucket.Create(ctx, name, content, size)
}

func TestDiskFailureContinuesFromSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		faults := vfstest.NewFaults(vfstest.NewMem())
		o := options(c)
		o.Sync = store.SyncAlways
		s := open(t, faults, o)
		upload(t, s, "a", "1")

		faults.Inject(vfstest.Fail(syscall.EIO, vfstest.OpWrite))
		require.ErrorIs(t, types.NewString[string](s, "a").Set(t.Context(), "2"), store.ErrNotDurable)
		sleep(time.Minute)
		got, err := contentsAt(t, c, store.Point{})
		require.NoError(t, err)
		require.Equal(t, map[string]string{"a": "1"}, got, "a write that is not durable should not be uploaded")
		require.Equal(t, time.Minute, s.PersistenceStatus().Backup.Lag)

		faults.Inject(nil)
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, c, s)
	})
}

func TestDeletedObjectsAreReplaced(t *testing.T) {
	for name, pick := range map[string]func(*cloud) []string{
		"snapshot":     func(c *cloud) []string { return c.names("snapshots/") },
		"first entry":  func(c *cloud) []string { return c.names("log/")[1:2] },
		"middle entry": func(c *cloud) []string { return c.names("log/")[3:4] },
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/restart=%v", name, restart), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					_, disk := closedBackup(t)
					c := newCloud()
					o, log := withLog(options(c))
					s := open(t, disk, o)
					require.NoError(t, keepWriting(s, 5*time.Second))
					c.remove(pick(c)...)
					_, err := bucket.Verify(t.Context(), c)
					require.ErrorIs(t, err, persist.ErrCorrupt)
					_, openErr := contentsAt(t, c, store.Point{})
					require.Equal(t, openErr != nil, strings.Contains(err.Error(), "the newest data cannot be restored"))

					if restart {
						require.NoError(t, s.Close())
						s = open(t, disk, o)
					} else {
						sleep(10 * time.Minute)
					}
					upload(t, s, "b", "2")
					require.Regexp(t, `objects of the backup are missing.*/\d{20}.* is missing`, log.String())
					requireBackup(t, c, s)
					report, err := bucket.Verify(t.Context(), c)
					require.ErrorIs(t, err, persist.ErrCorrupt)
					require.ErrorContains(t, err, "on is intact")
					require.Equal(t, s.Position(), report.Position)
				})
			})
		}
	}
}

func TestLostEndOfChainIsUploadedAgain(t *testing.T) {
	for _, kept := range []int{0, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := newCloud()
			o, log := withLog(options(c))
			s := open(t, vfstest.NewMem(), o)
			require.NoError(t, keepWriting(s, 5*time.Second))
			require.NoError(t, s.SyncBackup(t.Context()))
			c.remove(c.names("")[kept:]...)

			require.NoError(t, s.Close())
			require.Contains(t, log.String(), "the last upload is gone")
			require.Equal(t, map[string]string{"a": "49"}, contents(t, open(t, vfstest.NewMem(), options(c))))
		})
	}
}

func TestSnapshotAheadOfChainHarmsNothing(t *testing.T) {
	for _, kept := range []int{0, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := newCloud()
			s := open(t, vfstest.NewMem(), options(c))
			require.NoError(t, keepWriting(s, 5*time.Second))
			sleep(day)
			upload(t, s, "b", "1")
			synctest.Wait()
			require.Len(t, c.names("snapshots/"), 1)

			c.remove(c.names("log/")[kept:]...)
			_, err := contentsAt(t, c, store.Point{})
			if kept == 0 {
				require.ErrorIs(t, err, persist.ErrCorrupt)
			} else {
				require.NoError(t, err)
			}
			upload(t, s, "c", "1")
			requireBackup(t, c, s)
		})
	}
}

func TestCorruptEndOfChainIsReportedUntilDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		s := open(t, vfstest.NewMem(), options(c))
		upload(t, s, "a", "1")
		last := c.names("log/")[1]
		c.put(last, []byte("garbage"))
		set(t, s, "b", "2")
		sleep(time.Minute)
		require.ErrorContains(t, s.PersistenceStatus().Backup.Err, last+" is corrupt")
		_, err := contentsAt(t, c, store.Point{})
		require.ErrorContains(t, err, "it is the last entry, so delete it")

		c.remove(last)
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, c, s)
	})
}

// TestVolumeIsUnmountedAndReturns checks a bucket that is an empty mount point for a while.
func TestVolumeIsUnmountedAndReturns(t *testing.T) {
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			path := newCloud()
			disk := vfstest.NewMem()
			o, log := withLog(options(path))
			s := open(t, disk, o)
			require.NoError(t, keepWriting(s, 3*time.Second))
			require.NoError(t, s.SyncBackup(t.Context()))

			volume := path.clone()
			path.remove(path.names("")...)
			upload(t, s, "b", "unmounted")
			require.Contains(t, log.String(), "check that its volume is mounted")
			require.NoError(t, keepWriting(s, 10*time.Second))
			require.NoError(t, s.SyncBackup(t.Context()))
			requireBackup(t, path, s)

			if restart {
				require.NoError(t, s.Close())
			}
			path.replaceWith(volume)
			if restart {
				s = open(t, disk, o)
			}
			upload(t, s, "c", "mounted")
			requireBackup(t, path, s)
			_, err := bucket.Verify(t.Context(), path)
			require.NoError(t, err)
		})
	}
}

func TestFailureToDeleteIsReportedAndStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		conn.inject(func(op, _ string) fate {
			if op == "delete" {
				return refused
			}
			return served
		})
		s := open(t, vfstest.NewMem(), options(conn))
		write := func(days int) {
			for i := range 4 * days {
				upload(t, s, "a", fmt.Sprint(i))
				sleep(day / 4)
			}
		}
		write(20)
		require.ErrorContains(t, s.PersistenceStatus().Backup.Err, "cannot delete")
		require.GreaterOrEqual(t, len(conn.cloud.names("snapshots/")), 16)

		conn.always(served)
		write(1)
		require.NoError(t, s.PersistenceStatus().Backup.Err)
		require.LessOrEqual(t, len(conn.cloud.names("snapshots/")), 9)
	})
}

func TestBackupStartsOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewMem()
		s := open(t, disk, options(nil))
		set(t, s, "large", noise(1, 1<<20))
		require.NoError(t, s.Save(t.Context()))
		set(t, s, "small", "1")
		require.NoError(t, s.Close())

		// No new snapshot fits.
		disk.SetLimit(diskBytes(t, disk) + 256<<10)
		c := newCloud()
		s = open(t, disk, options(c))
		require.NoError(t, s.SyncBackup(t.Context()))
		requireBackup(t, c, s)
	})
}
