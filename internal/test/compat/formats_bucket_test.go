package compat

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

// The samples of point-in-time recovery have a list to which the numbers from 0 to lastHour were appended, each that
// many hours after sampleTime.
const lastHour = 3

func hours(s *store.Store) types.List[int] { return types.NewList[int](s, "hours") }

// afterHour returns a moment between the writes of hour and of the next.
func afterHour(hour int) time.Time {
	return sampleTime.Add(time.Duration(hour)*time.Hour + time.Minute)
}

func appendHour(t *testing.T, s *store.Store, hour int) {
	_, err := hours(s).PushBack(t.Context(), hour)
	require.NoError(t, err)
}

// requireHoursAndClose checks that the list in s ends with the given hour.
func requireHoursAndClose(t *testing.T, s *store.Store, last int) {
	t.Helper()
	var want []int
	for hour := range last + 1 {
		want = append(want, hour)
	}
	got, err := hours(s).Range(t.Context(), 0, -1)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.NoError(t, s.Close())
}

// TestStoredBuckets reads, restores and continues the continuous backup of each released version.
func TestStoredBuckets(t *testing.T) {
	for _, sample := range samplePaths(t, "backed-up", bucketSample) {
		t.Run(releaseOf(sample)+"/every moment", func(t *testing.T) { requireMoments(t, sample, lastHour) })

		// The first continues the backup from its own directory, and the second restores an empty one.
		for _, dir := range []string{"data", "empty"} {
			t.Run(releaseOf(sample)+"/"+dir, func(t *testing.T) {
				root := copyOf(t, sample)
				s := openBackedUp(t, root, dir, lastHour+1)
				appendHour(t, s, lastHour+1)
				requireHoursAndClose(t, s, lastHour+1)
				requireMoments(t, root, lastHour+1)
			})
		}
	}
}

// bucketSample writes the directories data and bucket into root. The store is opened once for each hour. It has no
// backup in the first, so the bucket has that hour in a snapshot, and the others in its log.
func bucketSample(t *testing.T, root string) {
	require.NoError(t, os.MkdirAll(filepath.Join(root, "bucket"), 0o755))
	s, err := store.Open(filepath.Join(root, "data"), store.Options{Clock: redistest.NewClock(sampleTime)})
	require.NoError(t, err)
	appendHour(t, s, 0)
	require.NoError(t, s.Close())

	for hour := range lastHour + 1 {
		s := openBackedUp(t, root, "data", hour)
		require.NoError(t, s.SyncBackup(t.Context()))
		if hour > 0 {
			appendHour(t, s, hour)
		}
		require.NoError(t, s.Close())
	}
}

// TestAbandonedBuckets takes over the backup that each released version has left without closing it. Its bucket has a
// heartbeat, and its directory has a marker, whose fingerprint shows that the sample is a copy.
func TestAbandonedBuckets(t *testing.T) {
	for _, sample := range samplePaths(t, "abandoned", abandonedSample) {
		for _, dir := range []string{"data", "empty"} {
			t.Run(releaseOf(sample)+"/"+dir, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					root := copyOf(t, sample)
					require.FileExists(t, filepath.Join(root, "data", "BACKUP"))
					stored := heartbeats(t, root)
					require.NotEmpty(t, stored)

					_, err := store.Open(filepath.Join(root, dir), backedUp(root, 1))
					require.ErrorIs(t, err, persist.ErrLocked)

					s := takeOver(t, root, dir, 1)
					appendHour(t, s, 1)
					time.Sleep(time.Minute)
					require.NotContains(t, heartbeats(t, root), stored[0], "expected the stored heartbeat to be replaced")
					requireHoursAndClose(t, s, 1)
					requireMoments(t, root, 1)
				})
			})
		}
	}
}

// abandonedSample copies the directories data and bucket of an idle store into root.
func abandonedSample(t *testing.T, root string) {
	synctest.Test(t, func(t *testing.T) {
		live := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(live, "bucket"), 0o755))
		s := takeOver(t, live, "data", 0)
		appendHour(t, s, 0)
		time.Sleep(time.Minute)
		synctest.Wait()
		require.NoError(t, os.CopyFS(root, os.DirFS(live)))
		require.NoError(t, s.Close())
	})
}

func heartbeats(t *testing.T, root string) []string {
	synctest.Wait()
	paths, err := filepath.Glob(filepath.Join(root, "bucket", "heartbeats", "*"))
	require.NoError(t, err)
	return paths
}

// takeOver is like openBackedUp, with the option TakeOver.
func takeOver(t *testing.T, root, dir string, hour int) *store.Store {
	o := backedUp(root, hour)
	o.Backup.TakeOver = true
	s, err := store.Open(filepath.Join(root, dir), o)
	require.NoError(t, err)
	return s
}

// openBackedUp opens the directory dir of root at the given hour, with a backup to the bucket in root.
func openBackedUp(t *testing.T, root, dir string, hour int) *store.Store {
	s, err := store.Open(filepath.Join(root, dir), backedUp(root, hour))
	require.NoError(t, err)
	return s
}

func backedUp(root string, hour int) store.Options {
	return store.Options{
		Clock:      redistest.NewClock(sampleTime.Add(time.Duration(hour) * time.Hour)),
		Durability: store.Durability{Backup: store.Backup{To: bucket.Dir(filepath.Join(root, "bucket"))}},
	}
}

// requireMoments checks that the bucket in root is intact, and has the state after each hour up to last.
func requireMoments(t *testing.T, root string, last int) {
	b := bucket.Dir(filepath.Join(root, "bucket"))
	_, err := bucket.Verify(t.Context(), b)
	require.NoError(t, err)
	for hour := range last + 1 {
		s, err := store.OpenBackup(t.Context(), b, store.Point{Time: afterHour(hour)}, store.Options{})
		require.NoError(t, err)
		requireHoursAndClose(t, s, hour)
	}
}
