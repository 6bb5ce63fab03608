package vfstest

import (
	"io"
	"io/fs"

	"github.com/residedb/reside/internal/persist/vfs"
)

// memFile is an open file of a Mem. It is guarded by the Mem's mutex.
type memFile struct {
	mem    *Mem
	node   *node
	name   string // name at the time of opening
	read   int64
	closed bool
}

// begin locks the Mem for the operation op. If the Mem has crashed or f is closed, it returns an error without
// holding the lock.
func (f *memFile) begin(op string) error {
	if err := f.mem.begin(op, f.name); err != nil {
		return err
	}
	if f.closed {
		f.mem.mu.Unlock()
		return pathError(op, f.name, fs.ErrClosed)
	}
	return nil
}

func (f *memFile) Read(b []byte) (int, error) {
	if err := f.begin("read"); err != nil {
		return 0, err
	}
	defer f.mem.mu.Unlock()
	if len(b) == 0 {
		return 0, nil
	}
	n := f.node.readAt(b, f.read)
	f.read += int64(n)
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

func (f *memFile) ReadAt(b []byte, at int64) (int, error) {
	if err := f.begin("read"); err != nil {
		return 0, err
	}
	defer f.mem.mu.Unlock()
	if at < 0 {
		return 0, pathError("read", f.name, fs.ErrInvalid)
	}
	n := f.node.readAt(b, at)
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (f *memFile) Write(b []byte) (int, error) {
	if err := f.begin("write"); err != nil {
		return 0, err
	}
	defer f.mem.mu.Unlock()
	n, err := f.mem.available(len(b))
	f.node.data = append(f.node.data, b[:n]...)
	if err != nil {
		return n, pathError("write", f.name, err)
	}
	return n, nil
}

func (f *memFile) Size() (int64, error) {
	if err := f.begin("size"); err != nil {
		return 0, err
	}
	defer f.mem.mu.Unlock()
	return int64(len(f.node.data)), nil
}

func (f *memFile) Truncate(size int64) error {
	if err := f.begin("truncate"); err != nil {
		return err
	}
	defer f.mem.mu.Unlock()
	if size < 0 || size > int64(len(f.node.data)) {
		return pathError("truncate", f.name, fs.ErrInvalid)
	}
	f.node.truncate(int(size))
	return nil
}

func (f *memFile) Sync() error {
	if err := f.begin("sync"); err != nil {
		return err
	}
	defer f.mem.mu.Unlock()
	f.node.sync()
	return nil
}

func (f *memFile) Close() error {
	if err := f.begin("close"); err != nil {
		return err
	}
	defer f.mem.mu.Unlock()
	f.closed = true
	return nil
}

// Fingerprint implements vfs.FingerprintOf.
func (f *memFile) Fingerprint() (vfs.Fingerprint, error) {
	return vfs.Fingerprint{Inode: f.node.inode, Boot: f.mem.boot}, nil
}
