package wal

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

// sample writes a segment of version 1, with ten records and a mark.
func sample(t *testing.T) (name string, content []byte) {
	t.Helper()
	m := vfstest.NewMem()
	l := begin(t, m, Options{}, 1700)
	for at := int64(1701); at <= 1710; at += 5 {
		require.NoError(t, l.Append(records(at, at+4)))
		require.NoError(t, l.Sync())
	}
	require.NoError(t, l.Close())
	name = logs(t, m)[0]
	return name, read(t, m, name)
}

// TestFilesOfVersion1StayReadable reads a golden file of format version 1, which must never be regenerated.
func TestFilesOfVersion1StayReadable(t *testing.T) {
	name, _ := sample(t)
	b, err := os.ReadFile("testdata/version1.rlog")
	require.NoError(t, err)
	m := vfstest.NewMem()
	put(t, m, name, b)
	got, found, err := replay(t, m, 1700)
	require.NoError(t, err)
	require.Zero(t, found.Torn)
	require.Equal(t, records(1701, 1710), got)
}

// TestVersion1MatchesGoldenFile checks that the layout does not change without a new version number.
func TestVersion1MatchesGoldenFile(t *testing.T) {
	_, content := sample(t)
	b, err := os.ReadFile("testdata/version1.rlog")
	require.NoError(t, err)
	require.Equal(t, b, content)
}
