package file

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Write writes a file as cp does: a device, a pipe and the file behind a link are written
// to, and a file that is there keeps its mode and owner. One that can be replaced is what
// it was until all of the new content is on disk.
func Write(name string, write func(io.Writer) error) error {
	was, err := os.Stat(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	real := behind(name)
	if was != nil {
		if now, err := os.Stat(real); !was.Mode().IsRegular() || err != nil || !os.SameFile(was, now) {
			return into(name, write)
		}
	}
	return replace(real, was, write)
}

// behind is what a name stands for, if that is a link. The links of /proc may lead to what
// has no name.
func behind(name string) string {
	for {
		to, err := os.Readlink(name)
		if err != nil {
			return name
		}
		if !filepath.IsAbs(to) {
			to = filepath.Dir(name) + string(filepath.Separator) + to // as .. may follow a link, it stays
		}
		name = to
	}
}

// into writes to what is there.
func into(name string, write func(io.Writer) error) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	err = write(f)
	if failed := f.Sync(); !errors.Is(failed, syscall.EINVAL) && !errors.Is(failed, errors.ErrUnsupported) { // as of a pipe
		err = errors.Join(err, failed)
	}
	return errors.Join(err, f.Close())
}

// replace writes another file, which takes the place of the one that was there, if any.
func replace(name string, was fs.FileInfo, write func(io.Writer) error) error {
	if was != nil {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			return err // it may not be written
		}
		_ = f.Close()
	}
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.tmp")
	if err != nil {
		return err
	}
	err = write(f)
	if err == nil && was != nil {
		own(f, was)
		err = f.Chmod(was.Mode().Perm())
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	Settle(filepath.Dir(name))
	return nil
}

// Settle makes the names in a directory last through a power cut, where the system can do
// that.
func Settle(dir string) {
	if d, err := os.Open(dir); err == nil {
		_ = d.Sync()
		_ = d.Close()
	}
}
