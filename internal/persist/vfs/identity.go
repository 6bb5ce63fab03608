package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// An identity distinguishes a file or directory from any other that takes its path.
//
// A remembered inode number is not enough for that. FUSE and SMB mounts may assign a new number to a file that no
// process has open, and exFAT under macOS does so when an empty file is first written. An identity therefore holds the
// file open, and asks the descriptor for its current number.
type identity struct {
	info fs.FileInfo // from when the identity was taken
	open openFile    // nil if the file is not held open
}

// An openFile is the descriptor of a file or directory.
type openFile interface {
	Stat() (fs.FileInfo, error)
	Close() error
}

// openRoot is the openFile of a directory.
type openRoot struct{ *os.Root }

func (r openRoot) Stat() (fs.FileInfo, error) { return r.Root.Stat(".") }

// identify returns the identity of f, which must stay open while the identity is in use.
func identify(f openFile) (identity, error) {
	info, err := f.Stat()
	return identity{info: info, open: f}, err
}

// holdFile opens the named file and returns its identity. The caller must release it.
func holdFile(dir dirHandle, name string) (identity, error) {
	f, err := openToRead(dir, name)
	if err != nil {
		return identity{}, err
	}
	id, err := identify(f)
	if err != nil {
		id.release()
		return identity{}, err
	}

	// On Windows, an open handle would keep any program from replacing the file.
	if runtime.GOOS == "windows" {
		id.release()
		id.open = nil
	}
	return id, nil
}

// release closes the file, if it is held open.
func (id identity) release() {
	if id.open != nil {
		_ = id.open.Close() // nothing was written
	}
}

// matches reports whether got, a recent result of stat, may describe the file. The zero identity matches no file.
func (id identity) matches(got fs.FileInfo) bool {
	// Most file systems never change the number, so the descriptor is rarely needed.
	if os.SameFile(got, id.info) {
		return true
	}
	if id.open == nil {
		return false
	}
	now, err := id.open.Stat()
	if err != nil {
		return !isGone(err) // an I/O error is no evidence of a replacement
	}
	return os.SameFile(got, now)
}

// anySize is the expected size of a file whose size is not checked.
const anySize = -1

// isReplaced reports whether path is known not to name the file, or the file has an unexpected size.
func (id identity) isReplaced(path string, size int64) bool {
	// A concurrent write may change the number between the stat of the path and that of the descriptor, so only a
	// repeated mismatch counts.
	for range 2 {
		got, err := statIdentity(path)
		if err != nil {
			return isMissing(err)
		}
		if id.matches(got) {
			return size != anySize && got.Size() != size
		}
	}
	return true
}

// isMissing reports whether err says that a path names no file.
func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// isGone reports whether err says that a descriptor no longer refers to a file. Network and FUSE file systems may
// delete a file that is still open.
func isGone(err error) bool {
	return isMissing(err) || errors.Is(err, syscall.ESTALE) || errors.Is(err, fs.ErrClosed)
}

// statIdentity is like os.Stat. On Windows, os.Stat may report a stale size, and leaves it to os.SameFile to read the
// file's identity, which cannot report an error.
func statIdentity(path string) (fs.FileInfo, error) {
	if runtime.GOOS != "windows" {
		return os.Stat(path)
	}
	f, err := os.OpenInRoot(filepath.Split(path))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	return f.Stat()
}
