package vfs

import (
	"io"
	"os"
	"syscall"
	"unsafe"
)

// mapFile maps size bytes of f, starting at the offset from, into memory. Closing done unmaps them. Until then, the
// file can be extended, but not truncated or removed.
//
// As on Unix, the pages belong to the system's file cache, so their contents outlive the process.
func mapFile(f *os.File, from, size int) (memory []byte, done io.Closer, err error) {
	section, err := syscall.CreateFileMapping(syscall.Handle(f.Fd()), nil, syscall.PAGE_READWRITE, 0, 0, nil)
	if err != nil {
		return nil, nil, os.NewSyscallError("CreateFileMapping", err)
	}
	defer func() { _ = syscall.CloseHandle(section) }() // the view outlives the handle
	addr, err := syscall.MapViewOfFile(section, syscall.FILE_MAP_WRITE, uint32(int64(from)>>32), uint32(from), uintptr(size))
	if err != nil {
		return nil, nil, os.NewSyscallError("MapViewOfFile", err)
	}
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&addr)), size), mapping(addr), nil
}

// mapping is the address of a memory-mapped region of a file.
type mapping uintptr

// Close unmaps the region. The memory must not be used afterwards.
func (m mapping) Close() error { return syscall.UnmapViewOfFile(uintptr(m)) }
