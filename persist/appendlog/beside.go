package appendlog

import (
	"io/fs"
	"sync/atomic"
)

// syncState is what the writer of a segment and a sync that runs beside it know of each
// other.
type syncState struct {
	upTo atomic.Int64          // the last position that such a sync has made durable
	err  atomic.Pointer[error] // why one has failed

	sem      chan struct{} // has a token while the file is synced or closed
	closed   bool          // it is closed
	closeErr error         // and has something that is not durable
}

// startSync returns a function that makes durable what was written so far. Records may be
// written while it runs.
func (w *writer) startSync() (finish func() error) {
	last, durable, b := w.last, w.durable, &w.syncState
	return func() error {
		b.sem <- struct{}{}
		defer func() { <-b.sem }()
		if b.closed || max(durable, b.upTo.Load()) >= last {
			return b.closeErr
		}
		if err := w.file.Sync(); err != nil {
			b.err.Store(&err)
			return err
		}
		b.upTo.Store(last)
		return nil
	}
}

// updateDurable notes what syncs beside the writer have made durable.
func (w *writer) updateDurable() { w.durable = max(w.durable, w.syncState.upTo.Load()) }

// sync makes durable what was written.
func (w *writer) sync() error {
	if err := w.startSync()(); err != nil {
		return err
	}
	w.durable = w.last
	return nil
}

// close closes the file. why says what a sync is to return that has not begun yet: nil if
// all is durable.
func (w *writer) close(why error) error {
	w.syncState.sem <- struct{}{}
	defer func() { <-w.syncState.sem }()
	w.syncState.closed, w.syncState.closeErr = true, why
	return w.file.Close()
}

// StartSync is Sync in two parts, of which the second takes the time: finish makes durable
// what was appended so far, and may run beside all other calls. When it fails the next one
// of them does, and nothing may be appended until a Begin after that.
func (l *Log) StartSync() (finish func() error, err error) {
	if err := l.ready(); err != nil {
		return nil, err
	}
	return l.active.startSync(), nil
}

// ready is an error if nothing can be appended.
func (l *Log) ready() error {
	if err := l.checkSyncError(); err != nil {
		return err
	}
	switch {
	case l.closed:
		return fs.ErrClosed
	case !l.begun:
		return ErrBegin
	}
	return nil
}

// checkSyncError gives the active segment up if a sync beside it has failed, and returns why.
func (l *Log) checkSyncError() error {
	if l.active == nil || l.active.syncState.err.Load() == nil {
		return nil
	}
	err := *l.active.syncState.err.Load()
	l.abandon(err)
	return err
}
