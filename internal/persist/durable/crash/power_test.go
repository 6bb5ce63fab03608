package crash

import (
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestPowerCutAtEveryCall writes, saves and reopens from one goroutine. All acknowledged writes must survive a
// power cut at any call, and a second power cut during recovery.
func TestPowerCutAtEveryCall(t *testing.T) {
	seeds(t, 2, func(t *testing.T, rng *rand.Rand) {
		w := newSimulation(t, durable.Options{Policy: durable.Always})
		w.on(func(c vfstest.Call) error {
			if changes(c.Op) {
				w.capture(c)
			}
			return nil
		})
		w.open()
		for range 60 {
			w.step(rng)
		}
		w.checkCrashPoints(rng, true)
		w.on(nil)
		w.end()
	})
}

// step performs one random operation: a write, a save or a reopen.
func (w *simulation) step(rng *rand.Rand) {
	switch n := rng.IntN(20); {
	case n < 16:
		require.NoError(w.t, w.write(w.t.Context(), change(rng.Uint64())))
	case n < 18:
		require.NoError(w.t, w.store.manager.Save(w.t.Context()))
	default:
		w.close()
		w.open()
	}
}

// TestPowerCutsUnderLoad cuts the power or kills the process at a random call during concurrent writes, reads and
// saves, and repeats this on the recovered store.
func TestPowerCutsUnderLoad(t *testing.T) {
	testenv.Slow(t)
	for name, policy := range map[string]durable.Policy{"always": durable.Always, "never": durable.Never} {
		t.Run(name, func(t *testing.T) {
			seeds(t, 8, func(t *testing.T, rng *rand.Rand) {
				w := newSimulation(t, durable.Options{Policy: policy, Config: durable.Config{GrowthPercent: 100, GrowthMinSize: 20_000}})
				w.someSync = rng.IntN(2) == 0
				for range 4 {
					w.load(rng)
				}
				w.open()
				w.end()
			})
		})
	}
}

// load opens the store and uses it until the power is cut.
func (w *simulation) load(rng *rand.Rand) {
	w.on(nil)
	w.open()
	left := w.cutPower(rand.New(rand.NewPCG(rng.Uint64(), 0)))
	var all sync.WaitGroup
	for range 2 {
		all.Go(w.saver)
		all.Go(w.reader)
	}
	failed := w.writers(w.t.Context(), 4, 3000, change(rng.Uint64()), w.pause)
	all.Wait()
	_ = w.store.close() // fails after the crash
	for _, err := range failed {
		require.ErrorIs(w.t, err, vfstest.ErrCrashed)
	}
	w.checkCrashPoints(rng, false)
	w.use(left())
}

// cutPower schedules a power cut or a kill at a random call. The returned function returns the disk as the crash
// left it.
func (w *simulation) cutPower(rng *rand.Rand) (left func() *vfstest.Mem) {
	var mu sync.Mutex
	var after *vfstest.Mem
	n := 5 + rng.IntN(250)
	w.on(func(c vfstest.Call) error {
		mu.Lock()
		takes := w.pause(rng)
		mu.Unlock()
		sleep(takes)
		mu.Lock()
		defer mu.Unlock()
		switch n--; {
		case n < 0:
		case n == 0 && rng.IntN(3) == 0:
			after = w.disk.Kill()
		case n == 0:
			after = w.disk.Crash(rng)
		case rng.IntN(15) == 0 && changes(c.Op):
			w.capture(c)
		}
		return nil
	})
	return func() *vfstest.Mem { return after }
}

// pause returns how long a writer sleeps between writes. With Always, writers already block on the disk. With other
// policies, virtual time would not advance without the pause.
func (w *simulation) pause(rng *rand.Rand) time.Duration {
	if w.o.Policy == durable.Always {
		return 0
	}
	return time.Duration(rng.IntN(8)) * time.Millisecond
}

// saver takes snapshots until the log fails.
func (w *simulation) saver() {
	rng := rand.New(rand.NewPCG(0, 0))
	for w.store.manager.Status().LogErr == nil {
		err := w.store.manager.Save(w.t.Context())
		if err != nil && !errors.Is(err, durable.ErrSaving) && !errors.Is(err, vfstest.ErrCrashed) {
			w.t.Error(err)
		}
		sleep(w.pause(rng))
	}
}

// reader reads until the log fails. With Always, it records every position that it observes as durable.
func (w *simulation) reader() {
	rng := rand.New(rand.NewPCG(0, 0))
	for n := 0; w.store.manager.Status().LogErr == nil; n++ {
		position, err := w.read(w.t.Context(), key("last", n%8))
		if err != nil {
			w.t.Error(err)
		}
		sleep(w.pause(rng))
		if w.store.manager.Status().LogErr == nil && w.o.Policy == durable.Always {
			w.past.mu.Lock()
			w.past.floor = max(w.past.floor, position)
			w.past.mu.Unlock()
		}
	}
}
