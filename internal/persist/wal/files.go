package wal

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"

	"github.com/residedb/reside/internal/persist/vfs"
)

// file is a segment opened for reading.
type file interface {
	io.ReaderAt
	io.Closer
	Size() (int64, error)
}

// files is a read-only source of segment files.
type files interface {
	names() ([]string, error)
	open(name string) (file, error)
}

// directory implements files for a log's own directory.
type directory struct{ vfs.FS }

func (d directory) names() ([]string, error) { return d.List() }

func (d directory) open(name string) (file, error) {
	f, err := d.Open(name)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// multiFS implements files for a list of file systems, such as archives. A file is read from the first file system
// that has it.
type multiFS []fs.FS

func (all multiFS) names() ([]string, error) {
	found := map[string]bool{}
	for _, from := range all {
		entries, err := fs.ReadDir(from, ".")
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			found[e.Name()] = true
		}
	}
	return slices.Sorted(maps.Keys(found)), nil
}

func (all multiFS) open(name string) (file, error) {
	for _, from := range all {
		f, err := from.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		return toFile(f)
	}
	return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
}

// toFile adapts f to the file interface. If f does not implement io.ReaderAt, its contents are read into memory.
func toFile(f fs.File) (file, error) {
	if at, ok := f.(io.ReaderAt); ok {
		return statFile{at, f}, nil
	}
	b, err := io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return memFile{bytes.NewReader(b)}, nil
}

type statFile struct {
	io.ReaderAt
	fs.File
}

func (f statFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

type memFile struct{ reader *bytes.Reader }

func (f memFile) ReadAt(b []byte, at int64) (int, error) { return f.reader.ReadAt(b, at) }
func (f memFile) Size() (int64, error)                   { return f.reader.Size(), nil }
func (f memFile) Close() error                           { return nil }

// readFull fills b from f at offset at. It returns io.ErrUnexpectedEOF if the file is too short.
func readFull(f io.ReaderAt, b []byte, at int64) error {
	n, err := f.ReadAt(b, at)
	switch {
	case n == len(b):
		return nil
	case err == io.EOF:
		return io.ErrUnexpectedEOF // the file has shrunk
	}
	return err
}
