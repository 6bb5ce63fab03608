package crash

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

// jumpingClock is a clock whose wall time can be shifted. Its timers are unaffected.
type jumpingClock struct{ by atomic.Int64 }

// Now returns the shifted time.
func (c *jumpingClock) Now() time.Time { return time.Now().Add(time.Duration(c.by.Load())) }

// AfterFunc calls f after d, regardless of jumps.
func (c *jumpingClock) AfterFunc(d time.Duration, f func()) clocks.Timer { return time.AfterFunc(d, f) }

// jump sets the clock back or forward, by up to a year.
func (c *jumpingClock) jump(rng *rand.Rand) {
	const year = 365 * 24 * time.Hour
	c.by.Store(int64(time.Duration(rng.Int64N(int64(2*year))) - year))
}

// TestLossWindowWithClockJumps checks that clock jumps affect neither the one-second loss window nor the recovered
// contents.
func TestLossWindowWithClockJumps(t *testing.T) {
	seeds(t, 4, func(t *testing.T, rng *rand.Rand) {
		clock := new(jumpingClock)
		w := newSimulation(t, durable.Options{Policy: durable.EverySecond})
		w.fastDisk, w.clock = true, clock
		w.open()
		w.on(w.slowCalls(false, rand.New(rand.NewPCG(rng.Uint64(), 0))))
		stop, looks := make(chan struct{}), rand.New(rand.NewPCG(rng.Uint64(), 1))
		var all sync.WaitGroup
		all.Go(func() {
			for !closed(stop) {
				clock.jump(looks)
				sleep(time.Duration(looks.IntN(300)) * time.Millisecond)
				w.capture(vfstest.Call{})
			}
		})
		pause := func(rng *rand.Rand) time.Duration { return time.Duration(rng.IntN(100)) * time.Millisecond }
		for _, err := range w.writers(t.Context(), 3, 100, change(rng.Uint64()), pause) {
			require.NoError(t, err)
		}
		close(stop)
		all.Wait()
		w.on(nil)
		w.checkCrashPoints(rng, false)
		w.end()
	})
}

// TestSaveRulesWithClockJumps checks that save rules and retries fire on time after the clock is set back.
func TestSaveRulesWithClockJumps(t *testing.T) {
	seeds(t, 1, func(t *testing.T, rng *rand.Rand) {
		clock := new(jumpingClock)
		o := durable.Options{LogOff: true, Config: durable.Config{Rules: []durable.Rule{{After: time.Minute, Changes: 1}}}}
		w := newSimulation(t, o)
		w.lockAll, w.clock = true, clock
		w.open()
		for range 3 {
			require.NoError(t, w.write(t.Context(), change(rng.Uint64())))
			sleep(10 * time.Second)
			clock.by.Add(-int64(time.Hour))
			require.NoError(t, w.write(t.Context(), change(rng.Uint64())))
			sleep(2 * time.Minute)
			require.Zero(t, w.store.manager.Status().Changes, "all changes must be saved although the clock jumped back")
		}
		w.on(vfstest.Fail(errDisk, vfstest.OpCreate))
		require.NoError(t, w.write(t.Context(), change(rng.Uint64())))
		sleep(2 * time.Minute)
		require.ErrorIs(t, w.write(t.Context(), change(rng.Uint64())), engine.ErrSnapshotFailed)
		clock.by.Add(-int64(time.Hour))
		w.on(nil)
		sleep(20 * time.Second)
		require.NoError(t, w.write(t.Context(), change(rng.Uint64())))
		w.end()
	})
}

// TestExpiryWithClockJumps checks that expired keys do not reappear when the store is reopened with an earlier
// clock.
func TestExpiryWithClockJumps(t *testing.T) {
	seeds(t, 1, func(t *testing.T, _ *rand.Rand) {
		clock, d := new(jumpingClock), vfstest.NewMem()
		for _, name := range []string{"a", "b"} {
			s, err := open(t.Context(), d, durable.Options{}, clock)
			require.NoError(t, err)
			k := engine.KeyOf([]byte(name))
			tx := s.Begin(engine.Plan{Keys: []engine.Key{k}})
			require.NoError(t, tx.PutString(k, []byte("v"), s.Now()+60_000))
			tx.Commit()
			clock.by.Add(int64(time.Hour))
			sleep(2 * time.Minute)
			require.Zero(t, s.Len(0), "the key must expire after the clock jumps forward")
			clock.by.Add(-2 * int64(time.Hour))
			digest, position := digestOf(t, s.Engine), s.Position()
			require.NoError(t, s.close())
			s, err = open(t.Context(), d, durable.Options{}, clock)
			require.NoError(t, err)
			require.Equal(t, position, s.Position())
			require.Equal(t, digest, digestOf(t, s.Engine))
			require.Zero(t, s.Len(0))
			require.NoError(t, s.close())
		}
	})
}
