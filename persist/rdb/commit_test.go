package rdb

import (
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

func trySave(t *testing.T, d *Directory, position int64) error {
	w, err := d.Create(t.Context(), persist.Snapshot{Position: position, History: strings.Repeat("ab", 16)})
	if err != nil {
		return err
	}
	return w.Commit()
}

func openedPosition(t *testing.T, d *Directory) int64 {
	r, err := d.Open(t.Context())
	if err == persist.ErrNoSnapshot {
		return 0
	}
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	return r.About().Position
}

// TestFailedCommitKeepsPreviousFile checks that after Commit fails at any file system call, both this process and
// the next open the previous file, even if the cleanup fails too.
func TestFailedCommitKeepsPreviousFile(t *testing.T) {
	for _, before := range []int64{0, 10} {
		for _, fault := range []func(int, error) vfstest.Fault{vfstest.FailAt, vfstest.FailFrom} {
			for n := 1; ; n++ {
				m := vfstest.NewMem()
				faults := vfstest.NewFaults(m)
				d := newDirectory(faults, Options{})
				if before > 0 {
					require.NoError(t, trySave(t, d, before))
				}
				faults.Inject(fault(n, syscall.EIO))
				err := trySave(t, d, 20)
				calls := faults.Calls()
				if err != nil {
					faults.Inject(vfstest.Fail(syscall.EIO, vfstest.OpRename, vfstest.OpRemove, vfstest.OpSyncDir))
					require.Equal(t, before, openedPosition(t, d), "call %d", n)
					faults.Inject(nil)
					require.Equal(t, before, openedPosition(t, d), "call %d", n)
					require.Equal(t, before, openedPosition(t, newDirectory(m.Clone(), Options{})), "call %d", n)
				} else {
					require.EqualValues(t, 20, openedPosition(t, newDirectory(m.Clone().Crash(rand.New(rand.NewPCG(uint64(n), 0))), Options{})))
				}
				faults.Inject(nil)
				require.NoError(t, trySave(t, d, 30))
				require.EqualValues(t, 30, openedPosition(t, d))
				names, err := m.List()
				require.NoError(t, err)
				require.Equal(t, []string{FileName}, names)
				if calls < n {
					break
				}
			}
		}
	}
}
