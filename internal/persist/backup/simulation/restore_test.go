package simulation

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
)

// daily returns a running store whose backup has three snapshots, and a write after the last.
func daily(t *testing.T, c persist.Bucket) *store.Store {
	s := open(t, vfstest.NewMem(), options(c))
	set(t, s, "data", noise(1, 1<<20))
	for i := range 3 {
		sleep(day)
		upload(t, s, "day", fmt.Sprint(i))
		sleep(time.Second)
	}
	upload(t, s, "day", "last")
	return s
}

func TestRestoreUsesEarlierSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		require.NoError(t, daily(t, c).Close())
		snapshots := c.names("snapshots/")
		c.flip(snapshots[2], 500<<10)
		c.remove(snapshots[1])

		_, err := bucket.Verify(t.Context(), c)
		require.ErrorContains(t, err, "can still be restored")

		o, log := withLog(options(c))
		s := open(t, vfstest.NewMem(), o)
		require.Equal(t, "last", contents(t, s)["day"])
		require.Regexp(t, "WARN.*is unusable.*"+snapshots[2], log.String())
		sleep(time.Second)
		require.Len(t, c.names("snapshots/"), 3, "the store should replace the corrupt snapshot")
	})
}

func TestEarlierSnapshotDoesNotBridgeGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		s := daily(t, c)
		var file strings.Builder
		_, err := s.Backup(t.Context(), &file)
		require.NoError(t, err)
		upload(t, s, "day", "undone")
		require.NoError(t, s.Restore(t.Context(), strings.NewReader(file.String())))
		require.NoError(t, s.Close())

		c.flip(c.newest("snapshots/"), 500<<10)
		_, err = contentsAt(t, c, store.Point{})
		require.ErrorIs(t, err, persist.ErrCorrupt)
		require.ErrorContains(t, err, c.newest("snapshots/"))
	})
}

func TestErrorNamesCorruptObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, _ := counted(t, 12)
		for i, name := range original.names("log/")[2:13] {
			c := original.clone()
			c.put(name, nil)
			for position := int64(i + 2); position <= 12; position++ {
				_, err := contentsAt(t, c, store.Point{Position: position})
				var corruption *persist.CorruptionError
				require.ErrorAs(t, err, &corruption)
				require.Equal(t, name, corruption.File, "at position %d", position)
			}
		}
	})
}

// A cutting bucket breaks each download after 300 KiB. Its objects can seek.
type cutting struct{ *cloud }

func (b cutting) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	o, exists := b.get(name)
	if !exists {
		return b.cloud.Open(ctx, name)
	}
	content := strings.NewReader(string(o.content))
	broken := io.MultiReader(io.LimitReader(content, 300<<10), iotest.ErrReader(errNetwork))
	if !strings.HasPrefix(name, "snapshots/") {
		broken = content
	}
	return &cutObject{content, broken}, nil
}

type cutObject struct {
	*strings.Reader
	broken io.Reader
}

func (o *cutObject) Read(b []byte) (int, error) {
	if o.Len() == 0 {
		return 0, io.EOF
	}
	return o.broken.Read(b)
}

func (*cutObject) Close() error { return nil }

func TestRestoreResumesDownload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		require.NoError(t, daily(t, c).Close())
		o, log := withLog(options(cutting{c}))
		require.Equal(t, noise(1, 1<<20), contents(t, open(t, vfstest.NewMem(), o))["data"])
		require.NotContains(t, log.String(), "WARN")
	})
}

func TestRestoreOutlastsFailuresOfEachRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCloud()
		require.NoError(t, daily(t, c).Close())

		// The first request may fail for a mistake in the options, so it is not repeated.
		for n := 2; n < 20; n++ {
			conn := c.clone().connect()
			var until time.Time
			conn.inject(func(string, string) fate {
				if conn.requests == n {
					until = time.Now().Add(20 * time.Second)
				}
				if time.Now().Before(until) {
					return []fate{refused, replyLost}[n%2]
				}
				return served
			})
			s := open(t, vfstest.NewMem(), options(conn))
			require.Equal(t, "last", contents(t, s)["day"])
		}
	})
}

func TestRestoreReportsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := counted(t, 4)
		conn := c.connect()
		conn.only("open", "snapshots/", slow)
		o, log := withLog(options(conn))
		var reports []store.Progress
		o.Progress = func(p store.Progress) {
			reports = append(reports, p)
			time.Sleep(4 * time.Second)
		}
		open(t, vfstest.NewMem(), o)
		want := []store.Progress{{Phase: "snapshot", Done: 1, Total: 1}}
		for done := range int64(3) {
			want = append(want, store.Progress{Phase: "log", Done: done + 1, Total: 3})
		}
		require.Equal(t, want, reports[:4])
		require.Contains(t, log.String(), `msg="loading the backup" phase=log done=1 total=3`)
	})
}

func TestRestoreHoldsDataOnce(t *testing.T) {
	testenv.Sequential(t)
	live := func() uint64 { // at the last garbage collection
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	const size = 48 << 20
	b := bucket.Dir(t.TempDir())
	func() {
		s, err := store.Open(t.TempDir(), options(b))
		require.NoError(t, err)
		value := strings.Repeat("v", size/1024)
		for i := range 1024 {
			set(t, s, fmt.Sprint(i), value)
		}
		require.NoError(t, s.Close())
	}()

	runtime.GC()
	runtime.GC()
	before := live()

	// The bucket has no snapshot, so this is early in the second load, from the directory.
	var early uint64
	o := options(b)
	o.Progress = func(p store.Progress) {
		if p.Phase == "snapshot" && early == 0 {
			early = live()
		}
	}
	s, err := store.Open(t.TempDir(), o)
	require.NoError(t, err)
	require.NotZero(t, early)
	require.Less(t, early, before+size*3/4)
	require.NoError(t, s.Close())
}

func TestSyncBackupAndCloseRepairMissingObjects(t *testing.T) {
	for name, test := range map[string]struct {
		prefix  string
		confirm func(*store.Store) error
	}{
		"emptied":  {"", func(s *store.Store) error { return s.SyncBackup(context.Background()) }},
		"snapshot": {"snapshots/", func(s *store.Store) error { return s.SyncBackup(context.Background()) }},
		"entry":    {"log/00000000000000000009", (*store.Store).Close},
	} {
		for _, canRepair := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/%v", name, canRepair), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					conn := newCloud().connect()
					s := daily(t, conn)
					upload(t, s, "day", "very last")
					sleep(time.Second)
					conn.cloud.remove(conn.cloud.names(test.prefix)...)
					if !canRepair {
						conn.only("create", "snapshots/", refused)
						time.AfterFunc(time.Minute, func() { _ = s.Close() }) // it ends the wait
						require.Error(t, test.confirm(s))
						return
					}

					// A repair may take longer than the timeout of Close.
					conn.inject(func(op, name string) fate {
						if op == "create" && strings.HasPrefix(name, "snapshots/") || op == "list" {
							return slow
						}
						return served
					})
					require.NoError(t, test.confirm(s))
					got, err := contentsAt(t, conn.cloud, store.Point{})
					require.NoError(t, err)
					require.Equal(t, "very last", got["day"])
				})
			})
		}
	}
}
