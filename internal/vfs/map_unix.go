//go:build darwin || dragonfly || freebsd || linux

package vfs

import (
	"io"
	"io/fs"
	"os"
	"syscall"
)

// Map implements Mapper. It extends the file by writing zeros instead of leaving a sparse hole, so that the disk
// space for the mapping is allocated.
func (d osFS) Map(name string, from, size int) (memory []byte, done io.Closer, err error) {
	if err := checkName("map", name); err != nil {
		return nil, nil, err
	}
	flags := os.O_RDWR
	if from == 0 {
		flags |= os.O_CREATE | os.O_EXCL
	}
	f, err := os.OpenFile(d.path(name), flags, fileMode)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = f.Close() }() // the mapping outlives the descriptor
	if memory, err = mapEnd(f, from, size); err == nil {
		return memory, mapping(memory), nil
	}
	if from == 0 {
		_ = d.Remove(name)
	}
	return nil, nil, pathError("map", name, err)
}

// mapEnd appends size zero bytes to f and maps them into memory. The parameter from must be the current size of f.
func mapEnd(f *os.File, from, size int) (memory []byte, err error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() != int64(from) {
		return nil, fs.ErrInvalid // the file was changed externally
	}
	if _, err = f.WriteAt(make([]byte, size), int64(from)); err == nil {
		memory, err = syscall.Mmap(int(f.Fd()), int64(from), size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	}
	if err != nil {
		_ = f.Truncate(int64(from)) // free the disk space
	}
	return memory, err
}

// mapping is a memory-mapped region of a file.
type mapping []byte

// Close unmaps the region. The memory must not be used afterwards.
func (m mapping) Close() error { return syscall.Munmap(m) }
