package wal

import (
	"fmt"
	"io/fs"
	"sync/atomic"
)

// syncState is the state shared between a segment's writer and an fsync that runs concurrently with it.
type syncState struct {
	upTo atomic.Int64          // last position made durable by a concurrent sync
	err  atomic.Pointer[error] // error of a failed sync

	sem      chan struct{} // semaphore, held while the file is being synced or closed
	closed   bool          // the file is closed
	closeErr error         // non-nil if the file was closed with records that are not durable
}

// startSync returns a function that makes the records written so far durable. More records may be written while
// that function runs.
func (w *writer) startSync() (finish func() error) {
	// The positions are read now, while the caller has exclusive use of the writer. Records that are written during
	// the fsync may not be covered by it.
	last := w.last
	durable := w.durable
	state := &w.syncState
	return func() error {
		// The semaphore keeps the file from being closed during the fsync.
		state.sem <- struct{}{}
		defer func() { <-state.sem }()
		if state.closed || max(durable, state.upTo.Load()) >= last {
			return state.closeErr
		}

		// An fsync may have failed while this one waited. The kernel reports a lost page only once, so another fsync
		// could succeed although records are missing.
		if err := state.err.Load(); err != nil {
			return *err
		}
		if err := w.file.Sync(); err != nil {
			state.err.Store(&err)
			return err
		}

		// Later records state this position as durable, so it is stored only after the fsync. Otherwise recovery could
		// take a torn tail for corruption.
		state.upTo.Store(last)
		return nil
	}
}

// updateDurable advances w.durable to the position that concurrent syncs have reached.
func (w *writer) updateDurable() { w.durable = max(w.durable, w.syncState.upTo.Load()) }

// sync makes all records written so far durable.
func (w *writer) sync() error {
	finish := w.startSync()
	if err := finish(); err != nil {
		return err
	}
	w.durable = w.last
	return nil
}

// close waits for any running sync and then closes the segment file. A sync that was requested but has not started
// yet will not run, and will return the parameter why as its result. The caller may therefore pass nil only if all
// records are already durable.
func (w *writer) close(why error) error {
	w.syncState.sem <- struct{}{}
	defer func() { <-w.syncState.sem }()
	w.syncState.closed = true
	w.syncState.closeErr = why
	return w.file.Close()
}

// StartSync splits Sync into two steps, of which only the second is slow. The returned finish function makes the
// records appended before StartSync durable, and may run concurrently with all other methods. If finish fails, the
// next Append, Sync, StartSync or Begin also fails, and nothing can be appended until a further Begin succeeds.
func (l *Log) StartSync() (finish func() error, err error) {
	if err := l.ready(); err != nil {
		return nil, err
	}
	return l.active.startSync(), nil
}

// ready returns an error if the log cannot accept records.
func (l *Log) ready() error {
	if err := l.checkSyncError(); err != nil {
		return err
	}
	switch {
	case l.closed:
		return fs.ErrClosed
	case l.cause != nil:
		// With a concurrent sync, this error may be reported before the one that it results from.
		return fmt.Errorf("%w: %w", errNotBegun, l.cause)
	case !l.begun:
		return errNotBegun
	}
	return nil
}

// checkSyncError returns the error of a failed concurrent sync, if any, and abandons the active segment in that
// case.
func (l *Log) checkSyncError() error {
	if l.active == nil || l.active.syncState.err.Load() == nil {
		return nil
	}
	err := *l.active.syncState.err.Load()
	l.abandon(err)
	return err
}
