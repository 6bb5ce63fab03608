package crash

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
)

// errDisk is the error that tests inject.
var errDisk = syscall.EIO

// TestFaultAtEveryCall fails the disk at each call, once, for a few calls, or indefinitely. An acknowledged write
// must never be lost, later writes must be rejected without effect, and reads must continue. Once the disk works,
// the store must recover by itself with all in-memory data.
func TestFaultAtEveryCall(t *testing.T) {
	testenv.Slow(t)
	const forever = 1 << 30
	for _, failing := range []int{1, 4, forever} {
		for _, policy := range []durable.Policy{durable.Always, durable.EverySecond} {
			t.Run(fmt.Sprintf("policy=%d/calls=%d", policy, failing), func(t *testing.T) {
				seeds(t, 1, func(t *testing.T, rng *rand.Rand) {
					seed := rng.Uint64()
					for at, more := 1, true; more; at++ {
						more = failOnce(t, rand.New(rand.NewPCG(seed, 0)), policy, at, failing)
					}
				})
			})
		}
	}
}

// failOnce runs a random workload in which failing consecutive calls fail, starting with call number at. It reports
// whether the workload reached that call.
func failOnce(t *testing.T, rng *rand.Rand, policy durable.Policy, at, failing int) bool {
	w := newSimulation(t, durable.Options{Policy: policy, Config: durable.Config{GrowthPercent: 100, GrowthMinSize: 8_000}})
	looks, begun := rand.New(rand.NewPCG(uint64(at), 0)), false
	w.faults.Inject(func(c vfstest.Call) error {
		if c.N >= at {
			begun = true
		}
		if changes(c.Op) && begun && looks.IntN(10) == 0 {
			w.capture(c)
		}
		if c.N >= at && c.N-at < failing {
			return failure(looks, c)
		}
		return nil
	})
	w.mayFail = func() bool { return begun }
	for range 18 {
		w.stepWithFaults(rng)
	}
	more := begun
	w.faults.Inject(nil)
	w.checkSelfRecovery(rng)
	w.checkCrashPoints(looks, false)
	w.past.close()
	return more
}

// failure returns a random error to inject into c, sometimes a short write.
func failure(rng *rand.Rand, c vfstest.Call) error {
	switch {
	case c.Op == vfstest.OpWrite && rng.IntN(2) == 0:
		return &vfstest.ShortError{Bytes: rng.IntN(c.Bytes + 1), Err: syscall.ENOSPC}
	case rng.IntN(3) == 0:
		return syscall.ENOSPC
	}
	return errDisk
}

// stepWithFaults is like step but tolerates injected errors.
func (w *simulation) stepWithFaults(rng *rand.Rand) {
	if w.store == nil {
		w.tryOpen()
		return
	}
	switch n := rng.IntN(20); {
	case n < 13:
		w.writeWithFaults(rng)
	case n < 15:
		w.requireInjected(w.store.manager.Save(w.t.Context()))
	case n < 17:
		sleep(time.Duration(rng.IntN(700)) * time.Millisecond)
	case n < 18:
		w.requireInjected(w.store.manager.WaitDurable(w.t.Context(), w.store.Position()))
	default:
		if w.tryClose(); rng.IntN(2) == 0 {
			w.tryOpen()
		}
	}
}

// requireInjected fails the test unless err is nil, ErrSaving or an injected disk error.
func (w *simulation) requireInjected(err error) {
	w.t.Helper()
	if err != nil && !errors.Is(err, durable.ErrSaving) {
		require.True(w.t, errors.Is(err, errDisk) || errors.Is(err, syscall.ENOSPC), "%v", err)
		require.True(w.t, w.mayFail(), "%v", err)
	}
}

// tryOpen opens the store, tolerating injected errors, and checks the recovered contents against the history.
func (w *simulation) tryOpen() {
	s, err := open(w.t.Context(), w.faults, w.o, w.clock)
	if err != nil {
		w.requireInjected(err)
		return
	}
	w.store = s
	w.check(s, w.past.floor)
	w.past.truncate(s.Position())
}

// tryClose closes the store, tolerating injected errors. If it succeeds, all writes are durable.
func (w *simulation) tryClose() {
	last := w.store.Position()
	err := w.store.close()
	if w.store = nil; err == nil {
		w.past.floor = max(w.past.floor, last)
	}
	w.requireInjected(err)
}

// writeWithFaults writes a change and checks that the store's state matches the error returned.
func (w *simulation) writeWithFaults(rng *rand.Rand) {
	w.t.Helper()
	had := w.store.Position()
	err := w.write(w.t.Context(), change(rng.Uint64()))
	w.requireInjected(err)
	_, rerr := w.read(w.t.Context(), key("string", 1))
	require.NoError(w.t, rerr, "reads must succeed despite disk errors")
	switch {
	case err == nil:
		require.Equal(w.t, had+1, w.store.Position())
	case errors.Is(err, durable.ErrNotDurable):
		require.Equal(w.t, had+1, w.store.Position(), "a write that returns ErrNotDurable must stay applied")
		err = w.write(w.t.Context(), change(rng.Uint64()))
		require.ErrorIs(w.t, err, durable.ErrDisk, "the write after ErrNotDurable must be refused")
		require.Equal(w.t, had+1, w.store.Position())
	default:
		require.ErrorIs(w.t, err, durable.ErrDisk)
		require.Equal(w.t, had, w.store.Position(), "a write that returns ErrDisk must have no effect")
	}
}

// checkSelfRecovery checks that the store recovers by itself once the disk works again, and that its contents are
// correct in memory and after reopening.
func (w *simulation) checkSelfRecovery(rng *rand.Rand) {
	w.t.Helper()
	w.mayFail = func() bool { return false }
	if w.store == nil {
		w.open()
	}
	sleep(15 * time.Second)
	require.NoError(w.t, w.store.DiskError())
	require.NoError(w.t, w.store.manager.Status().LogErr)
	require.Equal(w.t, w.store.Position(), w.store.manager.Status().Durable,
		"all applied writes must be durable once the disk recovers")
	require.NoError(w.t, w.write(w.t.Context(), change(rng.Uint64())))
	p := w.store.Position()
	require.Equal(w.t, w.past.digest(w.t, p), digestOf(w.t, w.store.Engine))
	w.close()
	w.open()
	require.Equal(w.t, p, w.store.Position())
	w.close()
}
