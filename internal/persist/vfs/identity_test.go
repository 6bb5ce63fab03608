package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// scriptedFile is a descriptor whose Stat returns the given results in order, and then repeats the last.
type scriptedFile struct {
	infos []fs.FileInfo
	err   error
}

func (f *scriptedFile) Close() error { return nil }

func (f *scriptedFile) Stat() (fs.FileInfo, error) {
	if f.err != nil {
		return nil, f.err
	}
	info := f.infos[0]
	if len(f.infos) > 1 {
		f.infos = f.infos[1:]
	}
	return info, nil
}

// TestIdentityFollowsDescriptor simulates a file system that changes the number of an open file, as exFAT does under
// macOS. The numbers are those of other files.
func TestIdentityFollowsDescriptor(t *testing.T) {
	dir := t.TempDir()
	number := func(name string) fs.FileInfo {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte("x"), 0o600))
		info, err := statIdentity(path)
		require.NoError(t, err)
		return info
	}
	first := number("first")
	second := number("second")
	current := number("current")

	for name, c := range map[string]struct {
		file     scriptedFile
		size     int64
		replaced bool
	}{
		"renumbered":                  {file: scriptedFile{infos: []fs.FileInfo{current}}, size: 1},
		"renumbered during the check": {file: scriptedFile{infos: []fs.FileInfo{second, current}}, size: 1},
		"renumbered and resized":      {file: scriptedFile{infos: []fs.FileInfo{current}}, size: 2, replaced: true},
		"renumbered and replaced":     {file: scriptedFile{infos: []fs.FileInfo{second}}, size: 1, replaced: true},
		"replaced":                    {file: scriptedFile{infos: []fs.FileInfo{first}}, size: 1, replaced: true},
		"replaced on an NFS server":   {file: scriptedFile{err: syscall.ESTALE}, size: 1, replaced: true},
		"I/O error":                   {file: scriptedFile{err: syscall.EIO}, size: 1},
	} {
		t.Run(name, func(t *testing.T) {
			id := identity{info: first, open: &c.file}
			require.Equal(t, c.replaced, id.isReplaced(filepath.Join(dir, "current"), c.size))
			require.True(t, id.isReplaced(filepath.Join(dir, "missing"), c.size))
		})
	}
}
