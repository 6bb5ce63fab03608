package redistest

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// TestCleanupClosesClientsAndListener checks that the fake's cleanup ends open connections, blocked calls and the
// listener without a failure.
func TestCleanupClosesClientsAndListener(t *testing.T) {
	rec := &recorder{TB: t}
	var s *Server
	waited := make(chan error, 1)
	failed := rec.run(func() {
		s = New(rec, Options{})
		_ = s.Addr()
		p := dial(t, s)
		p.do("SET k v EX 100", "+OK\r\n")
		p.send("BLPOP list 0\r\n")
		go func() {
			_, err := types.NewList[string](s.Store(), "other").WaitPopFront(context.Background())
			waited <- err
		}()
		require.True(t, eventually(func() bool { return s.Store().Stats().Waiting == 2 }))
		require.NotEmpty(t, s.goroutines())
	})
	require.Empty(t, failed)
	require.ErrorIs(t, <-waited, store.ErrClosed)
	require.Empty(t, s.goroutines())
}

// TestLeakedGoroutineIsReported checks that cleanup reports a goroutine that has the fake's label, and attributes
// it only to that fake.
func TestLeakedGoroutineIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the leak check's timeout passes in virtual time
		rec, end := &recorder{TB: t}, make(chan struct{})
		failed := rec.run(func() {
			s, other := New(rec, Options{}), New(rec, Options{})
			s.runLabeled(func() { go bridge.Engine(s.store).Contained("test", func() { leftBehind(end) })() })
			synctest.Wait()
			require.Empty(t, other.goroutines())
		})
		close(end)
		require.Contains(t, failed, "redistest: goroutines still running after Close:\n1 @ ")
		require.Contains(t, failed, "redistest.leftBehind")
	})
}

func leftBehind(end chan struct{}) { <-end }

// TestCallersTaskIsNoLeak checks that cleanup ignores a task of the store that the fake has not started, such as a
// queue's worker.
func TestCallersTaskIsNoLeak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec, end := &recorder{TB: t}, make(chan struct{})
		failed := rec.run(func() {
			go bridge.Engine(New(rec, Options{}).store).Contained("test", func() { leftBehind(end) })()
			synctest.Wait()
		})
		close(end)
		require.Empty(t, failed)
	})
}

// TestCloseIgnoresOtherGoroutines checks that the work of Close does not grow with the test binary's goroutines.
func TestCloseIgnoresOtherGoroutines(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the invariants tag makes Close examine all goroutines")
	}
	end := make(chan struct{})
	defer close(end)
	for range 5000 {
		go leftBehind(end)
	}
	s := New(t, Options{})
	dial(t, s).do("SET k v", "+OK\r\n")
	require.Less(t, testenv.Allocated(s.Close), int64(100<<10))
}

// TestLeakedWaiterIsReported checks that cleanup reports a waiter that is still parked after the store is closed.
func TestLeakedWaiterIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := &recorder{TB: t}
		failed := rec.run(func() {
			e := bridge.Engine(New(rec, Options{}).Store())
			k := engine.KeyOf([]byte("k"))
			e.Begin(engine.Plan{Keys: []engine.Key{k}}).Park(&engine.Waiter{Keys: []engine.Key{k}, Kind: engine.List})
		})
		require.Equal(t, "redistest: 1 callers are still blocked on a key after Close\n", failed)
	})
}

// TestMiscountIsReported checks that cleanup detects a value whose size changed without updating the memory
// accounting.
func TestMiscountIsReported(t *testing.T) {
	rec := &recorder{TB: t}
	failed := rec.run(func() {
		s := New(rec, Options{})
		dial(t, s).do("SADD s 1 2 3", ":3\r\n")
		e, k := bridge.Engine(s.Store()), engine.KeyOf([]byte("s"))
		tx := e.Begin(engine.Plan{Keys: []engine.Key{k}})
		entry, err := tx.LookupAs(k, engine.Set)
		require.NoError(t, err)
		entry.Collection().Restore("hashtable")
		tx.Commit()
	})
	require.Regexp(t, `^redistest: memory accounting mismatch: the keys use \d+ bytes, but the store counts \d+\n$`, failed)
}

// TestNewAllocatesLittle checks the allocations of an unused fake. A test suite may create thousands.
func TestNewAllocatesLittle(t *testing.T) {
	if raceEnabled || invariants.Enabled {
		t.Skip("the race detector and the invariants tag add allocations")
	}
	require.Less(t, testing.AllocsPerRun(100, func() { New(nil, Options{}).Close() }), 105.0)
}
