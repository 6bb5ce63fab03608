package crash

import (
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

// switchLog disables the log, calls off, and enables the log again, which makes all acknowledged writes durable.
func (w *simulation) switchLog(off func()) error {
	w.epoch.Add(1)
	if err := w.store.manager.SetLog(w.t.Context(), false); err != nil {
		return err
	}
	off()
	if err := w.store.manager.SetLog(w.t.Context(), true); err != nil {
		if w.store.manager.LogOn() {
			w.t.Error("the log is on although SetLog failed: ", err)
		}
		return err
	}
	w.past.markDurable()
	w.epoch.Add(1)
	return nil
}

// markDurable records that all acknowledged writes are durable.
func (h *history) markDurable() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, a := range h.acks {
		h.floor = max(h.floor, a.position)
	}
}

// TestPowerCutsWhileTheLogIsSwitched toggles the log under load. Writes acknowledged while it was on must survive,
// and other writes must not be recovered partially.
func TestPowerCutsWhileTheLogIsSwitched(t *testing.T) {
	seeds(t, 6, func(t *testing.T, rng *rand.Rand) {
		w := newSimulation(t, durable.Options{Policy: durable.Always})
		w.lockAll = true
		w.open()
		looks := rand.New(rand.NewPCG(rng.Uint64(), 0))
		var mu sync.Mutex
		w.on(func(c vfstest.Call) error {
			mu.Lock()
			defer mu.Unlock()
			if changes(c.Op) && rng.IntN(8) == 0 {
				w.capture(c)
			}
			return nil
		})
		ctx := t.Context()
		var all sync.WaitGroup
		stop := make(chan struct{})
		all.Go(func() {
			for range 12 {
				if err := w.switchLog(func() { w.whileOff(looks) }); err != nil {
					t.Error(err)
				}
				sleep(time.Duration(looks.IntN(20)) * time.Millisecond)
			}
			close(stop)
		})
		for i := range 3 {
			all.Go(func() {
				for n := change(i * 1_000_000); !closed(stop); n++ {
					if err := w.write(ctx, n); err != nil {
						t.Error(err)
					}
					sleep(time.Millisecond) // without a log, writes never block
				}
			})
		}
		all.Wait()
		w.checkCrashPoints(rand.New(rand.NewPCG(1, 1)), false)
		w.on(nil)
		w.end()
	})
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// whileOff captures crash points, and sometimes saves, while the log is disabled.
func (w *simulation) whileOff(rng *rand.Rand) {
	w.capture(vfstest.Call{})
	sleep(time.Duration(rng.IntN(20)) * time.Millisecond)
	if rng.IntN(3) == 0 {
		if err := w.store.manager.Save(w.t.Context()); err != nil {
			w.t.Error(err)
		}
	}
	w.capture(vfstest.Call{})
}

// TestWritesDuringSetLogBecomeDurable checks that such writes do not block, and are durable when SetLog returns
// even if no other write follows.
func TestWritesDuringSetLogBecomeDurable(t *testing.T) {
	for _, policy := range []durable.Policy{durable.Always, durable.EverySecond} {
		seeds(t, 2, func(t *testing.T, rng *rand.Rand) {
			w := newSimulation(t, durable.Options{Policy: policy})
			w.lockAll = true
			w.open()
			opening, wrote := false, 0
			w.on(func(c vfstest.Call) error {
				if opening && wrote < 3 && strings.HasPrefix(c.Name, "log-") && changes(c.Op) {
					wrote++
					require.NoError(t, w.write(t.Context(), change(wrote)))
				}
				return nil
			})
			require.NoError(t, w.switchLog(func() {
				require.NoError(t, w.write(t.Context(), 0))
				opening = true
			}))
			opening = false
			require.Positive(t, wrote)
			for range 10 {
				w.capture(vfstest.Call{})
			}
			w.checkCrashPoints(rng, false)
			w.end()
		})
	}
}

// TestWaitDurableDuringSetLog checks that WaitDurable blocks until the data is on disk.
func TestWaitDurableDuringSetLog(t *testing.T) {
	seeds(t, 1, func(t *testing.T, rng *rand.Rand) {
		w := newSimulation(t, durable.Options{Policy: durable.EverySecond})
		w.lockAll = true
		w.open()
		var all sync.WaitGroup
		opening := false
		w.on(func(c vfstest.Call) error {
			if opening && strings.HasPrefix(c.Name, "snapshot-") && c.Op == vfstest.OpCreate {
				opening = false
				all.Go(func() {
					p := w.store.Position()
					if err := w.store.manager.WaitDurable(t.Context(), p); err != nil {
						t.Error(err)
					}
					w.past.mu.Lock()
					w.past.floor = max(w.past.floor, p)
					w.past.mu.Unlock()
					for range 10 {
						w.capture(vfstest.Call{})
					}
				})
				sleep(time.Second)
			}
			return nil
		})
		require.NoError(t, w.switchLog(func() {
			require.NoError(t, w.write(t.Context(), 1))
			opening = true
		}))
		all.Wait()
		w.checkCrashPoints(rng, false)
		w.on(nil)
		w.end()
	})
}

// TestSetLogWithDiskErrors fails the disk at each call. Whatever SetLog returns, the store must accept writes once
// the disk works again, and lose none.
func TestSetLogWithDiskErrors(t *testing.T) {
	for name, failing := range map[string]int{"once": 1, "long": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			seeds(t, 1, func(t *testing.T, rng *rand.Rand) {
				seed := rng.Uint64()
				for at, more := 1, true; more; at++ {
					more = switchAndFail(t, rand.New(rand.NewPCG(seed, 0)), at, failing)
				}
			})
		})
	}
}

func switchAndFail(t *testing.T, rng *rand.Rand, at, failing int) bool {
	w := newSimulation(t, durable.Options{Policy: durable.Always})
	w.lockAll = true
	w.open()
	begun := false
	w.mayFail = func() bool { return begun }
	w.faults.Inject(func(c vfstest.Call) error {
		if begun = begun || c.N >= at; c.N >= at && c.N-at < failing {
			return failure(rng, c)
		}
		return nil
	})
	for range 3 {
		w.writeWithFaults(rng)
		w.requireInjected(w.switchLog(func() {
			err := w.write(t.Context(), change(rng.Uint64()))
			w.requireInjected(err)
			if err != nil {
				require.ErrorIs(t, err, durable.ErrDisk)
			}
		}))
	}
	w.faults.Inject(nil)
	t.Logf("failed at call %d", at)
	sleep(time.Minute)
	w.mayFail = func() bool { return false }
	require.NoError(t, w.store.manager.SetLog(t.Context(), true))
	w.past.markDurable()
	if w.epoch.Load()%2 == 1 {
		w.epoch.Add(1)
	}
	w.checkRecovery(crashPoint{disk: w.disk, acks: w.past.acks, floor: w.past.floor}, w.disk.Clone().Crash(rng), false, rng)
	w.checkSelfRecovery(rng)
	w.past.close()
	return begun
}
