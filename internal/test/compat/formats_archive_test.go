package compat

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/appendlog"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
)

// TestStoredArchive opens each moment of a store that has archived its log. The sample has a backup after hour 0, and
// a data directory whose log was rewritten before the last hour, so only the archive has the hours in between.
func TestStoredArchive(t *testing.T) {
	sample := samplePaths(t, "archived", archiveSample)[0]
	archive := os.DirFS(filepath.Join(sample, "archive"))
	data := os.DirFS(filepath.Join(sample, "data"))
	base := filepath.Join(sample, "base.backup")

	_, err := store.OpenPast(t.Context(), open(t, base), store.Point{Time: afterHour(1)}, store.Options{}, data)
	require.ErrorIs(t, err, persist.ErrGap, "expected this moment to need the archive")

	for hour := range lastHour + 1 {
		moment := store.Point{Time: afterHour(hour)}
		s, err := store.OpenPast(t.Context(), open(t, base), moment, store.Options{}, archive, data)
		require.NoError(t, err)
		requireHoursAndClose(t, s, hour)
	}
}

func archiveSample(t *testing.T, root string) {
	archive, err := appendlog.ArchiveTo(filepath.Join(root, "archive"))
	require.NoError(t, err)
	clock := redistest.NewClock(sampleTime)
	s, err := store.Open(filepath.Join(root, "data"), store.Options{Clock: clock, Durability: store.Durability{Archive: archive}})
	require.NoError(t, err)
	appendHour(t, s, 0)
	base, err := os.Create(filepath.Join(root, "base.backup"))
	require.NoError(t, err)
	_, err = s.Backup(t.Context(), base)
	require.NoError(t, err)
	require.NoError(t, base.Close())

	for hour := 1; hour <= lastHour; hour++ {
		clock.Advance(time.Hour)
		appendHour(t, s, hour)
		if hour < lastHour {
			require.NoError(t, s.Save(t.Context()))
			time.Sleep(time.Second)
		}
	}
	require.NoError(t, s.Close())
}
