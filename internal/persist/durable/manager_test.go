package durable

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// backends holds the snapshots and the log of a store, which outlive each opening.
type backends struct {
	snaps persist.MemorySnapshots
	log   fakeLog
}

func (p *backends) options() Options {
	return Options{Snapshots: &p.snaps, Log: &p.log, Policy: Always}
}

// managedEngine is an engine with its Manager.
type managedEngine struct {
	*journaled
	k *Manager
}

func openManaged(t testing.TB, o Options) managedEngine {
	e := engine.New(engine.Options{})
	k, err := Open(t.Context(), e, o)
	require.NoError(t, err)
	return managedEngine{&journaled{Engine: e, j: k.journal}, k}
}

// close closes the engine and its Manager.
func (e managedEngine) close(t testing.TB) {
	e.Close()
	require.NoError(t, e.k.Close())
}

func (e managedEngine) digest(t testing.TB) string {
	d, err := e.Digest(t.Context())
	require.NoError(t, err)
	return d.String()
}

// reopen closes and reopens the store, and checks that its contents and position are unchanged.
func (e managedEngine) reopen(t testing.TB, o Options) managedEngine {
	digest, position := e.digest(t), e.Position()
	e.close(t)
	e = openManaged(t, o)
	require.Equal(t, digest, e.digest(t))
	require.Equal(t, position, e.Position())
	return e
}

// TestReopenRestoresState checks that contents and position are recovered from snapshot and log.
func TestReopenRestoresState(t *testing.T) {
	p := new(backends)
	digest, position := "", int64(0)
	for round := range 6 {
		e := openManaged(t, p.options())
		require.Equal(t, position, e.Position())
		if round > 0 {
			require.Equal(t, digest, e.digest(t))
		}
		for i := range 100 {
			require.NoError(t, e.put(t.Context(), fmt.Sprint(round, i)))
			if i == 50 && round%2 == 1 {
				require.NoError(t, e.k.Save(t.Context()))
			}
		}
		digest, position = e.digest(t), e.Position()
		require.EqualValues(t, 100*(round+1), position)
		e.close(t)
	}
}

// TestRewriteShortensTheLog checks that a snapshot trims the records before it and no others.
func TestRewriteShortensTheLog(t *testing.T) {
	p := new(backends)
	e := openManaged(t, p.options())
	for i := range 10 {
		require.NoError(t, e.put(t.Context(), fmt.Sprint(i)))
	}
	require.NoError(t, e.k.Save(t.Context()))
	require.NoError(t, e.put(t.Context(), "k"))
	require.Len(t, p.log.segments, 1)
	require.EqualValues(t, 10, p.log.segments[0].after)
	require.Len(t, p.log.segments[0].records, 1)
	digest := e.digest(t)
	e.close(t)
	e = openManaged(t, p.options())
	require.Equal(t, digest, e.digest(t))
	require.EqualValues(t, 1, e.k.Found().Log.Records)
	e.close(t)
}

// TestLogsThatGrowAreRewritten checks that log growth triggers a rewrite automatically.
func TestLogsThatGrowAreRewritten(t *testing.T) {
	p := new(backends)
	o := p.options()
	o.Config = Config{GrowthPercent: 100, GrowthMinSize: 10_000}
	e := openManaged(t, o)
	require.Eventually(t, func() bool {
		for i := range 1000 {
			require.NoError(t, e.put(t.Context(), fmt.Sprint("key ", i%10)))
		}
		s := e.k.Status()
		return s.Rewrite.Count > 2 && s.LogSize < 20_000
	}, testenv.HangTimeout, time.Millisecond)
	e.close(t)
}

// TestSetLogDuringWrites checks that no data is lost across a restart after the log was repeatedly disabled and
// enabled under load.
func TestSetLogDuringWrites(t *testing.T) {
	p := new(backends)
	e := openManaged(t, p.options())
	stop := e.keepWriting(t, 2, "k")
	for range 20 {
		require.NoError(t, e.k.SetLog(t.Context(), false))
		require.False(t, e.k.LogOn())
		require.NoError(t, e.put(t.Context(), "k"))
		require.NoError(t, e.k.SetLog(t.Context(), true))
		require.True(t, e.k.LogOn())
		require.NoError(t, e.put(t.Context(), "k"))
	}
	stop()
	e = e.reopen(t, p.options())
	e.close(t)
}

// TestRecordClocksAdvanceWhileLogStarts checks that writes made during SetLog get their own timestamps, which
// point-in-time recovery relies on.
func TestRecordClocksAdvanceWhileLogStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, g := new(backends), newGate()
		o := p.options()
		o.Snapshots, o.LogOff = gatedSnapshotter{&p.snaps, g}, true
		e := openManaged(t, o)
		go func() { assert.NoError(t, e.k.SetLog(t.Context(), true)) }()
		synctest.Wait()
		var want, have []int64
		for range 3 {
			time.Sleep(time.Minute)
			want = append(want, time.Now().UnixMilli())
			require.NoError(t, e.put(t.Context(), "k"))
		}
		close(g.open)
		synctest.Wait()
		for _, r := range p.log.segments[0].records {
			have = append(have, r.Clock)
		}
		require.Equal(t, want, have)
		e.close(t)
	})
}

// gatedSnapshotter blocks Create until its gate opens.
type gatedSnapshotter struct {
	persist.Snapshotter
	gate
}

func (h gatedSnapshotter) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	<-h.open
	return h.Snapshotter.Create(ctx, about)
}

// TestRulesTakeSnapshots checks that a save rule fires only when both its time and its change count are reached,
// and that an idle store does not save.
func TestRulesTakeSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(backends)
		o := p.options()
		o.LogOff = true
		o.Config.Rules = []Rule{{time.Hour, 1}, {time.Minute, 100}}
		e := openManaged(t, o)
		saves := func() int64 { return e.k.Status().Save.Count }
		time.Sleep(100 * time.Hour)
		require.Zero(t, saves())
		require.NoError(t, e.put(t.Context(), "k"))
		time.Sleep(2 * time.Second)
		require.EqualValues(t, 1, saves(), "the first change must trigger a snapshot if the last one is over an hour old")
		require.NoError(t, e.put(t.Context(), "k"))
		time.Sleep(59 * time.Minute)
		require.EqualValues(t, 1, saves())
		time.Sleep(time.Minute)
		require.EqualValues(t, 2, saves())
		for i := range 100 {
			require.NoError(t, e.put(t.Context(), fmt.Sprint(i)))
		}
		time.Sleep(57 * time.Second)
		require.EqualValues(t, 2, saves())
		time.Sleep(4 * time.Second)
		require.EqualValues(t, 3, saves())
		require.NoError(t, e.put(t.Context(), "at the end"))
		e.close(t)
		again := openManaged(t, o)
		found, err := again.get(t.Context(), "at the end")
		require.NoError(t, err)
		require.True(t, found, "Close must save a snapshot")
		again.close(t)
	})
}

// failingSnapshotter fails Create while broken is set.
type failingSnapshotter struct {
	persist.Snapshotter
	broken atomic.Bool
}

func (b *failingSnapshotter) fail() error {
	if b.broken.Load() {
		return errDisk
	}
	return nil
}

func (b *failingSnapshotter) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	if err := b.fail(); err != nil {
		return nil, err
	}
	return b.Snapshotter.Create(ctx, about)
}

// TestSnapshotFailureRejectsWrites checks that, as in Redis, writes fail until a snapshot succeeds.
func TestSnapshotFailureRejectsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(backends)
		place := &failingSnapshotter{Snapshotter: &p.snaps}
		place.broken.Store(true)
		o := Options{Snapshots: place, Config: Config{Rules: []Rule{{time.Minute, 1}}}}
		e := openManaged(t, o)
		require.NoError(t, e.put(t.Context(), "k"))
		time.Sleep(2 * time.Minute)
		require.ErrorIs(t, e.put(t.Context(), "k"), engine.ErrSnapshotFailed)
		require.ErrorIs(t, e.put(t.Context(), "k"), engine.ErrDisk)
		_, err := e.get(t.Context(), "k")
		require.NoError(t, err)
		require.ErrorIs(t, e.k.Status().Save.Err, errDisk)
		place.broken.Store(false)
		time.Sleep(10 * time.Second)
		require.NoError(t, e.put(t.Context(), "k"))

		place.broken.Store(true)
		e.k.Configure(func(c *Config) { c.IgnoreSaveErrors = true })
		time.Sleep(2 * time.Minute)
		require.ErrorIs(t, e.k.Status().Save.Err, errDisk)
		require.NoError(t, e.put(t.Context(), "k"))
		place.broken.Store(false)
		e.close(t)
	})
}

// TestLogRecoversAutomatically checks that a failed log is repaired once the disk works again, without losing
// acknowledged or in-memory writes.
func TestLogRecoversAutomatically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(backends)
		place := &failingSnapshotter{Snapshotter: &p.snaps}
		o := p.options()
		o.Snapshots = place
		e := openManaged(t, o)
		require.NoError(t, e.put(t.Context(), "before"))
		place.broken.Store(true)
		p.log.fails = func(string) error { return place.fail() }
		require.ErrorIs(t, e.put(t.Context(), "in flight"), engine.ErrNotDurable)
		time.Sleep(time.Hour)
		require.ErrorIs(t, e.put(t.Context(), "later"), engine.ErrDisk)
		require.ErrorIs(t, e.DiskError(), engine.ErrDisk)
		place.broken.Store(false)
		time.Sleep(time.Minute)
		require.NoError(t, e.put(t.Context(), "after"))
		require.NoError(t, e.DiskError())
		digest := e.digest(t)
		e.close(t)
		e = openManaged(t, o)
		require.Equal(t, digest, e.digest(t))
		for _, name := range []string{"before", "in flight", "after"} {
			found, err := e.get(t.Context(), name)
			require.NoError(t, err)
			require.True(t, found, name)
		}
		e.close(t)
	})
}

// TestRestoreDuringWrites checks that Restore replaces the contents atomically and durably.
func TestRestoreDuringWrites(t *testing.T) {
	from := openManaged(t, Options{})
	for i := range 100 {
		require.NoError(t, from.put(t.Context(), fmt.Sprint("new ", i)))
	}
	var backup persist.MemorySnapshots
	_, err := Backup(t.Context(), from.Engine, from.k, nil, &backup)
	require.NoError(t, err)
	from.close(t)

	p := new(backends)
	e := openManaged(t, p.options())
	stop := e.keepWriting(t, 2, "old ")
	for range 10 {
		in, err := backup.Open(t.Context())
		require.NoError(t, err)
		require.NoError(t, Restore(t.Context(), e.Engine, e.k, in))
		found, err := e.get(t.Context(), "new 7")
		require.NoError(t, err)
		require.True(t, found)
	}
	stop()
	e = e.reopen(t, p.options())
	digest, position := e.digest(t), e.Position()
	require.NoError(t, e.k.Reload(t.Context()))
	require.Equal(t, digest, e.digest(t))
	require.Equal(t, position, e.Position())
	e.close(t)
}

// TestFinishBlocksWrites checks that no write is acknowledged after the final snapshot.
func TestFinishBlocksWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(backends)
		o := p.options()
		o.LogOff = true
		e := openManaged(t, o)
		require.NoError(t, e.put(t.Context(), "before"))
		require.NoError(t, e.k.Finish(t.Context(), SaveLast, false))
		require.NoError(t, e.k.Finish(t.Context(), SaveLast, false), "a second call must not wait for Close")
		acknowledged := false
		go func() { acknowledged = e.put(t.Context(), "after") == nil }()
		synctest.Wait()
		require.False(t, acknowledged)
		e.close(t)
		synctest.Wait()
		require.False(t, acknowledged)
		e = openManaged(t, o)
		for name, want := range map[string]bool{"before": true, "after": false} {
			found, err := e.get(t.Context(), name)
			require.NoError(t, err)
			require.Equal(t, want, found, name)
		}
		e.close(t)
	})
}

// TestExplicitSaveErrorDoesNotRejectWrites checks that the error of Save goes only to its caller.
func TestExplicitSaveErrorDoesNotRejectWrites(t *testing.T) {
	p := new(backends)
	place := &failingSnapshotter{Snapshotter: &p.snaps}
	e := openManaged(t, Options{Snapshots: place, Config: Config{Rules: []Rule{{time.Hour, 1}}}})
	place.broken.Store(true)
	require.ErrorIs(t, e.k.Save(t.Context()), errDisk)
	require.NoError(t, e.put(t.Context(), "k"))
	place.broken.Store(false)
	e.close(t)
}

// hookClock calls a function in the next call of Now.
type hookClock struct {
	clocks.System
	hook atomic.Pointer[func()]
}

func (c *hookClock) Now() time.Time {
	if hook := c.hook.Swap(nil); hook != nil {
		(*hook)()
	}
	return time.Now()
}

func TestWriteDuringCheckOfRulesIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(hookClock)
		eng := engine.New(engine.Options{Clock: clock})
		opts := Options{Snapshots: new(persist.MemorySnapshots), Config: Config{Rules: []Rule{{time.Minute, 1}}}}
		manager, err := Open(t.Context(), eng, opts)
		require.NoError(t, err)
		e := managedEngine{&journaled{Engine: eng}, manager}
		defer e.close(t)
		time.Sleep(time.Hour)

		// The check reads the clock after the position, and before it asks to be notified of changes.
		eng.OnChange(nil)
		write := func() { require.NoError(t, e.put(t.Context(), "k")) }
		clock.hook.Store(&write)
		manager.checkRules()
		require.EqualValues(t, 1, eng.Position())

		time.Sleep(time.Hour)
		require.Zero(t, manager.Status().Changes)
	})
}

func TestReplaceCanceledBetweenAttempts(t *testing.T) {
	e := openManaged(t, Options{Snapshots: new(persist.MemorySnapshots)})
	defer e.close(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := e.k.replaceData(ctx, e.NewTemp(), func() error {
		cancel()
		return errRetry
	})
	require.ErrorIs(t, err, context.Canceled)
}
