//go:build darwin || dragonfly || freebsd || linux || windows

package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// Map implements Mapper. It extends the file by writing zeros instead of leaving a sparse hole, so that the disk
// space for the mapping is allocated.
func (d *osFS) Map(name string, from, size int) (memory []byte, done io.Closer, err error) {
	h, l, err := d.modify("map", name)
	if err != nil {
		return nil, nil, err
	}
	// A page fault that waits for a file server would stop the whole program at the next garbage collection.
	if from == 0 && onNetwork(d.dir) {
		return nil, nil, pathError("map", name, errors.ErrUnsupported)
	}
	var f *os.File
	if from == 0 {
		f, err = create(h, name)
	} else {
		f, err = h.OpenFile(name, os.O_RDWR, 0)
	}
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = f.Close() }() // the mapping outlives the descriptor
	tracked, err := l.track(name)
	if err == nil {
		tracked.endResize(anySize) // Guarded detects a truncation
		memory, done, err = mapEnd(f, from, size)
	}
	if err == nil {
		return memory, done, nil
	}
	if from == 0 {
		_ = d.Remove(name)
	}
	return nil, nil, pathError("map", name, err)
}

// mapEnd appends size zero bytes to f and maps them into memory. The parameter from must be the current size of f.
func mapEnd(f *os.File, from, size int) (memory []byte, done io.Closer, err error) {
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	if info.Size() != int64(from) {
		return nil, nil, fs.ErrInvalid // the file was changed externally
	}
	if _, err = f.WriteAt(make([]byte, size), int64(from)); err == nil {
		memory, done, err = mapFile(f, from, size)
	}
	if err != nil {
		_ = f.Truncate(int64(from)) // free the disk space
	}
	return memory, done, err
}
