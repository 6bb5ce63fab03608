package vfs_test

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

// TestGate checks that a Gate blocks a Sync while other calls proceed.
func TestGate(t *testing.T) {
	m := vfstest.NewMem()
	faults := vfstest.NewFaults(m)
	f, err := faults.Create("a")
	require.NoError(t, err)
	gate := vfstest.NewGate(vfstest.OpSync, vfstest.OpSyncDir)
	faults.Inject(gate.Fault)

	done := make(chan error)
	go func() { done <- f.Sync() }()
	held := gate.Next()
	require.Equal(t, vfstest.Call{N: 1, Op: vfstest.OpSync, Name: "a"}, held.Call)
	require.Equal(t, []string{"a"}, names(t, faults))
	select {
	case err := <-done:
		t.Fatal("Sync returned while the gate was closed: ", err)
	default:
	}
	held.Release(nil)
	require.NoError(t, <-done)

	go func() { done <- faults.Sync() }()
	gate.Next().Release(syscall.EIO)
	require.ErrorIs(t, <-done, syscall.EIO)

	go func() { done <- f.Sync() }()
	gate.Next()
	gate.Open()
	require.NoError(t, <-done)
	require.NoError(t, f.Sync(), "the gate must stay open")
}

// TestGateReleaseWinsOverOpen checks that a call gets the error passed to Release, even if the gate is opened
// immediately afterward.
func TestGateReleaseWinsOverOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 100 {
			faults := vfstest.NewFaults(vfstest.NewMem())
			gate := vfstest.NewGate(vfstest.OpSyncDir)
			faults.Inject(gate.Fault)
			done := make(chan error)
			go func() { done <- faults.Sync() }()
			synctest.Wait()
			held := gate.Next()
			held.Release(syscall.EIO)
			gate.Open()
			require.ErrorIs(t, <-done, syscall.EIO)
			held.Release(nil)
		}
	})
}

// TestGateWithSynctest checks that calls held at a gate are durably blocked, so that virtual time advances.
func TestGateWithSynctest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := vfstest.NewFaults(vfstest.NewMem())
		gate := vfstest.NewGate(vfstest.OpSyncDir)
		faults.Inject(gate.Fault)
		start := time.Now()
		var took [2]time.Duration
		for i := range took {
			go func() {
				if err := faults.Sync(); err != nil {
					t.Error(err)
				}
				took[i] = time.Since(start)
			}()
		}
		synctest.Wait() // both are blocked, even before Next is called
		held := gate.Next()
		time.Sleep(3 * time.Second)
		held.Release(nil)
		synctest.Wait()
		time.Sleep(time.Second)
		gate.Open()
		synctest.Wait()
		require.ElementsMatch(t, []time.Duration{3 * time.Second, 4 * time.Second}, took[:])
	})
}
