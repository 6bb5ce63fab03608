package engine

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine/event"
)

func TestUnexpectedPanicFailsTest(t *testing.T) {
	e := New(Options{})
	require.PanicsWithValue(t, "bug", e.Contained("task", func() { panic("bug") }))
}

func TestPanicInCommitReleasesLocks(t *testing.T) {
	e := New(Options{})
	e.Attach(e.Tap(func(Record) { panic("bug") }))
	k := KeyOf([]byte("k"))
	require.PanicsWithValue(t, "bug", func() {
		tx := e.Begin(Plan{AllKeys: true, Undo: true})
		defer tx.End()
		require.NoError(t, tx.PutString(k, []byte("v"), 0))
		tx.EndOp()
	})
	_, err := e.BeginKeyCtx(t.Context(), k)
	require.ErrorIs(t, err, ErrInconsistent)
	e.Position() // takes the journal's lock
	e.Close()    // takes every stripe
}

// brokenClock panics in the nth call of Now after it was armed.
type brokenClock struct {
	clocks.System
	left atomic.Int64
}

func (c *brokenClock) Now() time.Time {
	if c.left.Add(-1) == 0 {
		panic("bug")
	}
	return time.Now()
}

func TestExpirationRestartsAfterPanic(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	synctest.Test(t, func(t *testing.T) {
		clock := new(brokenClock)
		e := New(Options{Clock: clock, Log: asynclog.New(slog.New(slog.DiscardHandler), -1)})
		defer e.Close()
		k := KeyOf([]byte("k"))
		tx := e.BeginKey(k)
		require.NoError(t, tx.PutString(k, []byte("v"), e.Now()+50))
		tx.Commit()
		clock.left.Store(2) // the timer reads the clock once before the run
		time.Sleep(time.Second)
		require.EqualValues(t, 1, e.Panics().Count)
		require.NoError(t, e.Err())
		require.Zero(t, e.Len(0))
	})
}

func TestPanicInAcquireBytesReleasesLock(t *testing.T) {
	clock := new(brokenClock)
	e := New(Options{Clock: clock})
	e.Configure(func(c *Config) { c.Policy = AllKeysLRU })
	k := KeyOf([]byte("k"))
	tx := e.BeginKey(k)
	_, err := tx.WriteString(k, 0, []byte("v"))
	require.NoError(t, err)
	tx.Commit()

	clock.left.Store(1)
	require.PanicsWithValue(t, "bug", func() {
		e.AcquireBytes(t.Context(), &k, event.SetBit, 0, func([]byte) bool { return true })
	})
	require.True(t, e.stripe(k.Hash).gate.TryLockRaw())
}
