package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// park parks and returns a waiter that pops from the first of keys that exists.
func park(e *Engine, keys ...Key) *Waiter {
	w := &Waiter{Keys: keys, Kind: List, Try: func(tx *Tx) error {
		for _, k := range keys {
			if ent, err := tx.LookupNoEffects(k); err != nil || ent != nil {
				_, err := tx.ListPop(k, false, 1)
				return err
			}
		}
		return ErrEmpty
	}}
	e.Begin(Plan{Keys: keys}).Park(w)
	return w
}

// TestCancelAfterServing checks that Cancel reports false for a waiter that was already served or canceled.
func TestCancelAfterServing(t *testing.T) {
	e := newEngine(t, Options{})
	a, b := key("a"), key("b")
	served, other := park(e, a, b, a), park(e, b)
	require.EqualValues(t, 2, e.Stats().Waiting)
	change(t, e, func(tx *Tx) error { _, err := tx.ListPush(a, true, []byte("v")); return err })
	<-served.Done()
	require.Zero(t, e.Len(0))
	require.False(t, e.Cancel(served))
	require.True(t, e.Cancel(other))
	require.False(t, e.Cancel(other), "a second Cancel must return false")
	require.Zero(t, e.Stats().Waiting)
	for i := range e.stripes {
		require.Nil(t, e.stripes[i].interest, "the stripe must have no observers left")
	}
}

// TestServingNeedsNoOtherKeys serves a waiter that first tries another of its keys. A second waiter on that key
// also waits on a key that is currently locked, which must not block serving.
func TestServingNeedsNoOtherKeys(t *testing.T) {
	e := newEngine(t, Options{Stripes: 4})
	owned, empty, filled := keyIn(e, 0), keyIn(e, 1), keyIn(e, 2)
	var got [][]byte
	w := &Waiter{Keys: []Key{empty, filled}, Kind: List, Try: func(tx *Tx) (err error) {
		for _, k := range []Key{empty, filled} {
			if got, err = tx.ListPop(k, false, 1); err != nil || got != nil {
				return err
			}
		}
		return ErrEmpty
	}}
	e.Begin(Plan{Keys: w.Keys}).Park(w)
	other := park(e, owned, empty)
	held := e.BeginKey(owned)
	tx := e.BeginKey(filled)
	_, err := tx.ListPush(filled, true, []byte("v"))
	require.NoError(t, err)
	tx.Commit()
	held.Commit()
	<-w.Done()
	require.Len(t, got, 1)
	require.True(t, e.Cancel(other))
}

// TestWaitersOfOneTransaction checks that a transaction that fills several keys then serves the waiters of each, in
// separate journal records.
func TestWaitersOfOneTransaction(t *testing.T) {
	e, log := newEngine(t, Options{}), new(recorder)
	e.Attach(e.Tap(log.sink))
	a, b := key("a"), key("b")
	first, second := park(e, a, b), park(e, a, b)
	change(t, e, func(tx *Tx) error {
		if _, err := tx.ListPush(b, true, []byte("1")); err != nil {
			return err
		}
		_, err := tx.ListPush(a, true, []byte("2"))
		return err
	})
	<-first.Done()
	<-second.Done()
	require.Zero(t, e.Len(0))
	require.Equal(t, 3, log.len())
	require.Equal(t, e.Dump(), log.replay(t, Options{}).Dump())
	checkAccounts(t, e)
}

func TestRollbackWakesNoWaiter(t *testing.T) {
	e := newEngine(t, Options{})
	w := park(e, key("a"))
	tx := e.Begin(Plan{AllKeys: true, Undo: true})
	_, err := tx.ListPush(key("a"), true, []byte("v"))
	require.NoError(t, err)
	tx.Rollback()
	require.True(t, e.Cancel(w))
}

// TestWaitersServedAtCurrentTime checks that waiters see the current time, not the fixed time of the transaction
// that serves them.
func TestWaitersServedAtCurrentTime(t *testing.T) {
	clock := newFakeClock()
	e := newEngine(t, Options{Clock: clock})
	change(t, e, func(tx *Tx) error { tx.SetActiveExpire(false); return nil })
	w := park(e, key("a"))
	change(t, e, func(tx *Tx) error {
		if _, err := tx.ListPush(key("a"), true, []byte("v")); err != nil {
			return err
		}
		_, err := tx.SetDeadline(key("a"), tx.Now()+100)
		clock.advance(time.Second)
		return err
	})
	require.True(t, e.Cancel(w), "the waiter must not be served from an expired key")
	require.Zero(t, e.Len(0))
}
