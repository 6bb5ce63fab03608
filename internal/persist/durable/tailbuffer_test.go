package durable

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// tailLog is a fakeLog with a tail buffer and background syncs. Keep rejects the positions in refuses.
type tailLog struct {
	*fakeLog
	refuses map[int64]bool
	kept    []int64 // guarded by the journal's lock, as is refuses
	turns   int
}

func (l *tailLog) Keep(r persist.Record) bool {
	if l.refuses[r.Position] {
		return false
	}
	l.kept = append(l.kept, r.Position)
	return true
}

func (l *tailLog) Turn() { l.turns++ }

func (l *tailLog) StartSync() (func() error, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.last()
	return func() error {
		if err := l.begin("beside"); err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.synced = max(l.synced, last)
		return nil
	}, nil
}

// newTailJournaled is like newJournaled but uses a tailLog and the EverySecond policy.
func newTailJournaled(t testing.TB, refuses ...int64) (*journaled, *tailLog) {
	e := newJournaled(t, EverySecond, 0)
	q := &tailLog{fakeLog: e.log, refuses: map[int64]bool{}}
	for _, position := range refuses {
		q.refuses[position] = true
	}
	e.j.start(q, "h", 0)
	return e, q
}

// wrote reports whether the record at position has been appended.
func (l *fakeLog) wrote(position int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last() >= position
}

// TestEverySecondWritesFirst checks that a write is acknowledged only after it reaches the operating system, and
// that concurrent writers share an Append.
func TestEverySecondWritesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, g := newJournaled(t, EverySecond, 0), newGate()
		calls := 0
		e.log.fails = func(call string) error {
			if call == "append" {
				calls++
			}
			return g.hold("append")(call)
		}
		var all sync.WaitGroup
		var done [50]bool
		for i := range done {
			all.Go(func() {
				require.NoError(t, e.put(t.Context(), fmt.Sprint("k", i)))
				done[i] = true
			})
		}
		synctest.Wait()
		require.Zero(t, done, "no write may return before its record is written to the log")
		require.True(t, e.j.MustWait(engine.CommitPoint{Position: 1}))
		close(g.open)
		all.Wait()
		require.True(t, e.log.wrote(50))
		require.LessOrEqual(t, calls, 2)
		require.False(t, e.j.MustWait(engine.CommitPoint{Position: 50}))
		require.Zero(t, e.log.syncs)
	})
}

// TestAcknowledgedWriteIsNotWithheld checks that readers need not wait for a write that has been acknowledged while the
// log is being enabled. Those of tables would omit it.
func TestAcknowledgedWriteIsNotWithheld(t *testing.T) {
	for _, policy := range []Policy{EverySecond, Always} {
		synctest.Test(t, func(t *testing.T) {
			e := newJournaled(t, policy, 0)
			e.j.open(e.log, e.j.history, 0)
			require.NoError(t, e.put(t.Context(), "k"))
			require.False(t, e.j.MustWait(engine.CommitPoint{Position: 1}))
		})
	}
}

// TestTailBufferedWritesDoNotWait checks that a record in the tail buffer is acknowledged before it is appended to
// the log.
func TestTailBufferedWritesDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, q := newTailJournaled(t)
		g := newGate()
		q.fails = g.hold("append")
		for i := range 10 {
			require.NoError(t, e.put(t.Context(), "k"))
			require.Len(t, q.kept, i+1)
			time.Sleep(5 * time.Millisecond)
		}
		require.False(t, q.wrote(1))
		require.Equal(t, 1, q.turns, "expected exactly one batch in flight")
		close(g.open)
		time.Sleep(time.Second)
		require.EqualValues(t, 10, q.syncedTo())
		require.Greater(t, q.turns, 1)
	})
}

// TestRecordRejectedByTailBufferWaits checks that the write waits for Append. Later writes must wait too, because a
// crash would lose them with it.
func TestRecordRejectedByTailBufferWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, q := newTailJournaled(t, 3)
		g := newGate()
		q.fails = g.hold("append")
		var done [6]bool
		for i := range done {
			go func() { done[i] = e.put(t.Context(), "k") == nil }()
			synctest.Wait()
		}
		require.Equal(t, [6]bool{true, true}, done)
		require.Equal(t, []int64{1, 2, 4, 5, 6}, q.kept)
		close(g.open)
		synctest.Wait()
		require.Equal(t, [6]bool{true, true, true, true, true, true}, done)
		require.NoError(t, e.put(t.Context(), "k"))
	})
}

// TestTailBufferOnlyForEverySecond also checks that the first write after a switch to EverySecond waits for earlier
// records.
func TestTailBufferOnlyForEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, q := newTailJournaled(t)
		e.j.policy.Store(uint32(Never))
		require.NoError(t, e.put(t.Context(), "k"))
		e.j.policy.Store(uint32(Always))
		require.NoError(t, e.put(t.Context(), "k"))
		require.Empty(t, q.kept)
		e.j.policy.Store(uint32(Never))
		require.NoError(t, e.put(t.Context(), "k"))
		require.False(t, q.wrote(3))
		e.j.policy.Store(uint32(EverySecond))
		require.NoError(t, e.put(t.Context(), "k"))
		require.True(t, q.wrote(3))
		require.Equal(t, []int64{4}, q.kept)
	})
}

// TestWritesContinueDuringSync covers writes that the tail buffer rejects and that therefore need Append.
func TestWritesContinueDuringSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, q := newTailJournaled(t, 1, 2, 3)
		g := newGate()
		q.fails = g.hold("beside")
		require.NoError(t, e.put(t.Context(), "k"))
		time.Sleep(syncInterval + syncInterval/2)
		require.Zero(t, q.syncedTo())
		require.NoError(t, e.put(t.Context(), "k"))
		require.True(t, q.wrote(2))
		time.Sleep(syncInterval)
		late := false
		go func() { late = e.put(t.Context(), "k") == nil }()
		synctest.Wait()
		require.False(t, late, "a write must block once the sync is more than a second overdue")
		close(g.open)
		synctest.Wait()
		require.True(t, late)
		require.Positive(t, e.j.durable.Load())
	})
}

// TestBackgroundSyncErrorRejectsWrites checks that writes fail until the log is repaired, as after any other log
// error.
func TestBackgroundSyncErrorRejectsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, q := newTailJournaled(t)
		var told atomic.Value
		e.j.onFlush = func(err error) {
			if err != nil {
				told.Store(err)
			}
		}
		failed := false
		q.fails = func(call string) error {
			if call == "beside" || call == "sync" && !failed {
				failed = call == "sync"
				return errDisk
			}
			return nil
		}
		require.NoError(t, e.put(t.Context(), "k"))
		time.Sleep(time.Second)
		require.ErrorIs(t, told.Load().(error), errDisk)
		require.True(t, failed, "a failed background sync must be followed by a Sync of the log")
		require.ErrorIs(t, e.put(t.Context(), "k"), engine.ErrDisk)
		e.j.onSnapshot(e.Position())
		require.NoError(t, repairJournal(e.j, e.Position()))
		require.NoError(t, e.put(t.Context(), "k"))
		require.Equal(t, []int64{1, 2}, q.kept)
	})
}

func TestLargeRecordBypassesTailBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, q := newTailJournaled(t)
		require.NoError(t, e.put(t.Context(), "k"))
		require.NoError(t, e.putValue(t.Context(), "k", make([]byte, 64<<10)))
		require.True(t, q.wrote(2), "a record that is not in the tail buffer must be written before it is acknowledged")
		require.NoError(t, e.put(t.Context(), "k"))
		require.Equal(t, []int64{1, 3}, q.kept)
	})
}

// TestClockOfRecordsBehindSlowWrite checks that records share a reading of the clock even while a write is in
// progress, but not for longer than writeDelay.
func TestClockOfRecordsBehindSlowWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, q := newTailJournaled(t)
		g := newGate()
		q.fails = g.hold("append")
		began := time.Now().UnixMilli()
		for _, pause := range []int{20, 5, 20, 1, 100, 0} {
			require.NoError(t, e.put(t.Context(), "k"))
			time.Sleep(time.Duration(pause) * time.Millisecond)
		}
		close(g.open)
		synctest.Wait()

		var clocks []int64
		for _, r := range q.segments[0].records {
			clocks = append(clocks, r.Clock-began)
		}
		require.Equal(t, []int64{0, 20, 20, 45, 46, 146}, clocks)
	})
}
