package wal

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

// logWithBlockedSync returns a log with five records and a sync in progress. The sync blocks until held is
// released, and sends its result on done.
func logWithBlockedSync(t *testing.T) (l *Log, held *vfstest.Held, done chan error) {
	t.Helper()
	d := vfstest.NewFaults(vfstest.NewMem())
	l = begin(t, d, Options{}, 0)
	require.NoError(t, l.Append(records(1, 5)))
	gate := vfstest.NewGate(vfstest.OpSync)
	d.Inject(gate.Fault)
	finish, err := l.StartSync()
	require.NoError(t, err)
	done = make(chan error, 1)
	go func() { done <- finish() }()
	held = gate.Next()
	t.Cleanup(gate.Open)
	return l, held, done
}

// TestAppendDuringSync checks that Append does not wait for a sync, and that the sync does not mark the new records
// durable.
func TestAppendDuringSync(t *testing.T) {
	l, held, done := logWithBlockedSync(t)
	require.NoError(t, l.Append(records(6, 8)))
	require.Empty(t, done)
	held.Release(nil)
	require.NoError(t, <-done)
	require.NoError(t, l.Append(records(9, 9)))
	require.EqualValues(t, 5, l.active.durable)
}

// TestConcurrentSyncErrorFailsNextCall also checks that the log then requires Begin.
func TestConcurrentSyncErrorFailsNextCall(t *testing.T) {
	for name, next := range map[string]func(*Log) error{
		"append": func(l *Log) error { return l.Append(records(6, 6)) },
		"sync":   (*Log).Sync,
		"begin":  func(l *Log) error { return l.Begin(history, 5) },
		"another": func(l *Log) error {
			_, err := l.StartSync()
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, held, done := logWithBlockedSync(t)
			held.Release(errDisk)
			require.ErrorIs(t, <-done, errDisk)
			l.fs.(*vfstest.Faults).Inject(nil)
			require.ErrorIs(t, next(l), errDisk)
			later := l.Append(records(6, 6))
			require.ErrorIs(t, later, errNotBegun)
			require.ErrorIs(t, later, errDisk, "the cause must still be reported")
			require.NoError(t, l.Begin(history, 5))
			require.NoError(t, l.Append(records(6, 6)))
		})
	}
}

// TestSegmentCloseWaitsForSync checks that Begin and Close wait for a sync in progress. A sync that runs afterward
// is a no-op, or fails if the segment was closed without being synced.
func TestSegmentCloseWaitsForSync(t *testing.T) {
	for _, c := range []struct {
		end   func(*Log) error
		later error
	}{
		{func(l *Log) error { return l.Begin(history, 6) }, nil},
		{(*Log).Close, fs.ErrClosed},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, held, done := logWithBlockedSync(t)
			require.NoError(t, l.Append(records(6, 6)))
			later, err := l.StartSync()
			require.NoError(t, err)
			ended := make(chan error, 1)
			l.fs.(*vfstest.Faults).Inject(nil)
			go func() { ended <- c.end(l) }()
			synctest.Wait()
			require.Empty(t, ended)
			held.Release(nil)
			require.NoError(t, <-done)
			require.NoError(t, <-ended)
			require.Equal(t, c.later, later())
		})
	}
}

func TestSyncQueuedAfterFailedSyncFails(t *testing.T) {
	history := strings.Repeat("0", 32)
	for name, call := range map[string]func(*Log) error{
		"Sync":  (*Log).Sync,
		"Begin": func(l *Log) error { return l.Begin(history, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := vfstest.NewFaults(vfstest.NewMem())
				l := Open(dir, Options{})
				require.NoError(t, l.Begin(history, 0))
				require.NoError(t, l.Append([]persist.Record{{Position: 1, Effects: []byte("x")}}))

				gate := vfstest.NewGate(vfstest.OpSync)
				dir.Inject(gate.Fault)
				finish, err := l.StartSync()
				require.NoError(t, err)
				first := make(chan error, 1)
				go func() { first <- finish() }()
				held := gate.Next()
				second := make(chan error, 1)
				go func() { second <- call(l) }()
				synctest.Wait()

				held.Release(syscall.EIO)
				gate.Open()
				require.ErrorIs(t, <-first, syscall.EIO)
				require.ErrorIs(t, <-second, syscall.EIO)
			})
		})
	}
}
