package snapdir

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
)

// outcomes is the number of random power cuts simulated at each point.
const outcomes = 20

// powerCuts calls check on states that m could be in after a power cut, and on its state after the process is
// killed.
func powerCuts(t *testing.T, m *vfstest.Mem, seed uint64, check func(*Directory)) {
	t.Helper()
	for i := range uint64(outcomes) {
		t.Log("seed", seed, i) // shown on failure
		check(New(m.Clone().Crash(rand.New(rand.NewPCG(seed, i))), Options{}))
	}
	check(New(m.Clone().Kill(), Options{}))
}

// withOld returns a file system with one durable snapshot at position 10, and a fault injector for it.
func withOld(t *testing.T) (*vfstest.Mem, *vfstest.Faults) {
	m := vfstest.NewMem()
	save(t, New(m, Options{}), 10)
	return m, vfstest.NewFaults(m)
}

// TestPowerCutDuringSave checks that a power cut at any call leaves the old or the new snapshot intact, and the new
// snapshot once Commit has returned.
func TestPowerCutDuringSave(t *testing.T) {
	seed := testenv.Seed(t)
	var calls int
	for n := 1; n == 1 || n <= calls; n++ {
		m, faults := withOld(t)
		var at *vfstest.Mem
		faults.Inject(func(c vfstest.Call) error {
			if c.N == n {
				at = m.Clone()
			}
			return nil
		})
		save(t, New(faults, Options{}), 20)
		calls = faults.Calls()
		powerCuts(t, at, seed, func(d *Directory) {
			require.Contains(t, []int64{10, 20}, find(t, d), "at call %d", n)
			save(t, d, 30)
			require.EqualValues(t, 30, find(t, d), "at call %d", n)
		})
		powerCuts(t, m, seed, func(d *Directory) { require.EqualValues(t, 20, find(t, d)) })
	}
	require.Greater(t, calls, 8)
}

// TestSaveWithFaultAtEveryCall fails each call once, permanently, or with a short write. Open must find the new
// snapshot if Commit succeeded and the old snapshot otherwise. After a power cut, a failed snapshot may reappear,
// but only intact.
func TestSaveWithFaultAtEveryCall(t *testing.T) {
	seed := testenv.Seed(t)
	for name, fault := range map[string]func(n int) vfstest.Fault{
		"once":    func(n int) vfstest.Fault { return vfstest.FailAt(n, syscall.EIO) },
		"forever": func(n int) vfstest.Fault { return vfstest.FailFrom(n, syscall.EIO) },
		"short": func(n int) vfstest.Fault {
			return vfstest.FailAt(n, &vfstest.ShortError{Bytes: 5, Err: syscall.ENOSPC})
		},
	} {
		t.Run(name, func(t *testing.T) {
			for n, more := 1, true; more; n++ {
				m, faults := withOld(t)
				d := New(faults, Options{})
				faults.Inject(fault(n))
				err := trySave(d, 20)
				more = faults.Calls() >= n
				faults.Inject(nil)
				where := fmt.Sprintf("call %d, error %v", n, err)
				after := []int64{20}
				if err != nil {
					require.True(t, errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ENOSPC), where)
					require.EqualValues(t, 10, find(t, d), where)
					after = []int64{10, 20}
				} else {
					require.EqualValues(t, 20, find(t, d), where)
				}
				powerCuts(t, m, seed, func(d *Directory) { require.Contains(t, after, find(t, d), where) })
				save(t, d, 15)
				require.EqualValues(t, 15, find(t, d), where)
				powerCuts(t, m, seed, func(d *Directory) { require.EqualValues(t, 15, find(t, d), where) })
			}
		})
	}
}

// TestFullDiskKeepsOldSnapshot also checks that no part of the new snapshot remains.
func TestFullDiskKeepsOldSnapshot(t *testing.T) {
	m, _ := withOld(t)
	had := names(t, m)
	f, err := m.Open(had[0])
	require.NoError(t, err)
	size, err := f.Size()
	require.NoError(t, err)
	require.NoError(t, f.Close())
	d := New(m, Options{})
	for _, limit := range []int64{size + 1, 2*size - 1} {
		m.SetLimit(limit)
		require.ErrorIs(t, trySave(d, 20), syscall.ENOSPC)
		require.Equal(t, had, names(t, m))
		require.EqualValues(t, 10, find(t, d))
	}
	m.SetLimit(2 * size)
	save(t, d, 20)
}

// TestReadReturnsIOErrors checks that a failure of any call during a read is returned as is, not as corruption or
// EOF.
func TestReadReturnsIOErrors(t *testing.T) {
	_, faults := withOld(t)
	for n := 1; ; n++ {
		faults.Inject(vfstest.FailAt(n, syscall.EIO))
		err := read(t, New(faults, Options{}))
		if faults.Calls() < n {
			require.NoError(t, err)
			break
		}
		require.ErrorIs(t, err, syscall.EIO, n)
	}
	require.Greater(t, faults.Calls(), 3)
}

func read(t *testing.T, d *Directory) error {
	r, err := d.Open(t.Context())
	if err != nil {
		return err
	}
	err = drain(r)
	if cerr := r.Close(); err == nil {
		err = cerr
	}
	return err
}

// TestRemoveErrorsDoNotBlockSave checks that temporary files and older snapshots stay until they can be removed.
func TestRemoveErrorsDoNotBlockSave(t *testing.T) {
	m, faults := withOld(t)
	put(t, m, fileName{5, 5, true}.String(), nil)
	faults.Inject(vfstest.Fail(syscall.EROFS, vfstest.OpRemove))
	d := New(faults, Options{})
	require.EqualValues(t, 10, find(t, d))
	save(t, d, 20)
	require.EqualValues(t, 20, find(t, d))
	require.Len(t, names(t, m), 3)
	faults.Inject(nil)
	save(t, d, 30)
	require.Equal(t, []string{fileName{3, 30, false}.String()}, names(t, m))
}

// TestFailedSnapshotIsHidden covers a Commit that fails after the rename and cannot remove the file. The process
// must ignore the file and remove it later.
func TestFailedSnapshotIsHidden(t *testing.T) {
	m, faults := withOld(t)
	faults.Inject(vfstest.Fail(syscall.EIO, vfstest.OpSyncDir, vfstest.OpRemove))
	d := New(faults, Options{})
	require.ErrorIs(t, trySave(d, 20), syscall.EIO)
	require.Len(t, names(t, m), 2)
	require.EqualValues(t, 10, find(t, d))
	faults.Inject(nil)
	require.EqualValues(t, 10, find(t, d))
	require.Len(t, names(t, m), 1)
	save(t, d, 15)
	require.Equal(t, []string{fileName{3, 15, false}.String()}, names(t, m),
		"the number of a failed snapshot must not be reused")
}

// TestFailedSnapshotNumberIsNotReused guards against a removed file reappearing because the directory could not be
// synced.
func TestFailedSnapshotNumberIsNotReused(t *testing.T) {
	m, faults := withOld(t)
	faults.Inject(vfstest.Fail(syscall.EIO, vfstest.OpSyncDir))
	d := New(faults, Options{})
	require.ErrorIs(t, trySave(d, 20), syscall.EIO)
	require.ErrorIs(t, trySave(d, 20), syscall.EIO)
	faults.Inject(nil)
	save(t, d, 15)
	require.Equal(t, []string{fileName{4, 15, false}.String()}, names(t, m))
	_, err := d.OpenFile(t.Context(), fileName{2, 20, false}.String())
	require.ErrorIs(t, err, fs.ErrNotExist)
}
