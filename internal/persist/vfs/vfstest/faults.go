package vfstest

import (
	"errors"
	"io"
	"sync"

	"github.com/residedb/reside/internal/persist/vfs"
)

// Faults wraps an FS for fault injection. It counts the operations on the directory and its files, and consults a
// Fault before each.
type Faults struct {
	fs    vfs.FS
	mu    sync.Mutex
	fault Fault
	calls int
}

// NewFaults returns a Faults that forwards to fs. Nothing fails until Inject is called.
func NewFaults(fs vfs.FS) *Faults { return &Faults{fs: fs} }

// Unwrap returns the directory that d forwards to. Through it, vfs.Free and vfs.Replaced bypass the faults.
func (d *Faults) Unwrap() vfs.FS { return d.fs }

// Inject sets the Fault for all later operations and resets the call counter. A nil fault disables injection.
func (d *Faults) Inject(fault Fault) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = fault
	d.calls = 0
}

// Calls returns the number of operations since the last Inject.
func (d *Faults) Calls() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.calls
}

// check counts an operation and calls the injected Fault. It returns the fault's error as an *fs.PathError, or nil.
func (d *Faults) check(op Op, name string, bytes int) error {
	d.mu.Lock()
	d.calls++
	c := Call{d.calls, op, name, bytes}
	fault := d.fault
	d.mu.Unlock()
	if fault == nil {
		return nil
	}
	err := fault(c)
	var short *ShortError
	if op != OpWrite && errors.As(err, &short) {
		err = short.Err
	}
	if err != nil {
		return pathError(op.String(), name, err)
	}
	return nil
}

// Create implements vfs.FS.
func (d *Faults) Create(name string) (vfs.File, error) {
	if err := d.check(OpCreate, name, 0); err != nil {
		return nil, err
	}
	f, err := d.fs.Create(name)
	return d.file(f, name, err)
}

// Open implements vfs.FS.
func (d *Faults) Open(name string) (vfs.File, error) {
	if err := d.check(OpOpen, name, 0); err != nil {
		return nil, err
	}
	f, err := d.fs.Open(name)
	return d.file(f, name, err)
}

// file wraps the result of Create or Open so that faults apply to the file too.
func (d *Faults) file(f vfs.File, name string, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &faultyFile{d, f, name}, nil
}

// Remove implements vfs.FS.
func (d *Faults) Remove(name string) error {
	if err := d.check(OpRemove, name, 0); err != nil {
		return err
	}
	return d.fs.Remove(name)
}

// Rename implements vfs.FS.
func (d *Faults) Rename(from, to string) error {
	if err := d.check(OpRename, from, 0); err != nil {
		return err
	}
	return d.fs.Rename(from, to)
}

// Link implements vfs.FS.
func (d *Faults) Link(from, to string) error {
	if err := d.check(OpLink, from, 0); err != nil {
		return err
	}
	return d.fs.Link(from, to)
}

// List implements vfs.FS.
func (d *Faults) List() ([]string, error) {
	if err := d.check(OpList, ".", 0); err != nil {
		return nil, err
	}
	return d.fs.List()
}

// Sync implements vfs.FS.
func (d *Faults) Sync() error {
	if err := d.check(OpSyncDir, ".", 0); err != nil {
		markSyncFailed(d.fs)
		return err
	}
	return d.fs.Sync()
}

// Lock implements vfs.FS.
func (d *Faults) Lock(name string) (io.Closer, error) {
	if err := d.check(OpLock, name, 0); err != nil {
		return nil, err
	}
	l, err := d.fs.Lock(name)
	if err != nil {
		return nil, err
	}
	return &faultyLock{d, l, name}, nil
}

// markSyncFailed tells a Mem, or one of its files, that a sync has failed. It ignores other types.
func markSyncFailed(of any) {
	if m, ok := of.(interface{ syncFailed() }); ok {
		m.syncFailed()
	}
}

// faultyLock is a lock returned by Faults.Lock.
type faultyLock struct {
	faults *Faults
	lock   io.Closer
	name   string
}

// Close releases the lock even if a fault is injected.
func (l *faultyLock) Close() error {
	if err := l.faults.check(OpUnlock, l.name, 0); err != nil {
		_ = l.lock.Close()
		return err
	}
	return l.lock.Close()
}
