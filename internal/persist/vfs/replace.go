package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ReplaceFile atomically and durably replaces the content of the file at path with the output of write.
// The old content stays in place until all of the new content is on disk.
//
// In other respects it acts like cp: it follows symbolic links, preserves the mode and owner of an existing file,
// refuses a file that the process may not write, and writes directly to a device or a pipe.
// A new file has mode 0600.
func ReplaceFile(path string, write func(io.Writer) error) error {
	return replaceFile(path, false, write)
}

// ReplaceManagedFile is like ReplaceFile, for a file that only the caller writes, one call at a time. It always uses
// path+".tmp" as the temporary file, and so cleans up after a crash. It also creates missing directories and replaces
// a read-only file. A new file has the same mode as the files of [OS].
func ReplaceManagedFile(path string, write func(io.Writer) error) error {
	return replaceFile(path, true, write)
}

func replaceFile(path string, managed bool, write func(io.Writer) error) error {
	old, err := os.Stat(path) // also detects a cycle of links
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	target := followLinks(path)
	if old != nil {
		if !old.Mode().IsRegular() || !leadsTo(path, target) {
			return writeInPlace(path, write)
		}
	}
	if old != nil && !managed {
		f, err := os.OpenFile(target, os.O_WRONLY, 0) // a rename would bypass the file's permissions
		if err != nil {
			return err
		}
		_ = f.Close() // nothing was written
	}

	dir, name := filepath.Split(target)
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	dir = filepath.Clean(dir)
	if managed {
		if err := makeDir(dir); err != nil {
			return err
		}
	}

	f, err := createTemp(dir, name, managed, old == nil)
	if err != nil {
		return err
	}
	err = write(f)
	if err == nil && old != nil {
		if !managed {
			err = f.Chmod(old.Mode().Perm()) // copyPermissions would ignore a failure
		}

		// This precedes the sync, so that the mode and owner are durable too.
		copyPermissions(pathDir(dir), filepath.Base(f.Name()), name)
	}

	// Without this sync, a power failure could persist the rename but not the content.
	if err == nil {
		err = f.Sync()
	}

	t := AtomicName{FS: &osFS{dir: dir}, Name: name}
	temp := filepath.Base(f.Name())
	if !managed {
		t.FS = writeOnlyDir{t.FS}
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = t.Replace(temp)
	}
	if err != nil {
		_ = t.FS.Remove(temp) // it may have been renamed

		// If the rollback has failed, the backup link may be the only name of the old content.
		if !t.Needs(temp + backupSuffix) {
			_ = t.FS.Remove(temp + backupSuffix)
		}
	}
	return err
}

// createTemp creates the temporary file that will replace the named file. If that file exists, its contents may be
// private, so the temporary file is at first accessible only to its owner.
func createTemp(dir, name string, managed, isNew bool) (*os.File, error) {
	if !managed {
		return os.CreateTemp(dir, name+".*.tmp")
	}
	path := filepath.Join(dir, name+".tmp")

	// A crash may have left these files.
	_ = os.Remove(path)
	_ = os.Remove(path + backupSuffix)

	if isNew {
		return create(pathDir(dir), name+".tmp")
	}
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

// writeOnlyDir is a directory that the process may lack the permission to read, and therefore to sync.
type writeOnlyDir struct{ FS }

func (d writeOnlyDir) Sync() error {
	if err := d.FS.Sync(); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}

// followLinks returns the path that a chain of symbolic links leads to. That path may not exist: a link may dangle,
// and a link in /proc may refer to a file that has no name.
func followLinks(path string) string {
	for {
		to, err := os.Readlink(path)
		if err != nil {
			return path
		}
		if !filepath.IsAbs(to) {
			dir, _ := filepath.Split(path)
			to = dir + to // not cleaned, because ".." may follow a link
		}
		path = to
	}
}

// leadsTo reports whether target, the result of followLinks, is a name of the regular file at path.
func leadsTo(path, target string) bool {
	// On macOS and BSD, /dev/stdout leads to an entry of /dev/fd, which is neither a link nor replaceable.
	if filepath.Dir(target) == "/dev/fd" {
		return false
	}
	if path == target {
		return true
	}

	// The file is held open, so that its inode number cannot change during the comparison.
	f, err := os.Open(path)
	if err == nil {
		defer func() { _ = f.Close() }() // nothing was written
	}
	linked, linkErr := os.Stat(path)
	named, nameErr := os.Stat(target)
	return linkErr == nil && nameErr == nil && os.SameFile(linked, named)
}

// writeInPlace overwrites a file that cannot be replaced.
func writeInPlace(path string, write func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	err = write(f)
	return errors.Join(err, syncRegular(f), f.Close())
}

// A syncer is the part of an os.File that syncRegular uses.
type syncer interface {
	Stat() (fs.FileInfo, error)
	Sync() error
}

// syncRegular syncs f if it is a regular file. For pipes, terminals and other devices, each system has its own errors.
func syncRegular(f syncer) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return nil
	}

	// Some file systems, such as /proc, cannot sync regular files either.
	if err := f.Sync(); !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}
