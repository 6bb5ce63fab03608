package durable

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// A gate blocks calls until its channel is closed.
type gate struct{ open chan struct{} }

func newGate() gate { return gate{make(chan struct{})} }

func (g gate) hold(call string) func(string) error {
	return func(c string) error {
		if c == call {
			<-g.open
		}
		return nil
	}
}

// TestWritersShareASync checks group commit: writers that arrive during a sync share the next one.
func TestWritersShareASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, g := newJournaled(t, Always, 0), newGate()
		e.log.fails = g.hold("sync")
		var all sync.WaitGroup
		for i := range 50 {
			all.Go(func() {
				require.NoError(t, e.put(t.Context(), fmt.Sprint("k", i)))
				require.Positive(t, e.log.syncedTo())
			})
		}
		synctest.Wait()
		require.Zero(t, e.log.syncedTo())
		close(g.open)
		all.Wait()
		require.EqualValues(t, 50, e.log.syncedTo())
		require.LessOrEqual(t, e.log.syncs, 2)
	})
}

// TestReadsWaitForDurability checks that with Always, a read waits for the write that it observed and for no other.
func TestReadsWaitForDurability(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, g := newJournaled(t, Always, 0), newGate()
		require.NoError(t, e.put(t.Context(), "other"))
		e.log.fails = g.hold("sync")
		var wrote, read bool
		go func() { wrote = e.put(t.Context(), "k") == nil }()
		synctest.Wait()
		go func() { read, _ = e.get(t.Context(), "k") }()
		found, err := e.get(t.Context(), "other")
		require.NoError(t, err)
		require.True(t, found)
		synctest.Wait()
		require.False(t, wrote)
		require.False(t, read)
		close(g.open)
		synctest.Wait()
		require.True(t, wrote)
		require.True(t, read)
	})
}

func TestAwaitCommitHonorsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, g := newJournaled(t, Always, 0), newGate()
		defer close(g.open)
		e.log.fails = g.hold("sync")
		for _, role := range []string{"leader", "follower"} {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			err := e.put(ctx, "k")
			cancel()
			require.ErrorIs(t, err, engine.ErrNotDurable, role)
			require.NotErrorIs(t, err, context.DeadlineExceeded, role)
			require.Equal(t, time.Minute+ctxcall.Grace, time.Since(began), role)
		}

		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := e.get(ctx, "k")
		require.Equal(t, context.DeadlineExceeded, err)
		require.Equal(t, time.Minute, time.Since(began), "expected a read to have no grace period")
	})
}

// TestNotDurableHidesContextErrorOfLog uses a log that fails with a timeout of its own, as one on a network may.
func TestNotDurableHidesContextErrorOfLog(t *testing.T) {
	e := newJournaled(t, Always, 0)
	e.log.fails = func(string) error { return fmt.Errorf("upload: %w", context.DeadlineExceeded) }
	err := e.put(t.Context(), "k")
	require.ErrorIs(t, err, engine.ErrNotDurable)
	require.NotErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorContains(t, err, "upload")
}

// A countingContext counts the waits of its callers.
type countingContext struct {
	context.Context
	waits atomic.Int64
}

func (c *countingContext) Done() <-chan struct{} {
	c.waits.Add(1)
	return c.Context.Done()
}

// TestBacklogIsNotWokenByEachFlush lets the buffer take only a few of the waiting writers at a time.
func TestBacklogIsNotWokenByEachFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writers = 1000
		e := newJournaled(t, Never, 100)
		ctx := &countingContext{Context: t.Context()}
		var all sync.WaitGroup
		for range writers {
			all.Go(func() { require.NoError(t, e.put(ctx, "k")) })
		}
		all.Wait()
		require.Less(t, ctx.waits.Load(), int64(5*writers))
	})
}

// TestOverdueSyncWakesWritersOnce lets the log flush while a sync is overdue, as it does for expirations.
func TestOverdueSyncWakesWritersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writers = 100
		e := newJournaled(t, Never, 0)
		require.NoError(t, e.put(t.Context(), "k"))
		e.j.setOverdue(1)
		ctx := &countingContext{Context: t.Context()}
		var all sync.WaitGroup
		for range writers {
			all.Go(func() { require.NoError(t, e.j.Admit(ctx)) })
			all.Go(func() { require.NoError(t, e.j.awaitOverdueSync(ctx)) })
		}
		for range 10 {
			synctest.Wait()
			e.j.flushIf(func() bool { return true }, false)
		}
		e.j.flushIf(func() bool { return true }, true)
		all.Wait()
		require.EqualValues(t, 2*writers, ctx.waits.Load())
	})
}

// TestRecoversFromDiskPause pauses the disk for two seconds while writes with deadlines arrive at a fixed rate.
func TestRecoversFromDiskPause(t *testing.T) {
	for _, policy := range []Policy{EverySecond, Always, Never} {
		synctest.Test(t, func(t *testing.T) {
			e := newJournaled(t, policy, 0)
			resumes := time.Now().Add(2 * time.Second)
			e.log.fails = func(string) error {
				time.Sleep(max(time.Until(resumes), time.Millisecond))
				return nil
			}

			var applied atomic.Int64
			write := func() {
				began := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				err := e.put(ctx, "k")
				if !errors.Is(err, context.DeadlineExceeded) {
					applied.Add(1)
				}
				if began.After(resumes) {
					require.NoError(t, err)
					require.Less(t, time.Since(began), 10*time.Millisecond)
				}
			}
			var all sync.WaitGroup
			for time.Since(resumes) < 100*time.Millisecond {
				all.Go(write)
				time.Sleep(testenv.Short(100*time.Microsecond, time.Millisecond))
			}
			all.Wait()
			require.Equal(t, applied.Load(), e.Position())
		})
	}
}

// TestEverySecondBoundsUnsyncedWrites checks that no write is acknowledged while another has been unsynced for more
// than a second.
func TestEverySecondBoundsUnsyncedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newJournaled(t, EverySecond, 0)
		slow := make(chan time.Duration, 1)
		e.log.fails = func(call string) error {
			if call == "sync" {
				select {
				case d := <-slow:
					time.Sleep(d)
				default:
				}
			}
			return nil
		}
		began := time.Now()
		var wrote []time.Time // by position, starting at 1
		for i := 0; time.Since(began) < 20*time.Second; i++ {
			if i%500 == 250 {
				slow <- 3 * time.Second
			}
			require.NoError(t, e.put(t.Context(), "k"))
			wrote = append(wrote, time.Now())
			for _, at := range wrote[e.log.syncedTo():] {
				require.LessOrEqual(t, time.Since(at), time.Second)
			}
			time.Sleep(3 * time.Millisecond)
		}
		require.Greater(t, len(wrote), 1000)
		time.Sleep(time.Second)
		require.EqualValues(t, len(wrote), e.log.syncedTo(), "all writes must be synced after an idle second")
	})
}

func TestWithSyncOverridesPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newJournaled(t, Never, 0)
		require.NoError(t, e.put(t.Context(), "a"))
		time.Sleep(time.Minute)
		require.Zero(t, e.log.syncedTo())
		require.NoError(t, e.put(engine.WithSync(t.Context()), "b"))
		require.EqualValues(t, 2, e.log.syncedTo())
	})
}

// TestFullBufferAppliesBackpressure checks that while the log is stalled, the buffer stays bounded and reads
// continue. With Never, writers block only once it is full.
func TestFullBufferAppliesBackpressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const room = 1000
		e, g := newJournaled(t, Never, room), newGate()
		e.log.fails = g.hold("append")
		var done sync.WaitGroup
		done.Go(func() {
			for range 200 {
				require.NoError(t, e.put(t.Context(), "k"))
				time.Sleep(time.Millisecond)
			}
		})
		time.Sleep(time.Hour)
		e.j.Lock()
		require.GreaterOrEqual(t, e.j.buffer.size, room)
		require.Less(t, e.j.buffer.size, room+100)
		e.j.Unlock()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, e.put(ctx, "k"), context.DeadlineExceeded)
		found, err := e.get(t.Context(), "k")
		require.NoError(t, err)
		require.True(t, found)
		close(g.open)
		done.Wait()
		require.NoError(t, e.put(engine.WithSync(t.Context()), "k"))
		require.EqualValues(t, 201, e.log.syncedTo())
	})
}

var errDisk = errors.New("the disk is gone")

// TestLogFailureRejectsWrites checks that the write in flight gets ErrNotDurable, later writes are rejected without
// effect, and reads continue, until a snapshot repairs the log.
func TestLogFailureRejectsWrites(t *testing.T) {
	for _, call := range []string{"append", "sync"} {
		synctest.Test(t, func(t *testing.T) {
			e := newJournaled(t, Always, 0)
			var told error
			e.j.onFlush = func(err error) { told = errors.Join(told, err) }
			require.NoError(t, e.put(t.Context(), "before"))
			fail := true
			e.log.fails = func(c string) error {
				if fail && c == call {
					return errDisk
				}
				return nil
			}
			err := e.put(t.Context(), "k")
			require.ErrorIs(t, err, engine.ErrNotDurable)
			require.ErrorIs(t, err, errDisk)
			require.ErrorIs(t, told, errDisk)
			found, err := e.get(t.Context(), "k")
			require.NoError(t, err)
			require.True(t, found, "the write must stay applied although logging it failed")
			err = e.put(t.Context(), "later")
			require.ErrorIs(t, err, engine.ErrDisk)
			require.ErrorIs(t, err, errDisk)
			found, _ = e.get(t.Context(), "later")
			require.False(t, found)

			e.j.onSnapshot(e.Position())
			require.ErrorIs(t, e.put(t.Context(), "later"), engine.ErrDisk)
			require.ErrorIs(t, repairJournal(e.j, e.Position()), whenFailing(call == "sync", errDisk))
			if call == "sync" { // the repair needs a sync
				e.j.onSnapshot(e.Position())
			}
			fail = false
			require.NoError(t, repairJournal(e.j, e.Position()))
			require.NoError(t, e.put(t.Context(), "later"))
			require.EqualValues(t, 3, e.log.syncedTo())
			require.EqualValues(t, 2, e.log.segments[len(e.log.segments)-1].after)
		})
	}
}

func whenFailing(is bool, err error) error {
	if is {
		return err
	}
	return nil
}

// TestSegmentsBeginAtSnapshots checks that a new segment begins exactly at each snapshot's position, despite
// concurrent writes.
func TestSegmentsBeginAtSnapshots(t *testing.T) {
	e := newJournaled(t, EverySecond, 0)
	stop := e.keepWriting(t, 3, "k")
	var cuts []int64
	for range 100 {
		tx := e.Begin(engine.Plan{AllKeys: true})
		cuts = append(cuts, tx.Position())
		e.j.onSnapshot(tx.Position())
		tx.Commit()
		require.NoError(t, e.put(engine.WithSync(t.Context()), "k"))
	}
	stop()
	require.NoError(t, e.put(engine.WithSync(t.Context()), "k"))
	require.Len(t, e.log.segments, 101)
	for i, cut := range cuts {
		require.Equal(t, cut, e.log.segments[i+1].after)
	}
	require.Equal(t, e.Position(), e.log.last())
}

// TestCloseWritesAll checks that stopping the journal writes and syncs all acknowledged records.
func TestCloseWritesAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newJournaled(t, Never, 0)
		for i := range 10 {
			require.NoError(t, e.put(t.Context(), fmt.Sprint(i)))
		}
		e.Attach(nil)
		log, err := e.j.stop()
		require.NoError(t, err)
		require.Equal(t, persist.Log(e.log), log)
		require.EqualValues(t, 10, e.log.syncedTo())
	})
}

func repairJournal(j *journal, position int64) error {
	_, err := j.repair(position)
	return err
}
