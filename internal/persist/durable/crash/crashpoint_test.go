package crash

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
)

// A crashPoint is a copy of the disk at a file system call, with the writes acknowledged by then.
type crashPoint struct {
	call  vfstest.Call
	disk  *vfstest.Mem
	acks  []ack
	floor int64
	now   time.Time
}

// crashPoints collects crash points, to be checked once all changes are recorded.
type crashPoints struct {
	mu   sync.Mutex
	all  []crashPoint
	over bool // collection has stopped
}

// capture records a crash point for the call c. It reads the acknowledgments before it copies the disk, so the copy
// may hold more durable data than required but never less.
func (w *simulation) capture(c vfstest.Call) {
	acks, floor := w.past.acknowledged()
	m := crashPoint{call: c, acks: acks, floor: floor, now: time.Now(), disk: w.disk.Clone()}
	w.points.mu.Lock()
	defer w.points.mu.Unlock()
	if !w.points.over {
		w.points.all = append(w.points.all, m)
	}
}

// take removes and returns the collected crash points. If over is set, collection stops.
func (m *crashPoints) take(over bool) []crashPoint {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.all
	m.all, m.over = nil, over
	return all
}

// changes reports whether op affects the state of the disk after a power cut.
func changes(op vfstest.Op) bool {
	switch op {
	case vfstest.OpReadAt, vfstest.OpRead, vfstest.OpOpen, vfstest.OpSize, vfstest.OpList, vfstest.OpClose, vfstest.OpLock, vfstest.OpUnlock:
		return false
	}
	return true
}

// checkCrashPoints checks recovery from a power cut, and sometimes from a kill, at each captured point. No writer
// may be running. If deep is set, it occasionally cuts the power during the recovery too.
func (w *simulation) checkCrashPoints(rng *rand.Rand, deep bool) {
	w.t.Helper()
	for _, m := range w.points.take(false) {
		w.checkRecovery(m, m.disk.Clone().Crash(rng), deep && rng.IntN(20) == 0, rng)
		if rng.IntN(4) == 0 {
			w.checkRecovery(w.killed(m), m.disk.Kill(), false, rng)
		}
	}
}

// killed returns m with the guarantees that apply to a kill without power loss. With EverySecond, all acknowledged
// writes have reached the operating system, provided the log was never disabled.
func (w *simulation) killed(m crashPoint) crashPoint {
	if w.o.Policy == durable.EverySecond && w.epoch.Load() == 0 {
		for _, a := range m.acks {
			m.floor = max(m.floor, a.position)
		}
	}
	return m
}

// checkRecovery opens the disk left, which remains from a crash at m, and checks its contents. If deep is set, it
// continues to use the store and checks a power cut at each call during and after the recovery.
func (w *simulation) checkRecovery(m crashPoint, left *vfstest.Mem, deep bool, rng *rand.Rand) {
	w.t.Helper()
	w.t.Logf("at call %v, with %d writes acknowledged, %d of them durable", m.call, len(m.acks), m.floor) // shown on failure
	c := &simulation{t: w.t, o: w.o, lockAll: w.lockAll, past: w.past.withFloor(m.floor), points: new(crashPoints)}
	c.use(left)
	if deep {
		c.on(func(call vfstest.Call) error {
			if changes(call.Op) {
				c.capture(call)
			}
			return nil
		})
	}
	s, err := open(w.t.Context(), c.faults, w.o, w.clock)
	require.NoError(w.t, err)
	w.check(s, m.floor)
	w.checkLossWindow(m, s.Position())
	if deep {
		recovering := c.points.take(false)
		c.store, c.past = s, w.past.copy(s.Position())
		c.useAndClose(rng)
		w.checkRecoveryPoints(recovering, rng)
		c.checkCrashPoints(rng, false)
		c.past.close()
		return
	}
	require.NoError(w.t, s.close())
}

// checkRecoveryPoints checks crash points captured during a recovery, which must meet the guarantees of the
// original crash.
func (w *simulation) checkRecoveryPoints(all []crashPoint, rng *rand.Rand) {
	for _, m := range all {
		w.checkRecovery(m, m.disk.Clone().Crash(rng), false, rng)
	}
}

// useAndClose writes to a recovered store, saves it and closes it.
func (w *simulation) useAndClose(rng *rand.Rand) {
	for range 3 {
		require.NoError(w.t, w.write(w.t.Context(), change(rng.Uint64())))
	}
	require.NoError(w.t, w.store.manager.Save(w.t.Context()))
	require.NoError(w.t, w.write(w.t.Context(), change(rng.Uint64())))
	w.close()
}

// checkLossWindow checks that, with EverySecond, the writes lost after position found were all acknowledged within
// one second.
func (w *simulation) checkLossWindow(m crashPoint, found int64) {
	w.t.Helper()
	if w.o.Policy != durable.EverySecond {
		return
	}
	var first, last time.Time
	for _, a := range m.acks {
		if a.position <= found {
			continue
		}
		if first.IsZero() {
			first = a.at
		}
		last = a.at
	}
	require.LessOrEqual(w.t, last.Sub(first), time.Second, "the lost writes must span at most one second")
	if w.fastDisk && !first.IsZero() {
		require.LessOrEqual(w.t, m.now.Sub(first), time.Second,
			"no lost write may be more than one second older than the crash")
	}
}
