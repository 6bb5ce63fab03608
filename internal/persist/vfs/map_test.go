package vfs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
)

// mapFile maps a new file in a temporary directory.
func mapFile(t *testing.T, size int) (memory []byte, path string) {
	t.Helper()
	dir := t.TempDir()
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	m, ok := d.(vfs.Mapper)
	if !ok {
		t.Skip("this system does not support memory-mapped files")
	}
	memory, done, err := m.Map("mapped", 0, size)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, done.Close()) })
	_, _, err = m.Map("mapped", 0, size)
	require.ErrorIs(t, err, fs.ErrExist)
	for name, from := range map[string]int{"../mapped": 0, "mapped": 2 * size} {
		_, _, err = m.Map(name, from, size)
		require.ErrorIs(t, err, fs.ErrInvalid)
	}
	return memory, filepath.Join(dir, "mapped")
}

// TestMappedFile checks that stores to the mapping are visible to readers of the file without a system call.
func TestMappedFile(t *testing.T) {
	memory, path := mapFile(t, vfs.PageSize)
	require.Equal(t, make([]byte, vfs.PageSize), memory)
	d, err := vfs.OS(filepath.Dir(path))
	require.NoError(t, err)
	more, done, err := d.(vfs.Mapper).Map(filepath.Base(path), vfs.PageSize, 2*vfs.PageSize)
	require.NoError(t, err)
	require.True(t, vfs.Guarded(func() {
		copy(memory[5000:], "stored")
		copy(more[5000:], "too")
	}))
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, slices.Concat(memory, more), b)
	require.Equal(t, "stored", string(b[5000:5006]))
	require.NoError(t, done.Close())
}

// TestGuardedSurvivesTruncatedMapping checks that Guarded recovers from memory faults but not from other panics.
func TestGuardedSurvivesTruncatedMapping(t *testing.T) {
	memory, path := mapFile(t, 1<<20)
	err := os.Truncate(path, 0)
	if err != nil && runtime.GOOS == "windows" {
		t.Skip("Windows does not truncate a mapped file")
	}
	require.NoError(t, err)
	require.False(t, vfs.Guarded(func() { copy(memory[100_000:], make([]byte, 50_000)) }))
	require.False(t, vfs.Guarded(func() { memory[0] = 1 }))
	require.Panics(t, func() { vfs.Guarded(func() { panic("a mistake") }) })
	i := len(memory)
	require.Panics(t, func() { vfs.Guarded(func() { _ = memory[i] }) })
}
