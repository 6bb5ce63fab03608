package vfs

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
)

// ErrReplaced is returned when a locked directory, or a file that is in use there, is no longer at its path. Data
// written to it would not be found after a restart.
var ErrReplaced = errors.New("data file or directory was removed, moved or replaced while in use")

// A lockFile is a locked file. Closing it releases the lock.
type lockFile = openFile

// A lockedDir is the state of an osFS that holds a lock. A nil *lockedDir tracks and checks nothing.
type lockedDir struct {
	root          *os.Root
	lockPath      string
	dirID, lockID identity
	hasLinks      atomic.Bool // sizes are not checked, because a file may be resized under another name

	namesMu sync.Mutex // see lockNames
	mu      sync.Mutex // guards files and their fields; never held during I/O
	files   map[string]*trackedFile
}

func (d *osFS) Lock(name string) (io.Closer, error) {
	if err := checkName("lock", name); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(d.dir)
	if err != nil {
		return nil, err
	}
	file, err := lock(root, name)
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	l := &lockedDir{root: root, lockPath: filepath.Join(d.dir, name), files: map[string]*trackedFile{}}
	held := &osLock{d, l, file}
	if l.dirID, err = identify(openRoot{root}); err == nil {
		l.lockID, err = identify(file)
	}
	if err != nil {
		return nil, errors.Join(err, held.Close())
	}
	d.locked.CompareAndSwap(nil, l)
	return held, nil
}

// osLock is a lock returned by osFS.Lock.
type osLock struct {
	fs   *osFS
	dir  *lockedDir
	file lockFile
}

// Close releases the lock.
func (l *osLock) Close() error {
	l.fs.locked.CompareAndSwap(l.dir, nil)
	l.dir.untrackAll()
	return errors.Join(l.file.Close(), l.dir.root.Close())
}

// checkLock returns ErrReplaced if the directory or its lock file is no longer at its path. Another process could
// then lock that path.
func (l *lockedDir) checkLock() error {
	if l == nil || runtime.GOOS == "windows" { // Windows lets no program move or remove them
		return nil
	}
	if l.dirID.isReplaced(l.root.Name(), anySize) {
		return pathError("check", l.root.Name(), ErrReplaced)
	}
	if l.lockID.isReplaced(l.lockPath, anySize) {
		return pathError("check", l.lockPath, ErrReplaced)
	}
	return nil
}

// lockedDirOf returns the state of d's lock, or nil unless d is a locked directory of the operating system.
func lockedDirOf(d FS) *lockedDir {
	if d, ok := unwrap(d).(*osFS); ok {
		return d.locked.Load()
	}
	return nil
}

// Replaced returns the sorted names of the files that were created or opened through the locked directory d, and that
// another program has since removed, replaced or resized. A name is listed until it is passed to Remove. Replaced
// returns ErrReplaced if the directory itself or its lock file is no longer at its path. O(files).
func Replaced(d FS) (names []string, err error) {
	l := lockedDirOf(d)
	if err := l.checkLock(); l == nil || err != nil {
		return nil, err
	}
	return l.replacedFiles(), nil
}

// Check returns ErrReplaced if [Replaced] finds any change to d.
func Check(d FS) error {
	names, err := Replaced(d)
	if len(names) > 0 {
		return pathError("check", names[0], ErrReplaced)
	}
	return err
}
