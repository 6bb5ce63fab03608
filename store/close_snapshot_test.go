package store_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// writeLongLog overwrites 200 KB of data until the log has grown by 1.2 MB.
func writeLongLog(t *testing.T, s *store.Store, version int) {
	t.Helper()
	for i := range 120 {
		require.NoError(t, setNoise(t.Context(), s, i%20, 1000*version+i, 10_000))
	}
}

// filesIn returns the names of the files in d that match pattern, oldest first.
func filesIn(t *testing.T, d vfs.FS, pattern string) []string {
	t.Helper()
	names, err := d.List()
	require.NoError(t, err)
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool {
		matched, _ := path.Match(pattern, name)
		return !matched
	})
}

func snapshotsOf(t *testing.T, d vfs.FS) []string { return filesIn(t, d, snapdir.Pattern) }

func TestCloseSnapshotSparesReplay(t *testing.T) {
	d := vfstest.NewFaults(vfstest.NewMem())
	logged := oracle.DefaultLog(t)
	s := openOn(t, d, store.Options{})
	writeLongLog(t, s, 0)
	want := digest(t, s)
	require.NoError(t, s.Close())

	segment := filesIn(t, d, "*.rlog")[0]
	d.Inject(func(c vfstest.Call) error {
		if c.Name == segment && (c.Op == vfstest.OpRead || c.Op == vfstest.OpReadAt) {
			return errors.New("Open has read the log before the snapshot")
		}
		return nil
	})
	s = openOn(t, d, store.Options{})
	require.Equal(t, want, digest(t, s))
	require.Zero(t, s.Recovered().Log.Records)
	require.Empty(t, logged.String())
}

func TestCloseSnapshotNeedsLongLog(t *testing.T) {
	for name, c := range map[string]struct {
		durability store.Durability
		use        func(t *testing.T, s *store.Store)
		snapshots  int
	}{
		"turned off":  {durability: store.Durability{NoCloseSnapshot: true}},
		"no rewrites": {durability: store.Durability{GrowthPercent: -1}},
		"SHUTDOWN NOSAVE": {use: func(t *testing.T, s *store.Store) {
			c, err := oracle.Dial(serveNode(t, s).Addr, 2)
			require.NoError(t, err)
			defer c.Close()
			_, _ = c.Do("SHUTDOWN", "NOSAVE")
		}},
		"short log": {snapshots: 1, use: func(t *testing.T, s *store.Store) {
			require.NoError(t, s.Save(t.Context()))
			require.NoError(t, setNoise(t.Context(), s, 0, 0, 900_000))
		}},
		"short log for the data": {snapshots: 1, use: func(t *testing.T, s *store.Store) {
			require.NoError(t, setNoise(t.Context(), s, -1, 0, 6<<20))
			require.NoError(t, s.Save(t.Context()))
			writeLongLog(t, s, 1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			d := vfstest.NewMem()
			s := openOn(t, d, store.Options{Durability: c.durability})
			writeLongLog(t, s, 0)
			if c.use != nil {
				c.use(t, s)
			}
			require.NoError(t, s.Close())
			require.Len(t, snapshotsOf(t, d), c.snapshots)
		})
	}
}

// TestCloseSnapshotCountsReplayedLog checks that a program that only reads pays for a long log only once.
func TestCloseSnapshotCountsReplayedLog(t *testing.T) {
	d := vfstest.NewMem()
	s := openOn(t, d, store.Options{Durability: store.Durability{NoCloseSnapshot: true}})
	writeLongLog(t, s, 0)
	s = reopenOn(t, reopenOn(t, s, d), d)
	require.Zero(t, s.Recovered().Log.Records)

	before := snapshotsOf(t, d)
	require.NoError(t, s.Close())
	require.Equal(t, before, snapshotsOf(t, d))
}

func TestCloseSnapshotDeletesNoHistory(t *testing.T) {
	for _, saves := range []bool{false, true} {
		dir := t.TempDir()
		d, err := vfs.OS(dir)
		require.NoError(t, err)

		digests := map[int64]string{}
		var base []string
		for run := range 4 {
			s := open(t, dir, store.Durability{})
			writeLongLog(t, s, 2*run)
			if saves && run == 0 {
				require.NoError(t, s.Save(t.Context()))
				base = snapshotsOf(t, d)
				writeLongLog(t, s, 100)
			}
			digests[s.PersistenceStatus().Position] = digest(t, s)
			writeLongLog(t, s, 2*run+1)
			require.NoError(t, s.Close())

			// Each Close replaces the snapshot of the previous one.
			all := snapshotsOf(t, d)
			require.True(t, slices.Equal(base, all[:len(all)-1]), "snapshots %q, want %q and one more", all, base)
		}

		for position, want := range digests {
			var past *store.Store
			if saves {
				file, openErr := os.Open(path.Join(dir, base[0]))
				require.NoError(t, openErr)
				past, err = store.OpenPast(t.Context(), file, store.Point{Position: position}, store.Options{}, os.DirFS(dir))
				require.NoError(t, file.Close())
			} else {
				past, err = store.OpenPast(t.Context(), nil, store.Point{Position: position}, store.Options{}, os.DirFS(dir))
			}
			require.NoError(t, err)
			require.Equal(t, want, digest(t, past))
			require.NoError(t, past.Close())
		}

		// The ordinary rewrite deletes the old files.
		s := open(t, dir, store.Durability{})
		require.NoError(t, s.Save(t.Context()))
		require.NoError(t, s.Close())
		require.Len(t, snapshotsOf(t, d), 1)
		require.Len(t, filesIn(t, d, "*.rlog"), 1)
	}
}

// TestCloseSnapshotKeepsOrdinarySnapshot has a log that reaches back before a snapshot, because its segments cannot be
// deleted.
func TestCloseSnapshotKeepsOrdinarySnapshot(t *testing.T) {
	d := vfstest.NewFaults(vfstest.NewMem())
	d.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpRemove && strings.HasSuffix(c.Name, ".rlog") {
			return os.ErrPermission
		}
		return nil
	})
	s := openOn(t, d, store.Options{Logger: new(oracle.LogBuffer).Logger()})
	writeLongLog(t, s, 0)
	require.NoError(t, s.Save(t.Context()))
	writeLongLog(t, s, 1)
	require.NoError(t, s.Close())
	require.Len(t, snapshotsOf(t, d), 2)
}

// TestCloseSnapshotsDoNotLetSegmentsPileUp runs a program whose every run ends with a snapshot.
func TestCloseSnapshotsDoNotLetSegmentsPileUp(t *testing.T) {
	testenv.Sequential(t)
	d := vfstest.NewMem()
	for run := range 40 {
		s := openOn(t, d, store.Options{})
		writeLongLog(t, s, run)
		require.NoError(t, s.Close())
	}
	require.Less(t, len(filesIn(t, d, "*.rlog")), 20)
}

// TestCloseSnapshotSurvivesFaults fails each call of Close to the file system in turn, and cuts the power there.
func TestCloseSnapshotSurvivesFaults(t *testing.T) {
	prepared := vfstest.NewMem()
	s := openOn(t, prepared, store.Options{})
	writeLongLog(t, s, 0)
	require.NoError(t, s.Close())
	s = openOn(t, prepared, store.Options{Durability: store.Durability{NoCloseSnapshot: true}})
	writeLongLog(t, s, 1)
	want := digest(t, s)
	require.NoError(t, s.Close())

	warnings := 0
	for n, failed := 1, true; failed; n++ {
		mem := prepared.Clone()
		d := vfstest.NewFaults(mem)
		logged := new(oracle.LogBuffer)
		s := openOn(t, d, store.Options{Logger: logged.Logger()})
		var crashed *vfstest.Mem
		var call vfstest.Call
		d.Inject(func(c vfstest.Call) error {
			if c.N != n {
				return nil
			}
			call = c
			crashed = mem.Clone().Crash(rand.New(rand.NewPCG(1, uint64(n))))
			return errors.New("injected")
		})
		err := s.Close()
		if strings.HasPrefix(call.Name, "snapshot") {
			require.NoError(t, err, "%v", call)
		}
		warnings += logged.Count("snapshot at Close failed")

		if failed = crashed != nil; failed {
			for _, after := range []*vfstest.Mem{crashed, mem.Kill()} {
				s := openOn(t, after, store.Options{Durability: store.Durability{NoCloseSnapshot: true}})
				require.Equal(t, want, digest(t, s), "%v", call)
				require.NoError(t, s.Close())
			}
		}
	}
	require.Greater(t, warnings, 3)
}

func TestCloseSnapshotFollowsSyncAndTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		d := vfstest.NewFaults(mem)
		s := openOn(t, d, store.Options{Durability: store.Durability{Sync: store.SyncNever}})
		for i := range 200 {
			require.NoError(t, setNoise(t.Context(), s, i, 0, 100_000))
		}
		want := digest(t, s)

		// The disk is too slow for the snapshot. The power fails when it begins.
		var crashed *vfstest.Mem
		d.Inject(func(c vfstest.Call) error {
			if !strings.HasPrefix(c.Name, "snapshot") {
				return nil
			}
			if c.Op == vfstest.OpCreate {
				crashed = mem.Clone().Crash(rand.New(rand.NewPCG(1, 2)))
				time.Sleep(6 * time.Second)
			}
			return nil
		})
		require.NoError(t, s.Close())
		require.Empty(t, filesIn(t, d, "snapshot*"))
		require.Equal(t, want, digest(t, openOn(t, crashed, store.Options{})))
	})
}

func TestCloseSnapshotNeedsRoom(t *testing.T) {
	mem := vfstest.NewMem()
	s := openOn(t, mem, store.Options{})
	writeLongLog(t, s, 0)
	mem.SetLimit(4 << 20)
	require.NoError(t, s.Close())
	require.Empty(t, snapshotsOf(t, mem))
}

// TestHistoryBeforeCloseSnapshotGivesWayOnFullDisk fills the disk while the store is open, so that no rewrite fits.
func TestHistoryBeforeCloseSnapshotGivesWayOnFullDisk(t *testing.T) {
	onVolumes(t, 64<<20, func(t *testing.T, d vfs.FS) {
		s := openOn(t, d, store.Options{})
		for version := range 6 {
			writeLongLog(t, s, version)
		}
		require.NoError(t, s.Close())
		s = openOn(t, d, store.Options{Logger: new(oracle.LogBuffer).Logger()})
		oldest := filesIn(t, d, "*.rlog")[0]
		fillWithFile(t, d)
		requireResumes(t, s)
		require.Eventually(t, func() bool {
			_ = setNoise(t.Context(), s, 0, 0, 10_000)

			// A listing during a rewrite can miss both the new segment and the old one.
			segments := filesIn(t, d, "*.rlog")
			return len(segments) > 0 && segments[0] != oldest && s.PersistenceStatus().LogErr == nil
		}, testenv.HangTimeout, 5*time.Millisecond)
		reopenOn(t, s, d)
	})
}

func TestReplicaResumesAfterCloseSnapshot(t *testing.T) {
	primary := openOn(t, vfstest.NewMem(), store.Options{})
	p := serveNode(t, primary)
	p.Must("CONFIG SET repl-backlog-size 8mb")
	d := vfstest.NewMem()
	for run := range 2 {
		replica := openOn(t, d, store.Options{Follower: true})
		require.Zero(t, replica.Recovered().Log.Records)
		r := serveNode(t, replica)
		r.Follow(p.Addr)
		r.CatchUp(p)
		writeLongLog(t, primary, run)
		r.CatchUp(p)
		require.Equal(t, digest(t, primary), digest(t, replica))
		require.NoError(t, replica.Close())
		require.NoError(t, setNoise(t.Context(), primary, -1, run, 10))
	}
	require.Equal(t, 1, p.Number("sync_full"))
}

func TestCloseTakesNoSnapshotWithCustomBackend(t *testing.T) {
	d := vfstest.NewMem()
	backends := store.Durability{Snapshots: snapdir.New(d, snapdir.Options{}), Log: new(persist.MemoryLog)}
	s, err := store.OpenBackend(t.Context(), store.Options{Durability: backends})
	require.NoError(t, err)
	writeLongLog(t, s, 0)
	require.NoError(t, s.Close())
	require.Empty(t, snapshotsOf(t, d))
}
