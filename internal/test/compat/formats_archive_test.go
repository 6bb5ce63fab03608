package compat

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// TestStoredArchive opens each moment of a store that has archived its log. The sample has a backup after hour 0, and
// a data directory whose log was rewritten before the last hour, so only the archive has the hours in between.
func TestStoredArchive(t *testing.T) {
	sample := "testdata/e8c63f24/archived" // the last release that wrote archives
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

	// The directory has the markers of archived segments, which no longer have a meaning.
	s, err := store.Open(copyOf(t, filepath.Join(sample, "data")), store.Options{})
	require.NoError(t, err)
	requireHoursAndClose(t, s, lastHour)
}
