package durable

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
)

// tempEngine returns a temporary engine for Adopt with the given number of keys.
func tempEngine(t testing.TB, e *engine.Engine, keys int) *engine.Engine {
	other := e.NewTemp()
	for i := range keys {
		k := engine.KeyOf(fmt.Append(nil, "other ", i))
		tx := other.Begin(engine.Plan{Keys: []engine.Key{k}})
		require.NoError(t, tx.PutString(k, []byte("value"), 0))
		tx.Commit()
	}
	return other
}

func (e managedEngine) requireAt(t testing.TB, want Target) {
	require.Equal(t, want, Target{e.k.History(), e.Position()})
}

// TestAdoptSwitchesHistory adopts a new history at a lower position and checks that it and later writes survive
// reopening.
func TestAdoptSwitchesHistory(t *testing.T) {
	for _, off := range []bool{false, true} {
		p := new(backends)
		o := p.options()
		o.LogOff = off
		e := openManaged(t, o)
		for i := range 50 {
			require.NoError(t, e.put(t.Context(), fmt.Sprint(i)))
		}
		require.NoError(t, e.k.Save(t.Context()))
		to, told := Target{replicate.NewHistory(), 10}, 0
		require.NoError(t, Adopt(t.Context(), e.Engine, e.k, tempEngine(t, e.Engine, 3), to, func(*engine.Tx) { told++ }))
		require.Equal(t, 1, told)
		e.requireAt(t, to)
		require.EqualValues(t, 3, e.Len(0))
		require.NoError(t, e.put(t.Context(), "behind"))
		if off {
			require.NoError(t, e.k.Save(t.Context()))
		}
		digest := e.digest(t)
		e.close(t)

		e = openManaged(t, o)
		require.Equal(t, digest, e.digest(t))
		require.Equal(t, Target{to.History, 11}, Target{e.k.History(), e.Position()})
		own := Target{NewPromoted(), 11}
		require.NoError(t, Adopt(t.Context(), e.Engine, e.k, nil, own, func(*engine.Tx) { told++ }))
		require.Equal(t, digest, e.digest(t))
		e.close(t)

		e = openManaged(t, o)
		require.Equal(t, digest, e.digest(t))
		e.requireAt(t, own)
		e.close(t)
	}
}

// stallingSnapshots can make a snapshot last until its context is done.
type stallingSnapshots struct {
	persist.Snapshotter
	stallsNext atomic.Bool
}

func (s *stallingSnapshots) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	if s.stallsNext.Swap(false) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return s.Snapshotter.Create(ctx, about)
}

// TestClosePersistsAdoptedHistory checks that Close persists a history whose Adopt was canceled, and the writes
// that a failed log rejected if the disk works again.
func TestClosePersistsAdoptedHistory(t *testing.T) {
	p := new(backends)
	to := Target{replicate.NewHistory(), 10}
	synctest.Test(t, func(t *testing.T) {
		o := p.options()
		snapshots := &stallingSnapshots{Snapshotter: o.Snapshots}
		o.Snapshots = snapshots
		e := openManaged(t, o)
		require.NoError(t, e.put(t.Context(), "old"))
		ctx, cancel := context.WithCancel(t.Context())
		snapshots.stallsNext.Store(true)
		err := Adopt(ctx, e.Engine, e.k, tempEngine(t, e.Engine, 3), to, func(*engine.Tx) { cancel() })
		require.ErrorIs(t, err, ErrNotDurable)
		require.NotErrorIs(t, err, context.Canceled)
		e.close(t)
	})
	e := openManaged(t, p.options())
	e.requireAt(t, to)
	require.EqualValues(t, 3, e.Len(0))

	var well atomic.Bool
	p.log.fails = func(string) error {
		if well.Load() {
			return nil
		}
		return errDisk
	}
	require.ErrorIs(t, e.put(t.Context(), "new"), errDisk)
	well.Store(true)
	e.close(t)
	e = openManaged(t, p.options())
	require.EqualValues(t, 4, e.Len(0))
	e.close(t)
}

// TestAdoptCrashBetweenSnapshotAndLog checks that Open recovers the new history's snapshot while the log still has
// the old history, but only if the history ID shows that it replaces another.
func TestAdoptCrashBetweenSnapshotAndLog(t *testing.T) {
	for name, opens := range map[string]bool{replicate.NewHistory(): true, NewPromoted(): true, newHistory(0): false} {
		p := new(backends)
		e := openManaged(t, p.options())
		require.NoError(t, e.put(t.Context(), "old"))
		p.log.fails = func(call string) error {
			if call == "begin" {
				return errDisk
			}
			return nil
		}
		err := Adopt(t.Context(), e.Engine, e.k, tempEngine(t, e.Engine, 3), Target{name, 10}, func(*engine.Tx) {})
		require.ErrorIs(t, err, errDisk)
		e.Close()
		require.ErrorIs(t, e.k.Close(), errDisk)

		p.log.fails = nil
		again := engine.New(engine.Options{})
		k, err := Open(t.Context(), again, p.options())
		if !opens {
			require.ErrorIs(t, err, persist.ErrHistory)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, Target{name, 10}, Target{k.History(), again.Position()})
		require.EqualValues(t, 3, again.Len(0))
		again.Close()
		require.NoError(t, k.Close())
	}
}

// TestAdoptReleasesOldHistoryWaiters checks that readers do not wait for old positions, which will never become
// durable, but do wait for positions of the new history.
func TestAdoptReleasesOldHistoryWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(backends)
		e := openManaged(t, p.options())
		for i := range 50 {
			require.NoError(t, e.put(t.Context(), fmt.Sprint(i)))
		}
		var held atomic.Bool
		release := make(chan struct{})
		p.log.fails = func(call string) error {
			if call == "begin" && held.Load() {
				<-release
			}
			return nil
		}
		held.Store(true)
		other, adopted := tempEngine(t, e.Engine, 3), make(chan error)
		go func() {
			adopted <- Adopt(t.Context(), e.Engine, e.k, other, Target{replicate.NewHistory(), 10}, func(*engine.Tx) {})
		}()
		synctest.Wait()
		require.NoError(t, e.AwaitCommit(t.Context(), engine.CommitPoint{Position: 50}))
		require.ErrorIs(t, e.k.WaitDurable(t.Context(), 50), errFuture)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, e.AwaitCommit(ctx, engine.CommitPoint{Position: 10}), context.DeadlineExceeded)
		close(release)
		require.NoError(t, <-adopted)
		require.NoError(t, e.AwaitCommit(t.Context(), engine.CommitPoint{Position: 10}))
		e.close(t)
	})
}

// TestAdoptRetriesAfterDiskError checks that the adopted history becomes durable once the disk works again.
func TestAdoptRetriesAfterDiskError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(backends)
		place := &failingSnapshotter{Snapshotter: &p.snaps}
		o := p.options()
		o.Snapshots = place
		e := openManaged(t, o)
		require.NoError(t, e.put(t.Context(), "old"))
		place.broken.Store(true)
		to := Target{replicate.NewHistory(), 10}
		require.ErrorIs(t, Adopt(t.Context(), e.Engine, e.k, tempEngine(t, e.Engine, 3), to, func(*engine.Tx) {}), errDisk)
		require.EqualValues(t, 3, e.Len(0))
		require.ErrorIs(t, e.put(t.Context(), "new"), engine.ErrDisk)
		place.broken.Store(false)
		time.Sleep(time.Minute)
		require.NoError(t, e.put(t.Context(), "new"))
		digest := e.digest(t)
		e.close(t)
		e = openManaged(t, o)
		require.Equal(t, digest, e.digest(t))
		require.Equal(t, Target{to.History, 11}, Target{e.k.History(), e.Position()})
		e.close(t)
	})
}
