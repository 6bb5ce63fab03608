//go:build darwin || dragonfly || freebsd || linux

package vfs

import (
	"io"
	"os"
	"syscall"
)

// mapFile maps size bytes of f, starting at the offset from, into memory. Closing done unmaps them.
func mapFile(f *os.File, from, size int) (memory []byte, done io.Closer, err error) {
	memory, err = syscall.Mmap(int(f.Fd()), int64(from), size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	return memory, mapping(memory), err
}

// mapping is a memory-mapped region of a file.
type mapping []byte

// Close unmaps the region. The memory must not be used afterwards.
func (m mapping) Close() error { return syscall.Munmap(m) }
