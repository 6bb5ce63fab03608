package wal

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/testenv"
)

// rounds is the number of seeds for the randomized tests.
var rounds = flag.Int("rounds", 20, "how many seeds the tests with random numbers take")

// TestPowerCutAtEveryCall checks that after a power cut at any call, including during recovery, the log holds a
// prefix of the written records that includes all durable records, and accepts more.
func TestPowerCutAtEveryCall(t *testing.T) {
	testenv.Sequential(t)
	seeds(t, *rounds, func(t *testing.T, rng *rand.Rand) {
		w := newSimulation(t, rng)
		w.onCall = func(_ int, c vfstest.Call) error {
			if changes(c.Op) {
				w.checkPowerCut(rng.IntN(4) == 0)
			}
			return nil
		}
		for range 40 {
			w.step()
		}
		require.NoError(t, w.log.Close())
	})
}

// TestPowerCutAfterErrors is like TestPowerCutAtEveryCall but adds random failed writes, short writes and failed
// fsyncs.
func TestPowerCutAfterErrors(t *testing.T) {
	testenv.Sequential(t)
	seeds(t, *rounds, func(t *testing.T, rng *rand.Rand) {
		w := newSimulation(t, rng)
		w.onCall = func(_ int, c vfstest.Call) error {
			if changes(c.Op) {
				w.checkPowerCut(rng.IntN(8) == 0)
			}
			if rng.IntN(12) == 0 {
				return failure(rng, c)
			}
			return nil
		}
		for range 60 {
			w.step()
		}
		w.onCall = nil
		w.checkPowerCut(true)
		require.NoError(t, w.log.Close())
	})
}

// failure returns an error to inject into c, sometimes a short write.
func failure(rng *rand.Rand, c vfstest.Call) error {
	if c.Op == vfstest.OpWrite && rng.IntN(2) == 0 {
		return &vfstest.ShortError{Bytes: rng.IntN(c.Bytes + 1), Err: errDisk}
	}
	return errDisk
}

// TestFaultAtEveryCall fails each file system call, alone or with the next few. The log must report the error, lose
// nothing, and work again after Begin.
func TestFaultAtEveryCall(t *testing.T) {
	testenv.Sequential(t)
	seeds(t, max(*rounds/4, 1), func(t *testing.T, rng *rand.Rand) {
		seed := rng.Uint64()
		for at := 1; ; at++ {
			rng := rand.New(rand.NewPCG(seed, 0))
			w := newSimulation(t, rng)
			first, failed := w.calls, 0
			w.onCall = func(n int, c vfstest.Call) error {
				if n -= first; n < at || n >= at+1+at%3*4 {
					return nil
				}
				failed++
				return failure(rng, c)
			}
			for range 40 {
				w.step()
			}
			for range 3 { // the disk works again
				w.onCall = nil
				w.heal()
			}
			w.checkPowerCut(false)
			w.kill()
			require.NoError(t, w.log.Close())
			if failed == 0 {
				return
			}
		}
	})
}

// heal recovers the log from any failure and checks that it can append and sync.
func (w *simulation) heal() {
	if !w.opened || !w.healthy {
		w.step()
	}
	require.True(w.t, w.opened && w.healthy)
	w.append(1)
	w.sync()
}

// TestFailedSegmentIsAbandoned checks that after a write or fsync error, Append fails until Begin, and the file is
// never written or synced again.
func TestFailedSegmentIsAbandoned(t *testing.T) {
	for _, op := range []vfstest.Op{vfstest.OpWrite, vfstest.OpSync} {
		m := vfstest.NewMem()
		d := vfstest.NewFaults(m)
		l := begin(t, d, Options{}, 0)
		require.NoError(t, l.Append(records(1, 3)))
		require.NoError(t, l.Sync())
		require.NoError(t, l.Append(records(4, 5)))
		d.Inject(vfstest.Fail(errDisk, op))
		err := l.Append(records(6, 6))
		if op == vfstest.OpSync {
			require.NoError(t, err)
			err = l.Sync()
		}
		require.ErrorIs(t, err, errDisk)
		name := logs(t, m)[0]
		d.Inject(func(c vfstest.Call) error {
			if c.Name == name && c.Op != vfstest.OpClose && c.Op != vfstest.OpRemove {
				return fmt.Errorf("%v", c)
			}
			return nil
		})
		require.ErrorIs(t, l.Append(records(7, 7)), errNotBegun)
		require.ErrorIs(t, l.Sync(), errNotBegun)
		require.NoError(t, l.Begin(history, 6))
		appendSynced(t, l, records(7, 9))
		got, _, err := replay(t, m.Clone(), 6)
		require.NoError(t, err)
		require.Equal(t, records(7, 9), got)
	}
}

// TestFullDisk checks that a batch that does not fit fails, that earlier records survive, and that the log
// continues once space is available.
func TestFullDisk(t *testing.T) {
	for room := int64(headerSize); room < 2000; room += 7 {
		m := vfstest.NewMem()
		l := begin(t, m, Options{SegmentSize: 300}, 0)
		m.SetLimit(room)
		last := int64(0)
		for {
			err := l.Append(records(last+1, last+2))
			if err == nil {
				err = l.Sync()
			}
			if err != nil {
				require.ErrorIs(t, err, syscall.ENOSPC)
				require.ErrorIs(t, l.Append(records(last+1, last+2)), errNotBegun)
				break
			}
			last += 2
		}
		got, _, err := replay(t, m.Clone(), 0)
		require.NoError(t, err)
		require.GreaterOrEqual(t, len(got), int(last), "every synced record must be replayed")
		require.Equal(t, records(1, int64(len(got))), got)

		require.ErrorIs(t, l.Begin(history, last), syscall.ENOSPC)
		m.SetLimit(0)
		require.NoError(t, l.Begin(history, last))
		appendSynced(t, l, records(last+1, last+3))
		require.NoError(t, l.Close())
		got, _, err = replay(t, m, 0)
		require.NoError(t, err)
		require.Equal(t, records(1, last+3), got)
	}
}
