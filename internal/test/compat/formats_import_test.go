package compat

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestImportedStores opens the directory that each released version has taken over from Redis, with ImportFrom still
// set. The import must not be repeated.
func TestImportedStores(t *testing.T) {
	for _, sample := range samplePaths(t, "imported", importSample) {
		t.Run(releaseOf(sample), func(t *testing.T) {
			dir := copyOf(t, sample)
			require.FileExists(t, filepath.Join(dir, "dump.rdb"))
			require.EqualValues(t, 43, visit(t, dir))
			require.EqualValues(t, 44, visit(t, dir))
		})
	}
}

// importSample takes over dir, in which .ci/keep has let Redis save a counter of 41.
func importSample(t *testing.T, dir string) { require.EqualValues(t, 42, visit(t, dir)) }

// visit opens the store in dir, increments its counter, and closes it.
func visit(t *testing.T, dir string) int64 {
	s, err := store.Open(dir, store.Options{Durability: store.Durability{ImportFrom: store.RedisData("dump.rdb")}})
	require.NoError(t, err)
	visits, err := types.NewCounter(s, "visits").Add(t.Context(), 1)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	return visits
}
