package wal

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

// A simulation drives a log as a store does and tracks the expected state. A snapshot is modeled as a position,
// which is durable as soon as it is set.
type simulation struct {
	t        *testing.T
	rng      *rand.Rand
	o        Options
	disk     *vfstest.Mem
	faults   *vfstest.Faults
	log      *Log
	truth    []persist.Record // all records from position 1, including failed appends
	written  int64            // last position for which Append succeeded
	durable  int64            // last durable position
	snapshot int64
	epoch    int // number of opens; makes the records of each unique
	opened   bool
	healthy  bool // no error since the last Begin
	synced   bool // each Append is followed by Sync
	calls    int  // file system calls, across all opens
	onCall   func(n int, c vfstest.Call) error
}

// errDisk is the error that tests inject.
var errDisk = syscall.EIO

func newSimulation(t *testing.T, rng *rand.Rand) *simulation {
	w := &simulation{t: t, rng: rng, truth: []persist.Record{}, o: Options{SegmentSize: 200 + rng.Int64N(800)}, synced: rng.IntN(3) == 0}
	w.use(vfstest.NewMem())
	w.open()
	return w
}

// use switches the simulation to the disk m.
func (w *simulation) use(m *vfstest.Mem) {
	w.disk, w.faults, w.opened = m, vfstest.NewFaults(m), false
	w.faults.Inject(func(c vfstest.Call) error {
		if w.calls++; w.onCall != nil {
			return w.onCall(w.calls, c)
		}
		return nil
	})
}

// copy returns an independent copy of the simulation that uses the disk m.
func (w *simulation) copy(m *vfstest.Mem) *simulation {
	c := *w
	c.truth, c.onCall = append([]persist.Record{}, w.truth...), nil
	c.use(m)
	return &c
}

func (w *simulation) last() int64 { return int64(len(w.truth)) }

// open opens the log and checks that it replays a prefix of the appended records that includes all durable records.
func (w *simulation) open() {
	w.epoch++
	w.opened = false
	w.log = Open(w.faults, w.o)
	var got []persist.Record
	found, err := w.log.Replay(w.t.Context(), "", w.snapshot, collect(&got))
	if err == nil {
		w.checkReplay(got, found, w.durable)
		w.truth = w.truth[:found.Position]
		w.written = w.last()
		err = w.log.Begin(history, w.last())
	}
	if err != nil {
		w.requireInjected(err)
		w.close()
		return
	}
	w.durable, w.opened, w.healthy = w.last(), true, true
}

// requireInjected fails the test unless err was injected.
func (w *simulation) requireInjected(err error) {
	w.t.Helper()
	require.ErrorIs(w.t, err, errDisk)
	require.NotNil(w.t, w.onCall)
}

func (w *simulation) checkReplay(got []persist.Record, found persist.Recovery, least int64) {
	w.t.Helper()
	require.GreaterOrEqual(w.t, found.Position, max(least, w.snapshot), "every durable record must be recovered")
	require.LessOrEqual(w.t, found.Position, max(w.last(), w.snapshot))
	require.Equal(w.t, w.truth[w.snapshot:found.Position], got, "the replayed records must equal the appended ones")
}

// begin calls Begin at the current position.
func (w *simulation) begin() {
	err := w.log.Begin(history, w.last())
	if w.healthy = err == nil; !w.healthy {
		w.requireInjected(err)
		return
	}
	w.durable = w.last()
}

// step performs one random operation on the log.
func (w *simulation) step() {
	switch n := w.rng.IntN(20); {
	case !w.opened:
		w.open()
	case !w.healthy:
		w.snapshot = w.last()
		w.begin()
	case n < 12:
		w.append(1 + w.rng.IntN(4))
	case n < 14:
		w.sync()
	case n < 15:
		w.syncWhileAppending()
	case n < 17:
		w.begin()
		w.snapshot = max(w.snapshot, w.durable)
	case n < 19:
		w.trim()
	case w.rng.IntN(2) == 0:
		w.close()
		w.open()
	default:
		w.kill()
	}
}

func (w *simulation) append(n int) {
	var batch []persist.Record
	for range n {
		at := w.last() + 1
		batch = append(batch, persist.Record{
			Position: at, Clock: w.rng.Int64N(100), Effects: fmt.Appendf(nil, "%d of %d, %0*d", at, w.epoch, w.rng.IntN(60), 0),
		})
		w.truth = append(w.truth, batch[len(batch)-1])
	}
	if err := w.log.Append(batch); err != nil {
		w.healthy = false
		w.requireInjected(err)
		return
	}
	w.written = w.last()
	if w.synced {
		w.sync()
	}
}

func (w *simulation) close() {
	if err := w.log.Close(); err != nil {
		w.requireInjected(err)
	}
}

func (w *simulation) trim() {
	if err := w.log.Trim(w.snapshot); err != nil {
		w.requireInjected(err)
	}
}

func (w *simulation) sync() {
	if err := w.log.Sync(); err != nil {
		w.healthy = false
		w.requireInjected(err)
		return
	}
	w.durable = w.last()
}

// syncWhileAppending syncs the written records and appends more before the sync finishes.
func (w *simulation) syncWhileAppending() {
	upTo := w.last()
	finish, err := w.log.StartSync()
	if err == nil {
		for range w.rng.IntN(3) {
			if w.append(1 + w.rng.IntN(3)); !w.healthy {
				return
			}
		}
		err = finish()
	}
	if err != nil {
		w.healthy = false
		w.requireInjected(err)
		require.Error(w.t, w.log.Sync(), "the next Sync must also report the failure")
		return
	}
	w.durable = max(w.durable, upTo)
}

// kill simulates a killed process and a restart, which must recover all written records.
func (w *simulation) kill() {
	after := w.disk.Kill()
	_ = w.log.Close() // the log belongs to the killed process
	l := Open(after.Clone(), w.o)
	var got []persist.Record
	found, err := l.Replay(w.t.Context(), "", w.snapshot, collect(&got))
	require.NoError(w.t, err)
	w.checkReplay(got, found, w.written)
	require.NoError(w.t, l.Close())
	w.use(after)
	w.open()
}

// checkPowerCut checks recovery from a power cut at this moment. If deep is set, it also cuts the power at each
// call during and after the recovery.
func (w *simulation) checkPowerCut(deep bool) {
	c := w.copy(w.disk.Clone().Crash(w.rng))
	if deep {
		c.onCall = func(_ int, call vfstest.Call) error {
			if changes(call.Op) {
				c.checkPowerCut(false)
			}
			return nil
		}
	}
	c.open()
	require.True(c.t, c.opened)
	c.append(1 + c.rng.IntN(3))
	c.sync()
	c.append(1)
	c.onCall = nil
	if deep {
		c.checkPowerCut(false)
	}
	require.NoError(c.t, c.log.Close())
}

// changes reports whether op affects the state of the disk after a power cut.
func changes(op vfstest.Op) bool {
	return op != vfstest.OpReadAt && op != vfstest.OpRead && op != vfstest.OpOpen && op != vfstest.OpSize && op != vfstest.OpList && op != vfstest.OpClose
}
