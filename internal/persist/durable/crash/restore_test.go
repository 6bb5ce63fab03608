package crash

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
)

// backupOf returns a backup of five changes, starting with first, and the digest of its contents.
func backupOf(t testing.TB, first change) (place *persist.MemorySnapshots, digest string) {
	place = new(persist.MemorySnapshots)
	e := engine.New(engine.Options{})
	defer e.Close()
	for c := range change(5) {
		apply(t, e, first+c)
	}
	_, err := durable.Backup(t.Context(), e, nil, nil, place)
	require.NoError(t, err)
	return place, digestOf(t, e)
}

// restore replaces the content of the store.
func (w *simulation) restore(from *persist.MemorySnapshots) error {
	in, err := from.Open(w.t.Context())
	require.NoError(w.t, err)
	defer func() { require.NoError(w.t, in.Close()) }()
	return durable.Restore(w.t.Context(), w.store.Engine, w.store.manager, in)
}

// restoring returns a simulation with some contents to be replaced by Restore, and their digest.
func restoring(t *testing.T, rng *rand.Rand) (w *simulation, before string) {
	w = newSimulation(t, durable.Options{Policy: durable.Always})
	w.open()
	for range 5 {
		require.NoError(t, w.write(t.Context(), change(rng.Uint64())))
	}
	return w, digestOf(t, w.store.Engine)
}

// TestPowerCutsWhileRestoring checks that a power cut at any call leaves either the old or the new contents, and
// the new contents once Restore has returned.
func TestPowerCutsWhileRestoring(t *testing.T) {
	seeds(t, 3, func(t *testing.T, rng *rand.Rand) {
		backup, after := backupOf(t, change(rng.Uint64()))
		w, before := restoring(t, rng)
		w.on(func(c vfstest.Call) error {
			if changes(c.Op) {
				w.capture(c)
			}
			return nil
		})
		require.NoError(t, w.restore(backup))
		require.Equal(t, after, digestOf(t, w.store.Engine))
		w.on(nil)
		end := w.disk.Clone()
		found := map[string]int{}
		for _, m := range w.points.take(true) {
			for range 3 {
				found[w.recoveredDigest(m.disk.Clone().Crash(rng))]++
			}
		}
		require.Len(t, found, 2)
		require.Positive(t, found[before])
		require.Positive(t, found[after])
		for range 10 {
			require.Equal(t, after, w.recoveredDigest(end.Clone().Crash(rng)))
		}
		require.NoError(t, w.store.close())
	})
}

// recoveredDigest opens the store in d and returns its digest.
func (w *simulation) recoveredDigest(d vfs.FS) string {
	s, err := open(w.t.Context(), d, w.o, w.clock)
	require.NoError(w.t, err)
	digest := digestOf(w.t, s.Engine)
	require.NoError(w.t, s.close())
	return digest
}

// TestRestoreWithDiskErrors fails the disk from each call on. The error must indicate whether the old or the new
// contents are in effect, and those must survive reopening.
func TestRestoreWithDiskErrors(t *testing.T) {
	seeds(t, 2, func(t *testing.T, rng *rand.Rand) {
		backup, after := backupOf(t, change(rng.Uint64()))
		for at, more := 1, true; more; at++ {
			w, before := restoring(t, rng)
			w.faults.Inject(vfstest.FailFrom(at, errDisk))
			err := w.restore(backup)
			more = w.faults.Calls() >= at
			want := after
			switch {
			case err == nil:
			case errors.Is(err, durable.ErrNotDurable):
				require.ErrorIs(t, err, errDisk)
				require.ErrorIs(t, w.store.Admit(t.Context()), durable.ErrDisk)
			default:
				want = before
			}
			require.Equal(t, want, digestOf(t, w.store.Engine))
			w.faults.Inject(nil)
			sleep(time.Minute)
			require.NoError(t, w.store.Admit(t.Context()))
			require.Equal(t, want, digestOf(t, w.store.Engine))
			require.Equal(t, want, w.recoveredDigest(w.disk.Clone().Crash(rng)),
				"the store must become durable by itself once the disk recovers")
			require.NoError(t, w.store.close())
			require.Equal(t, want, w.recoveredDigest(w.disk))
		}
	})
}

// TestKillDuringRestoreWithTailBuffer fails the disk at each call of Restore while the last acknowledged writes are
// not yet synced. A kill must leave either the old or the new contents.
func TestKillDuringRestoreWithTailBuffer(t *testing.T) {
	seeds(t, 2, func(t *testing.T, rng *rand.Rand) {
		backup, after := backupOf(t, change(rng.Uint64()))
		found := map[bool]int{}
		for at, more := 1, true; more; at++ {
			w, dir := newTailBufferSimulation(t)
			for range 5 {
				require.NoError(t, w.write(t.Context(), change(rng.Uint64())))
			}
			before := digestOf(t, w.store.Engine)
			w.faults.Inject(vfstest.FailFrom(at, errDisk))
			err := w.restore(backup)
			more = w.faults.Calls() >= at
			left := w.recoveredDigest(copyOf(t, dir))
			switch {
			case err == nil:
				require.Equal(t, after, left)
			case errors.Is(err, durable.ErrNotDurable):
				require.Contains(t, []string{before, after}, left)
			default:
				require.Equal(t, before, left)
			}
			found[left == after]++
			w.faults.Inject(nil)
			sleep(time.Minute)
			require.NoError(t, w.store.Admit(t.Context()))
			now := digestOf(t, w.store.Engine)
			require.Equal(t, now, w.recoveredDigest(copyOf(t, dir)),
				"the store must become durable by itself once the disk recovers")
			require.NoError(t, w.store.close())
		}
		require.Positive(t, found[false])
		require.Positive(t, found[true])
	})
}

// newTailBufferSimulation returns a simulation on a real disk, whose log has a tail buffer.
func newTailBufferSimulation(t *testing.T) (w *simulation, dir string) {
	dir = t.TempDir()
	d, err := vfs.OS(dir)
	require.NoError(t, err)
	m, ok := d.(vfs.Mapper)
	if !ok {
		t.Skip("this system does not support memory-mapped files")
	}
	w = newSimulation(t, durable.Options{Policy: durable.EverySecond})
	w.faults = vfstest.NewFaults(d)
	w.store, err = open(t.Context(), struct {
		vfs.FS
		vfs.Mapper
	}{w.faults, m}, w.o, nil)
	require.NoError(t, err)
	return w, dir
}

// copyOf returns a copy of dir, as a process killed now would leave it.
func copyOf(t *testing.T, dir string) vfs.FS {
	to := filepath.Join(t.TempDir(), "left")
	require.NoError(t, os.CopyFS(to, os.DirFS(dir)))
	d, err := vfs.OS(to)
	require.NoError(t, err)
	return d
}
