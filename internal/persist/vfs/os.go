package vfs

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
)

// Permissions of new directories and files, before the umask: full access for the owner, read access for the group,
// and none for others. A file that replaces another inherits its permissions. See also inheritAccess.
const (
	dirMode  = 0o750
	fileMode = 0o640
)

// osFS implements FS for an operating system directory.
type osFS struct {
	dir    string
	locked atomic.Pointer[lockedDir] // nil unless the directory is locked
}

// OS returns an FS for the operating system directory dir, which it durably creates, with its parents, if
// necessary. If dir is read-only, its files can be read and modifications fail. It rejects the paths that
// [CheckDirPath] rejects.
//
// While the FS holds a lock, it uses the directory that it locked, whatever happens to the path. If the directory or
// the lock file is no longer at its path, modifications and syncs fail with ErrReplaced. Files must not stay open
// while that lock is taken or released.
func OS(dir string) (FS, error) {
	if err := CheckDirPath(dir, Remedies{}); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(dir) // the working directory may change later
	if err != nil {
		return nil, err
	}
	if err := makeDir(dir); err != nil {
		return nil, err
	}
	return &osFS{dir: dir}, nil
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
	if err := os.Mkdir(dir, dirMode); err == nil {
		inheritDirAccess(dir)
	} else if !isDir(dir) { // it may have been created concurrently
		return err
	}
	return syncDir(pathDir(above))
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// handle returns the means of accessing the directory, and the state of its lock, which is nil if it is not locked.
func (d *osFS) handle() (dirHandle, *lockedDir) {
	if l := d.locked.Load(); l != nil {
		return l.root, l
	}
	return pathDir(d.dir), nil
}

// modify is like handle for the operation op, which changes the named files. It returns an error if a name is
// invalid or the lock no longer protects the directory.
func (d *osFS) modify(op string, names ...string) (dirHandle, *lockedDir, error) {
	for _, name := range names {
		if err := checkName(op, name); err != nil {
			return nil, nil, err
		}
	}
	h, l := d.handle()
	return h, l, l.checkLock()
}

func (d *osFS) Create(name string) (File, error) {
	h, l, err := d.modify("create", name)
	if err != nil {
		return nil, err
	}
	f, err := create(h, name)
	if err != nil {
		return nil, err
	}
	l.untrack(name).release() // an earlier file of that name, which another program removed
	tracked, err := l.track(name)
	if err != nil {
		return nil, errors.Join(err, f.Close(), h.Remove(name))
	}
	return &osFile{file: f, tracked: tracked}, nil
}

// create creates the named file, which must not exist.
func create(dir dirHandle, name string) (*os.File, error) {
	f, err := dir.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, fileMode)
	if err == nil {
		inheritAccess(dir, f)
	}
	return f, err
}

func (d *osFS) Open(name string) (File, error) {
	if err := checkName("open", name); err != nil {
		return nil, err
	}
	h, l := d.handle()
	defer l.lockNames()()
	var f *os.File
	readOnly := retry(func() (err error) {
		f, err = h.OpenFile(name, os.O_RDWR, 0)
		return err
	})
	if readOnly != nil { // for example, a backup on a read-only mount
		var err error
		if f, err = openToRead(h, name); err != nil {
			return nil, err
		}
		if info, err := f.Stat(); err != nil || info.IsDir() {
			_ = f.Close() // nothing was written
			return nil, readOnly
		}
	}
	tracked, err := l.track(name)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &osFile{file: f, readOnly: readOnly, tracked: tracked}, nil
}

// openToRead opens the named file read-only. Unlike an os.Root, it follows a symbolic link out of the directory.
func openToRead(dir dirHandle, name string) (*os.File, error) {
	if info, err := dir.Lstat(name); err == nil && info.Mode()&fs.ModeSymlink != 0 {
		dir = pathDir(dir.Name())
	}
	return dir.OpenFile(name, os.O_RDONLY, 0)
}

func (d *osFS) Remove(name string) error {
	h, l, err := d.modify("remove", name)
	if err != nil {
		return err
	}
	defer l.lockNames()()
	l.untrack(name).release() // NFS and FUSE would only hide a file that is still open
	return retry(func() error { return h.Remove(name) })
}

func (d *osFS) Rename(from, to string) error {
	h, l, err := d.modify("rename", from, to)
	if err != nil {
		return err
	}
	copyPermissions(h, from, to)
	defer l.lockNames()()
	moved := l.untrack(from)
	replaced := l.untrack(to)

	// SMB cannot replace an open file, and FUSE does not replace it atomically.
	replaced.release()
	if err := retry(func() error { return h.Rename(from, to) }); err != nil {
		moved.trackAs(from)
		replaced.reopen(to)
		replaced.trackAs(to)
		return err
	}

	// Windows holds no descriptor, and on FAT a file's ID is the location of its directory entry.
	if runtime.GOOS == "windows" {
		moved.reopen(to)
	}
	moved.trackAs(to)
	return nil
}

func (d *osFS) Link(from, to string) error {
	h, l, err := d.modify("link", from, to)
	if err != nil {
		return err
	}
	err = h.Link(from, to)
	if err == nil && l != nil {
		l.hasLinks.Store(true)
	}
	return err
}

func (d *osFS) List() ([]string, error) {
	h, l := d.handle()
	names, err := list(h)
	if err != nil {
		return nil, cmp.Or(l.checkLock(), err)
	}
	return names, nil
}

// list returns the sorted names of the files in dir.
func list(dir dirHandle) (names []string, err error) {
	f, err := dir.OpenFile(".", os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	entries, err := f.ReadDir(-1)
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names, errors.Join(err, f.Close())
}

func (d *osFS) Sync() error {
	h, _, err := d.modify("sync")
	if err != nil {
		return err
	}
	return syncDir(h)
}
