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

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
)

// TestTinyWritesKeepBucketSmall writes once a second. The long version goes on until the window is full.
func TestTinyWritesKeepBucketSmall(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		s := open(t, vfstest.NewMem(), options(c))
		set(t, s, "data", noise(1, 20<<20))

		// The last write is the last before a snapshot, which is the worst case for a restore.
		const entriesPerSnapshot = 8192
		began := time.Now()
		var peak int64
		for i := 0; time.Since(began) < testenv.Long(11*day, 9*time.Hour); i++ {
			upload(t, s, "visits", fmt.Sprint(time.Since(began).Truncate(time.Second)))
			sleep(time.Second)
			if i%3600 == 0 {
				peak = max(peak, c.size())
			}
			if i == 7*24*3600 {
				t.Logf("after a week: %d MiB", c.size()>>20)
			}
		}
		for snapshot := c.newest("snapshots/"); len(c.namesAfter("log/", "log/"+snapshot[10:30])) < entriesPerSnapshot-100; {
			for range 50 {
				upload(t, s, "last", "1")
			}
		}
		require.NoError(t, s.Close())
		require.Less(t, peak, int64(1<<30))
		require.Len(t, c.names("snapshots/"), testenv.Long(11, 3), "all but the daily ones should be thinned out")

		restoring := time.Now()
		restored := open(t, vfstest.NewMem(), options(c.connect()))
		t.Logf("peak: %d MiB; restore: %v", peak>>20, time.Since(restoring))
		require.Less(t, time.Since(restoring), 10*time.Second)
		require.Equal(t, "1", contents(t, restored)["last"])

		// The snapshot for this moment has been thinned out.
		moment := testenv.Long(10*day, 0) + 3*time.Hour
		o, log := withLog(options(nil))
		past, err := store.OpenBackup(t.Context(), c, store.Point{Time: began.Add(moment)}, o)
		require.NoError(t, err)
		require.Equal(t, moment.String(), contents(t, past)["visits"])
		require.NoError(t, past.Close())
		require.NotContains(t, log.String(), "WARN")
		_, err = bucket.Verify(t.Context(), c)
		require.NoError(t, err)
	})
}

func TestFullBucketFreesWhatHasLeftTheWindow(t *testing.T) {
	for name, test := range map[string]struct {
		full    error
		restart func(*vfstest.Mem) *vfstest.Mem // nil if the store keeps running
	}{
		"running":          {syscall.ENOSPC, nil},
		"unexplained":      {errors.New("quota"), nil},
		"restarted":        {syscall.ENOSPC, func(disk *vfstest.Mem) *vfstest.Mem { return disk }},
		"on a new machine": {syscall.ENOSPC, func(*vfstest.Mem) *vfstest.Mem { return vfstest.NewMem() }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, disk := newCloud(), vfstest.NewMem()
				s := open(t, disk, options(c))
				set(t, s, "data", noise(1, 100<<10))
				var kept time.Time
				for i := range 6 {
					sleep(day)
					upload(t, s, "day", fmt.Sprint(i))
					kept = time.Now()
				}
				sleep(time.Second)
				if test.restart != nil {
					require.NoError(t, s.Close())
				}
				c.setLimit(c.size(), test.full)
				sleep(5 * day)

				if test.restart != nil {
					s = open(t, test.restart(disk), options(c))
				}
				set(t, s, "day", "last")
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				require.NoError(t, s.SyncBackup(ctx))
				sleep(time.Minute)
				requireBackup(t, c, s)
				got, err := contentsAt(t, c, store.Point{Time: kept.Add(-day)})
				require.NoError(t, err)
				require.Equal(t, "4", got["day"])
				_, err = bucket.Verify(t.Context(), c)
				require.NoError(t, err)
			})
		})
	}
}

func TestUploadReadsOnlyOneHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := newCloud().connect()
		s := open(t, vfstest.NewMem(), options(conn))
		upload(t, s, "a", "1")
		sleep(time.Second)
		var requests []string
		conn.inject(func(op, name string) fate {
			folder, _, _ := strings.Cut(name, "/")
			requests = append(requests, op+" "+folder)
			return served
		})
		set(t, s, "a", "2")
		sleep(time.Minute)
		require.Equal(t, []string{"open log", "create log"}, requests)
	})
}
