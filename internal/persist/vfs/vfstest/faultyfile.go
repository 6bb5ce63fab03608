package vfstest

import (
	"errors"

	"github.com/residedb/reside/internal/persist/vfs"
)

// faultyFile is a file opened through Faults.
type faultyFile struct {
	faults *Faults
	file   vfs.File
	name   string // name at the time of opening
}

func (f *faultyFile) Read(b []byte) (int, error) {
	if err := f.faults.check(OpRead, f.name, len(b)); err != nil {
		return 0, err
	}
	return f.file.Read(b)
}

func (f *faultyFile) ReadAt(b []byte, at int64) (int, error) {
	if err := f.faults.check(OpReadAt, f.name, len(b)); err != nil {
		return 0, err
	}
	return f.file.ReadAt(b, at)
}

func (f *faultyFile) Write(b []byte) (int, error) {
	err := f.faults.check(OpWrite, f.name, len(b))
	if err == nil {
		return f.file.Write(b)
	}
	var short *ShortError
	if !errors.As(err, &short) {
		return 0, err
	}
	n, more := f.file.Write(b[:min(short.Bytes, len(b))])
	if more != nil {
		return n, more
	}
	return n, pathError(OpWrite.String(), f.name, short.Err)
}

func (f *faultyFile) Size() (int64, error) {
	if err := f.faults.check(OpSize, f.name, 0); err != nil {
		return 0, err
	}
	return f.file.Size()
}

func (f *faultyFile) Truncate(size int64) error {
	if err := f.faults.check(OpTruncate, f.name, 0); err != nil {
		return err
	}
	return f.file.Truncate(size)
}

func (f *faultyFile) Sync() error {
	if err := f.faults.check(OpSync, f.name, 0); err != nil {
		markSyncFailed(f.file)
		return err
	}
	return f.file.Sync()
}

// Close closes the file even if a fault is injected, as operating systems do.
func (f *faultyFile) Close() error {
	if err := f.faults.check(OpClose, f.name, 0); err != nil {
		_ = f.file.Close()
		return err
	}
	return f.file.Close()
}

// Fingerprint implements vfs.FingerprintOf. It is not counted, and no fault applies to it.
func (f *faultyFile) Fingerprint() (vfs.Fingerprint, error) { return vfs.FingerprintOf(f.file) }
