package simulation

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
)

// This file has the actions of TestSimulation that consist of a fault and the check of the rule for it.

// asWriter returns an action that runs episode if its machine is the writer of the backup, and no other store is running.
func (w *world) asWriter(episode func(*machine)) func(*machine) {
	return func(m *machine) {
		w.heal()
		for _, other := range w.machines {
			if other != m {
				w.kill(other, other.disk.Kill)
			}
		}
		sleep(lateness)
		if !w.write(m) {
			return
		}
		if err := m.store.SyncBackup(w.t.Context()); err != nil {
			require.ErrorIs(w.t, err, store.ErrBackupConflict)
			return
		}
		episode(m)
	}
}

// reopen opens the store on m, which must need no TakeOver.
func (w *world) reopen(m *machine) {
	s, err := openIn(w.t.Context(), m.disk, w.options(m))
	require.NoError(w.t, err)
	m.store = s
	m.takesOver = false
	m.state = w.identify(contents(w.t, s))
}

// requireWriter checks that m can still add to the backup.
func (w *world) requireWriter(m *machine) {
	require.True(w.t, w.write(m), "the store should not be displaced")
	require.NoError(w.t, m.store.SyncBackup(w.t.Context()))
	w.confirmed(m.state)
}

func (w *world) requireClose(m *machine) {
	require.NoError(w.t, m.store.Close())
	m.store = nil
	w.confirmed(m.state)
}

// openAside opens a store in the background, and returns a channel for its error.
func (w *world) openAside(m *machine, o store.Options) <-chan error {
	opened := make(chan error, 1)
	go func() {
		var err error
		m.store, err = openIn(w.t.Context(), m.disk, o)
		opened <- err
	}()
	return opened
}

// intrude opens an empty directory, a copy or a clone beside m. It must fail unless m looks lost.
func (w *world) intrude(m *machine) {
	rival := &machine{conn: w.cloud.connect()}
	o := w.options(rival)
	o.Backup.TakeOver = w.rng.IntN(2) == 0
	mayDisplace := o.Backup.TakeOver
	switch w.rng.IntN(3) {
	case 0:
		rival.disk = vfstest.NewMem()
	case 1:
		rival.disk = copyFiles(w.t, m.disk)
	default:
		rival.disk = m.disk.Clone().Kill()
		mayDisplace = true
	}

	// A busy store may be backing off, or waiting for a request that hangs.
	isBusy := w.rng.IntN(2) == 0 || (mayDisplace && !m.takesOver)
	if isBusy && w.rng.IntN(2) == 0 {
		m.conn.always([]fate{refused, ignored}[w.rng.IntN(2)])
		require.True(w.t, w.write(m))
		sleep(time.Duration(w.rng.Int64N(int64(time.Minute))))
		m.conn.always(served)
	}
	opened := w.openAside(rival, o)
	for len(opened) == 0 {
		if isBusy {
			require.True(w.t, w.write(m))
		}
		sleep(500 * time.Millisecond)
	}

	err := <-opened
	if err == nil {
		_ = rival.store.Close() // the test fails below
	}
	isRefused := errors.Is(err, persist.ErrLocked) || errors.Is(err, store.ErrBackupConflict)
	require.True(w.t, isRefused, "the rival should be refused, not get %v", err)
	w.requireWriter(m)
	w.events["spared"]++
}

// deploy starts the successor of m on an empty disk before m closes. No acknowledged write may be lost.
func (w *world) deploy(m *machine) {
	next := &machine{disk: vfstest.NewMem(), conn: w.cloud.connect(), takesOver: m.takesOver}
	o := w.options(next)
	o.Backup.TakeOver = m.takesOver
	o.LockTimeout = time.Hour
	opened := w.openAside(next, o)
	for range w.rng.IntN(4) {
		sleep(time.Duration(w.rng.Int64N(int64(time.Minute))))
		require.True(w.t, w.write(m))
	}
	w.requireClose(m)
	require.NoError(w.t, <-opened)

	w.discard(m)
	w.machines = append(w.machines, next)
	next.state = w.identify(contents(w.t, next.store))
	require.Same(w.t, m.state, next.state)
	w.events["deployed"]++
}

// visit opens and closes other directories between two runs of m, which must not be locked out.
func (w *world) visit(m *machine) {
	w.requireClose(m)
	for range 1 + w.rng.IntN(3) {
		visitor := &machine{disk: vfstest.NewMem(), conn: w.cloud.connect()}
		if w.rng.IntN(2) == 0 {
			visitor.disk = copyFiles(w.t, m.disk)
		}
		w.reopen(visitor)
		sleep(time.Duration(w.rng.Int64N(int64(day))))
		w.requireClose(visitor)
	}
	w.reopen(m)
	w.requireWriter(m)
	w.events["visited"]++
}

// crash restarts m after a kill or a power failure, which needs no TakeOver.
func (w *world) crash(m *machine) {
	w.writeSome(m)
	if w.rng.IntN(2) == 0 {
		w.kill(m, m.disk.Kill)
	} else {
		w.kill(m, func() *vfstest.Mem { return m.disk.Crash(w.rng) })
	}
	m.conn = w.cloud.connect()
	w.reopen(m)
	w.requireWriter(m)
	w.events["restarted"]++
}

// checkDisplaced checks that m, which has been fenced, does not open while the bucket is unreachable.
func (w *world) checkDisplaced(m *machine) {
	_ = m.store.Close() // it reports the conflict
	m.store = nil
	m.conn.always(refused)
	_, err := openIn(w.t.Context(), m.disk, w.options(m))
	require.ErrorIs(w.t, err, store.ErrBackupConflict)
}

// jumpClock lets m write with a wrong clock for a while. checkPast and checkRetention are the oracle.
func (w *world) jumpClock(m *machine) {
	offsets := []time.Duration{2 * time.Hour, 3 * day, 30 * day, 20 * 365 * day}
	offset := offsets[w.rng.IntN(len(offsets))]
	if w.rng.IntN(2) == 0 {
		offset = -offset
	}
	w.note("offset %v", offset)
	w.hadWrongClock = true
	m.clock.setOffset(offset)
	for range 1 + w.rng.IntN(4) {
		w.requireWriter(m)
		sleep(time.Duration(w.rng.Int64N(int64(20 * time.Second))))
		if w.rng.IntN(3) == 0 {
			w.requireClose(m)
			w.reopen(m)
		}
	}
	m.clock.setOffset(0)
	w.requireWriter(m)
	sleep(time.Second)
	w.checkPast()
	w.events["wrong clock"]++
}

// corruptCopy flips a bit in a copy of the bucket. A restore must yield the newest state, or name that object.
func (w *world) corruptCopy() {
	c := w.cloud.clone()
	want, err := contentsAt(w.t, c, store.Point{})
	if err != nil {
		return // checkNewest decides
	}
	names := c.names("snapshots/")
	if len(names) == 0 || w.rng.IntN(2) == 0 {
		names = c.names("log/")
	}
	name := names[len(names)-1-w.rng.IntN(min(len(names), 3))]
	c.flip(name, w.rng.IntN(1<<20))

	o, log := withLog(options(nil))
	s, err := store.OpenBackup(w.t.Context(), c, store.Point{}, o)
	if err != nil {
		require.ErrorIs(w.t, err, persist.ErrCorrupt)
		require.ErrorContains(w.t, err, name)
		isIntact := !w.mayHaveGaps && !w.mayLoseObjects && name[0] == 's'
		require.False(w.t, isIntact, "an earlier snapshot and the log should do: %v", err)
		w.events["blamed"]++
		return
	}
	require.Equal(w.t, want, contents(w.t, s))
	require.NoError(w.t, s.Close())
	if log.has("is unusable") {
		w.events["earlier snapshot"]++
	}
}

// deleteObject deletes an object that the newest data may need. SyncBackup or Close must repair that.
func (w *world) deleteObject(m *machine) {
	if !w.mayLoseObjects {
		return
	}
	sleep(time.Minute) // for a snapshot in progress
	if snapshots := w.cloud.names("snapshots/"); len(snapshots) > 0 && w.rng.IntN(2) == 0 {
		w.cloud.remove(snapshots...)
		require.NoError(w.t, m.store.SyncBackup(w.t.Context()))
		w.confirmed(m.state)
	} else {
		w.requireWriter(m)
		name := w.cloud.newest("log/")
		w.requireWriter(m)
		w.cloud.remove(name)
		w.requireClose(m)
	}
	w.events["repaired"]++
}

// fillBucket lets days pass, and then leaves no room for m's uploads. The bucket must free what has left the window, and
// nothing else.
func (w *world) fillBucket(m *machine) {
	w.requireClose(m)
	sleep(time.Duration(w.rng.Int64N(int64(4 * day))))
	before := w.cloud.size()
	w.cloud.setLimit(before, syscall.ENOSPC)
	w.reopen(m)
	require.True(w.t, w.write(m))
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	if err := m.store.SyncBackup(ctx); err == nil {
		w.events["freed"]++
	} else if !w.hadWrongClock && !w.mayLoseObjects {
		require.ErrorIs(w.t, err, syscall.ENOSPC)
		require.LessOrEqual(w.t, w.expiredDays(), 2, "only the start of the window should be older than the retention")
	}
	w.cloud.setLimit(0, nil)
	w.requireWriter(m)
	w.checkPast()
}

// expiredDays returns the number of days before the retention window from which the bucket has snapshots.
func (w *world) expiredDays() int {
	var days []time.Time
	for _, name := range w.cloud.names("snapshots/") {
		if o, _ := w.cloud.get(name); time.Since(o.created) > retention {
			days = append(days, o.created.Truncate(day))
		}
	}
	return len(slices.Compact(days))
}

// runBriefly runs m every few days, for less time than a snapshot takes. It must get snapshots all the same.
func (w *world) runBriefly(m *machine) {
	w.requireClose(m)
	m.conn.only("create", "snapshots/", slow)
	for range 3 {
		sleep(2*day + time.Hour)
		w.reopen(m)
		require.True(w.t, w.write(m))
		w.requireClose(m)
		o, _ := w.cloud.get(w.cloud.newest("snapshots/"))
		require.Less(w.t, time.Since(o.created), time.Minute, "the run should have uploaded a snapshot")
	}
	w.events["brief"]++
}
