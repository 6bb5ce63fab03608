//go:build darwin || dragonfly || freebsd || linux

package vfs

import (
	"io"
	"io/fs"
	"os"
	"syscall"
)

// Map makes a file, or makes it longer, and maps that; see Mapper. The zeros are written,
// and not left to a hole: so the disk has room for them.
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
	defer func() { _ = f.Close() }() // what is mapped stays
	if memory, err = mapEnd(f, from, size); err == nil {
		return memory, mapping(memory), nil
	}
	if from == 0 {
		_ = d.Remove(name)
	}
	return nil, nil, pathError("map", name, err)
}

// mapEnd adds zeros to a file that has from bytes, and maps them.
func mapEnd(f *os.File, from, size int) (memory []byte, err error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() != int64(from) {
		return nil, fs.ErrInvalid // somebody else has changed it
	}
	if _, err = f.WriteAt(make([]byte, size), int64(from)); err == nil {
		memory, err = syscall.Mmap(int(f.Fd()), int64(from), size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	}
	if err != nil {
		_ = f.Truncate(int64(from)) // it gives the disk back
	}
	return memory, err
}

// mapping is a file that is mapped.
type mapping []byte

// Close unmaps it. The memory must not be used any more.
func (m mapping) Close() error { return syscall.Munmap(m) }
