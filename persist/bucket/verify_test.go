package bucket_test

import (
	"bytes"
	"flag"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

var sampleDir = flag.String("sample", "", "write a sample backup to this new `directory`")

// TestVersion1 reads a backup that has every kind of entry. The files must never change.
func TestVersion1(t *testing.T) {
	path := "testdata/version1"
	if *sampleDir != "" {
		path = *sampleDir
		require.NoError(t, os.Mkdir(path, 0o750))
		synctest.Test(t, func(t *testing.T) { writeSample(t, bucket.Dir(path)) })
	}

	began := time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)
	report, err := bucket.Verify(t.Context(), bucket.Dir(path))
	require.NoError(t, err)
	want := bucket.Report{
		Oldest: began, Newest: began.Add(27 * time.Hour), Position: 5, Gaps: 1, Closed: true, Snapshots: 2, Records: 4,
	}
	require.Equal(t, want, report)

	for hours, want := range map[int]string{0: "first", 24: "first", 25: "second", 26: "third", 27: "last"} {
		at := store.Point{Time: began.Add(time.Duration(hours) * time.Hour)}
		s, err := store.OpenBackup(t.Context(), bucket.Dir(path), at, store.Options{})
		require.NoError(t, err)
		got, _, err := types.NewString[string](s, "key").Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, got, "after %d hours", hours)
		require.NoError(t, s.Close())
	}
}

func writeSample(t *testing.T, b persist.Bucket) {
	o := store.Options{Durability: store.Durability{Backup: store.Backup{To: b}}, Logger: slog.New(slog.DiscardHandler)}
	s, err := store.Open(t.TempDir(), o)
	require.NoError(t, err)
	set := func(value string, then time.Duration) {
		require.NoError(t, types.NewString[string](s, "key").Set(t.Context(), value))
		require.NoError(t, s.SyncBackup(t.Context()))
		time.Sleep(then)
	}
	set("first", 25*time.Hour)
	set("second", time.Hour) // causes the daily snapshot
	set("third", time.Hour)

	var file bytes.Buffer
	_, err = s.Backup(t.Context(), &file)
	require.NoError(t, err)
	require.NoError(t, s.Restore(t.Context(), &file))
	require.NoError(t, s.SyncBackup(t.Context()))
	set("last", 0)
	require.NoError(t, s.Close())
}
