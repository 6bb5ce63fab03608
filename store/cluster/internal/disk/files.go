package disk

import (
	"bufio"
	"errors"
	"io"
	"io/fs"

	"github.com/residedb/reside/internal/persist/vfs"
)

const (
	lockName     = "LOCK" // as in a standalone store, so that the two exclude each other
	manifestName = vfs.NodeManifest
	filePrefix   = "raft-"
	tempSuffix   = ".tmp"
)

// directory adds atomic file creation to a vfs.FS. It is safe for concurrent use.
type directory struct {
	vfs.FS
	// publishing is a semaphore held from a rename to the end of its sync. Otherwise another goroutine's sync could
	// lose the rename and receive the only error.
	publishing chan struct{}
}

// createTemp creates a file, replacing one that an earlier attempt left.
func (d directory) createTemp(name string) (vfs.File, error) {
	f, err := d.Create(name)
	if !errors.Is(err, fs.ErrExist) {
		return f, err
	}
	if err := d.Remove(name); err != nil {
		return nil, err
	}
	return d.Create(name)
}

// publish durably renames a file.
func (d directory) publish(from, to string) error {
	d.publishing <- struct{}{}
	defer func() { <-d.publishing }()
	if err := d.Rename(from, to); err != nil {
		return err
	}
	return d.Sync()
}

// writeFile atomically and durably creates or replaces a file with the output of write.
func (d directory) writeFile(name string, write func(io.Writer) error) error {
	temp := name + tempSuffix
	f, err := d.createTemp(temp)
	if err != nil {
		return err
	}

	// The contents are synced before the rename, or a crash could leave an incomplete file under the final name.
	err = writeAndSync(f, write)
	err = errors.Join(err, f.Close())
	if err == nil {
		err = d.publish(temp, name)
	}
	if err != nil {
		_ = d.Remove(temp) // Open removes a leftover file
	}
	return err
}

func writeAndSync(f vfs.File, write func(io.Writer) error) error {
	early := &vfs.EarlySync{File: f}
	w := bufio.NewWriter(early)
	err := write(w)
	if err == nil {
		err = w.Flush()
	}

	// A background sync may have received an error that the final one would not report again.
	if err = errors.Join(err, early.Wait()); err != nil {
		return err
	}
	return f.Sync()
}

func (d directory) fileSize(name string) (int64, error) {
	f, err := d.Open(name)
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}
