package snapdir

import (
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

// writeLarge creates a snapshot and writes enough data to trigger background syncs.
func writeLarge(t *testing.T, d *Directory) (persist.SnapshotWriter, error) {
	w, err := d.Create(t.Context(), persist.Snapshot{Parts: 1})
	require.NoError(t, err)
	b := make([]byte, 1<<20)
	for range 3 * vfs.EarlyBytes / len(b) {
		if err := w.Write(persist.Chunk{Effects: b}); err != nil {
			return w, err
		}
	}
	return w, nil
}

// failNthSync returns a fault that fails the nth file Sync with err, and a counter of Sync calls.
func failNthSync(n int, err error) (vfstest.Fault, *int) {
	calls := new(int)
	return func(c vfstest.Call) error {
		if c.Op == vfstest.OpSync {
			if *calls++; *calls == n {
				return err
			}
		}
		return nil
	}, calls
}

// TestBackgroundSyncErrorFailsSnapshot checks that a later successful sync does not hide the error.
func TestBackgroundSyncErrorFailsSnapshot(t *testing.T) {
	for n := 1; ; n++ {
		m, faults := withOld(t)
		fault, calls := failNthSync(n, syscall.EIO)
		faults.Inject(fault)
		d := New(faults, Options{Uncompressed: true})
		w, err := writeLarge(t, d)
		if err == nil {
			err = w.Commit()
		} else {
			require.NoError(t, w.Abort())
		}
		if *calls < n {
			require.NoError(t, err)
			require.Greater(t, n, 2, "expected at least one background sync before Commit")
			return
		}
		require.ErrorIs(t, err, syscall.EIO, n)
		require.EqualValues(t, 10, find(t, d))
		require.Len(t, names(t, m), 1)
	}
}

// TestWritesContinueDuringSync blocks the first Sync until all data is written. Commit and Abort must wait for it,
// and Commit must return its error.
func TestWritesContinueDuringSync(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(persist.SnapshotWriter) error
		want error
	}{
		"commit": {persist.SnapshotWriter.Commit, syscall.EIO},
		"abort":  {persist.SnapshotWriter.Abort, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, faults := withOld(t)
				gate := vfstest.NewGate(vfstest.OpSync)
				var begun atomic.Bool
				faults.Inject(func(c vfstest.Call) error {
					if c.Op == vfstest.OpSync && begun.CompareAndSwap(false, true) {
						return gate.Fault(c)
					}
					return nil
				})
				d := New(faults, Options{Uncompressed: true})
				w, err := writeLarge(t, d)
				require.NoError(t, err)
				held := gate.Next()
				ended := make(chan error, 1)
				go func() { ended <- c.end(w) }()
				synctest.Wait()
				require.Empty(t, ended, "ending the snapshot must wait for the background Sync")
				held.Release(syscall.EIO)
				require.ErrorIs(t, <-ended, c.want)
				require.EqualValues(t, 10, find(t, d))
			})
		})
	}
}
