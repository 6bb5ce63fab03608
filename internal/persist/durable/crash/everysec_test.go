package crash

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestEverySecondLossWindow cuts the power at and between calls, also during saves and on a disk whose calls take
// seconds. The lost writes must span at most one second, which on a fast disk is the last second.
func TestEverySecondLossWindow(t *testing.T) {
	testenv.Slow(t)
	for name, slow := range map[string]bool{"quick": false, "slow": true} {
		t.Run(name, func(t *testing.T) {
			seeds(t, 8, func(t *testing.T, rng *rand.Rand) {
				w := newSimulation(t, durable.Options{Policy: durable.EverySecond})
				w.fastDisk = !slow
				w.open()
				w.on(w.slowCalls(slow, rand.New(rand.NewPCG(rng.Uint64(), 0))))
				stop := make(chan struct{})
				var all sync.WaitGroup
				looks := rand.New(rand.NewPCG(rng.Uint64(), 1))
				all.Go(func() { w.watch(stop, looks) })
				pause := func(rng *rand.Rand) time.Duration { return time.Duration(rng.IntN(100)) * time.Millisecond }
				for _, err := range w.writers(t.Context(), 3, 100, change(rng.Uint64()), pause) {
					require.NoError(t, err)
				}
				sleep(time.Duration(rng.IntN(2000)) * time.Millisecond) // idle period
				close(stop)
				all.Wait()
				w.on(nil)
				w.checkCrashPoints(rng, false)
				require.NotEmpty(t, w.past.acks)
				w.end()
			})
		})
	}
}

// slowCalls returns a fault that captures random crash points and, if slow is set, delays random calls.
func (w *simulation) slowCalls(slow bool, rng *rand.Rand) vfstest.Fault {
	var mu sync.Mutex
	return func(c vfstest.Call) error {
		mu.Lock()
		look, takes := rng.IntN(8) == 0 && changes(c.Op), time.Duration(0)
		if slow && changes(c.Op) && rng.IntN(3) == 0 {
			takes = time.Duration(rng.IntN(3000)) * time.Millisecond
		}
		mu.Unlock()
		if look {
			w.capture(c)
		}
		sleep(takes)
		return nil
	}
}

// watch captures crash points at random times, and occasionally saves, until stop is closed.
func (w *simulation) watch(stop <-chan struct{}, rng *rand.Rand) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(rng.IntN(400)) * time.Millisecond):
		}
		if w.capture(vfstest.Call{}); rng.IntN(10) == 0 {
			if err := w.store.manager.Save(w.t.Context()); err != nil {
				w.t.Error(err)
			}
		}
	}
}
