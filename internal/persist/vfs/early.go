package vfs

import (
	"sync"
	"sync/atomic"
)

// EarlyBytes is the number of bytes written between background syncs.
const EarlyBytes = 8 << 20

// EarlySync writes to a file and periodically syncs it in the background. This keeps the disk busy during a long
// write, so that a sync of another file, such as the log, does not wait for a whole snapshot. It uses a goroutine
// only while a sync runs. It is not safe for concurrent use.
type EarlySync struct {
	File    File
	since   int // bytes written since the last sync began
	running sync.WaitGroup
	busy    atomic.Bool
	err     atomic.Pointer[error] // sticky sync error; later syncs cannot be trusted
}

// Write writes b to the file, and starts a background sync every EarlyBytes. It fails if an earlier sync has
// failed.
func (f *EarlySync) Write(b []byte) (int, error) {
	if err := f.failure(); err != nil {
		return 0, err
	}
	n, err := f.File.Write(b)
	f.since += n
	if f.since >= EarlyBytes && f.busy.CompareAndSwap(false, true) {
		f.since = 0
		f.running.Go(f.sync)
	}
	return n, err
}

func (f *EarlySync) sync() {
	if err := f.File.Sync(); err != nil {
		f.err.Store(&err)
	}
	f.busy.Store(false)
}

// Wait waits for the running background sync, and returns the error of any sync that failed. It must not be called
// concurrently with Write.
func (f *EarlySync) Wait() error {
	f.running.Wait()
	return f.failure()
}

func (f *EarlySync) failure() error {
	if err := f.err.Load(); err != nil {
		return *err
	}
	return nil
}
