package vfs

import (
	"io"
	"os"
	"path/filepath"
)

// Permissions of new directories and files, before the umask: full access for the owner, read access for the group,
// and none for others. A file that replaces another inherits its permissions.
const (
	dirMode  = 0o750
	fileMode = 0o640
)

// osFS implements FS for an operating system directory.
type osFS struct{ dir string }

// OS returns an FS for the operating system directory dir, which it durably creates, with its parents, if
// necessary. If dir is read-only, its files can be read and modifications fail.
func OS(dir string) (FS, error) {
	dir, err := filepath.Abs(dir) // the working directory may change later
	if err != nil {
		return nil, err
	}
	if err := makeDir(dir); err != nil {
		return nil, err
	}
	return osFS{dir}, nil
}

// makeDir creates dir and any missing parents. It syncs the parent of each new directory to make it durable.
func makeDir(dir string) error {
	if isDir(dir) {
		return nil
	}
	above := filepath.Dir(dir)
	if above != dir {
		if err := makeDir(above); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, dirMode); err != nil && !isDir(dir) { // it may have been created concurrently
		return err
	}
	return syncDir(above)
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (d osFS) path(name string) string { return filepath.Join(d.dir, name) }

func (d osFS) Create(name string) (File, error) {
	if err := checkName("create", name); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(d.path(name), os.O_RDWR|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return nil, err
	}
	return &osFile{f: f}, nil
}

func (d osFS) Open(name string) (File, error) {
	if err := checkName("open", name); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(d.path(name), os.O_RDWR, 0)
	if err == nil {
		return &osFile{f: f}, nil
	}
	return openToRead(d.path(name), err)
}

// openToRead opens path read-only, for example a backup on a read-only mount. reason is the error that prevented
// opening it for writing. Writes to the returned file fail with that error.
func openToRead(path string, reason error) (File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || info.IsDir() {
		_ = f.Close() // nothing was written
		return nil, reason
	}
	return &osFile{f: f, readOnly: reason}, nil
}

func (d osFS) Remove(name string) error {
	if err := checkName("remove", name); err != nil {
		return err
	}
	return os.Remove(d.path(name))
}

func (d osFS) Rename(from, to string) error {
	if err := checkNames("rename", from, to); err != nil {
		return err
	}
	copyPermissions(d.path(from), d.path(to))
	return os.Rename(d.path(from), d.path(to))
}

func (d osFS) Link(from, to string) error {
	if err := checkNames("link", from, to); err != nil {
		return err
	}
	return os.Link(d.path(from), d.path(to))
}

func (d osFS) List() ([]string, error) {
	entries, err := os.ReadDir(d.dir) // sorted by name
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

func (d osFS) Sync() error { return syncDir(d.dir) }

func (d osFS) Lock(name string) (io.Closer, error) {
	if err := checkName("lock", name); err != nil {
		return nil, err
	}
	return lock(d.path(name))
}
