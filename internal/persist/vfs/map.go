package vfs

import (
	"io"
	"runtime/debug"
)

// A Mapper is a directory that can memory-map files. OS returns one on systems that support it. Those of vfstest are
// not Mappers, because they could not observe writes to the memory.
type Mapper interface {
	// Map appends size zero bytes to the named file, whose size must equal from, and maps them into memory. If from
	// is 0 it creates the file, which must not exist. Both numbers must be multiples of PageSize. Closing done
	// unmaps the memory.
	//
	// Data written to the memory survives a crash of the process, and becomes durable when the operating system
	// writes it back.
	Map(name string, from, size int) (memory []byte, done io.Closer, err error)
}

// PageSize is the largest memory page size of any supported system.
const PageSize = 64 << 10

// Guarded calls f, which accesses a memory-mapped file, and returns false if that causes a memory fault. This
// happens if the file was truncated, or a copy-on-write file system is full. Other panics propagate.
func Guarded(f func()) (ok bool) {
	was := debug.SetPanicOnFault(true) // affects only this goroutine
	defer func() {
		debug.SetPanicOnFault(was)
		if ok {
			return
		}
		switch e := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }: // the runtime's error for a memory fault
			ok = false
		default:
			panic(e)
		}
	}()
	f()
	return true
}
