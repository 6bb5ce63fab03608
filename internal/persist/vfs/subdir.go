package vfs

import (
	"os"
	"path/filepath"
)

// Subdir returns an FS for the named subdirectory of the absolute path parent, and creates it if necessary. Unlike
// [OS], it fails if parent does not exist, and syncs nothing: the subdirectory is durable only after SyncDir(parent).
func Subdir(parent, name string) (FS, error) {
	if err := checkName("mkdir", name); err != nil {
		return nil, err
	}
	dir := filepath.Join(parent, name)
	if err := os.Mkdir(dir, dirMode); err == nil {
		inheritDirAccess(dir)
	} else if !isDir(dir) {
		return nil, err
	}
	return &osFS{dir: dir}, nil
}

// SyncDir makes the entries of the operating system directory dir durable.
func SyncDir(dir string) error { return syncDir(pathDir(dir)) }

// Retry calls op. On Windows it repeats op for about four seconds while another program has its file open.
func Retry(op func() error) error { return retry(op) }
