package datadir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// LockName is the name of the lock file in a store's directory.
const LockName = "LOCK"

// Lock locks dir, so that no store can open it. It returns persist.ErrLocked if dir is already locked.
func Lock(dir string) (io.Closer, error) {
	d, err := vfs.OS(dir)
	if err != nil {
		return nil, err
	}
	lock, err := d.Lock(LockName)
	if errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("%s: %w", dir, persist.ErrLocked)
	}
	return lock, err
}

// Create creates a store in dir, which must not already contain a store, and calls fill to populate it. The store
// is built in a temporary subdirectory, and its files are moved into place when they are complete. A concurrent
// Open or a retry after a failure therefore never finds a partial store.
func Create(ctx context.Context, dir string, o store.Options, fill func(*store.Store) error) error {
	if err := RejectForeign(dir); err != nil {
		return err
	}
	_, missing := os.Stat(dir)
	tmp := filepath.Join(dir, ".restore")
	lock, err := Lock(tmp) // another Create may be running
	if err != nil {
		return err
	}
	if err := errors.Join(lock.Close(), os.RemoveAll(tmp)); err != nil { // left by a killed process
		return err
	}
	o.Logger = asynclog.PanicsOnly
	s, err := store.OpenContext(ctx, tmp, o)
	if err == nil {
		err = errors.Join(fill(s), s.Close())
	}
	if err == nil {
		err = move(tmp, dir)
	}
	err = errors.Join(err, os.RemoveAll(tmp))
	if err != nil && missing != nil {
		_ = os.Remove(dir)
	}
	return err
}

// move moves a store's files between directories. It moves the snapshot first, because the log is useless without
// it.
func move(from, to string) error {
	lock, err := Lock(to)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if IsStore(to) {
		return fmt.Errorf("%s already contains a store", to)
	}
	names := Find(from, Snapshots, Segments)
	if len(names) == 0 {
		return fmt.Errorf("cannot find the new store's files in %s", from)
	}
	for _, name := range names {
		if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	if dir, err := vfs.OS(to); err == nil {
		_ = dir.Sync() // best effort: the directory may not be readable
	}
	return nil
}
