package datadir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// LockName is the file by which a directory is one store's.
const LockName = "LOCK"

// Lock keeps stores from opening a directory. It is persist.ErrLocked if one has.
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

// Create makes a store in a directory that has none. It is filled in a directory of its own,
// whose files are moved when they are whole: a program that opens the store meanwhile, or
// after a failure, finds none, and so does the next try.
func Create(ctx context.Context, dir string, o store.Options, fill func(*store.Store) error) error {
	_, missing := os.Stat(dir)
	tmp := filepath.Join(dir, ".restore")
	lock, err := Lock(tmp) // another one may be at work
	if err != nil {
		return err
	}
	if err := errors.Join(lock.Close(), os.RemoveAll(tmp)); err != nil { // of one that was killed
		return err
	}
	s, err := store.OpenContext(ctx, tmp, o)
	if err == nil {
		err = errors.Join(fill(s), s.Close())
	}
	if err == nil {
		err = move(tmp, dir)
	}
	if err = errors.Join(err, os.RemoveAll(tmp)); err != nil && missing != nil {
		_ = os.Remove(dir)
	}
	return err
}

// move moves the files of a store, the snapshot first: without it the log is worth nothing.
func move(from, to string) error {
	lock, err := Lock(to)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if IsStore(to) {
		return fmt.Errorf("%s has a store by now", to)
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, name := range matching(entries, Snapshots, Segments) {
		if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	if dir, err := vfs.OS(to); err == nil {
		_ = dir.Sync() // best effort: the directory may not be readable
	}
	return nil
}
