package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// stale reports whether EXEC would abort because of w.
func stale(t testing.TB, e *Engine, w *Watch) bool {
	t.Helper()
	tx := e.Begin(Plan{Keys: w.Keys(), Undo: true})
	is, err := tx.Stale(w)
	tx.Rollback()
	require.NoError(t, err)
	return is
}

func TestWatch(t *testing.T) {
	w2 := func(tx *Tx) error { return tx.PutString(key("other"), nil, 0) }
	for _, c := range []struct {
		name string
		do   func(tx *Tx) error
		want bool
	}{
		{"nothing", func(*Tx) error { return nil }, false},
		{"another key", w2, false},
		{"the same name in another database", func(tx *Tx) error { return tx.PutString(key("k").In(1), nil, 0) }, false},
		{"put", func(tx *Tx) error { return tx.PutString(key("k"), nil, 0) }, true},
		{"delete", func(tx *Tx) error { _, err := tx.Delete(key("k")); return err }, true},
		{"delete of a missing key", func(tx *Tx) error { _, err := tx.Delete(key("missing")); return err }, false},
		{"create", func(tx *Tx) error { _, err := tx.SetAdd(key("missing"), []byte("m")); return err }, true},
		{"deadline", func(tx *Tx) error { _, err := tx.SetDeadline(key("k"), 1<<50); return err }, true},
		{"rename away", func(tx *Tx) error { _, err := tx.Rename(key("k"), key("x")); return err }, true},
		{"rename there", func(tx *Tx) error { _, err := tx.Rename(key("y"), key("k")); return err }, true},
		{"flush", func(tx *Tx) error { _, err := tx.FlushDB(0); return err }, true},
		{"flush of another database", func(tx *Tx) error { _, err := tx.FlushDB(1); return err }, false},
		{"swap", func(tx *Tx) error { return tx.SwapDB(0, 1) }, true},
		{"swap of others", func(tx *Tx) error { return tx.SwapDB(1, 2) }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newEngine(t, Options{})
			put(t, e, "k", "y")
			var w Watch
			require.NoError(t, e.Watch(t.Context(), &w, key("k"), key("missing"), key("k")))
			require.Len(t, w.Keys(), 2, "duplicate keys must be watched only once")
			require.False(t, stale(t, e, &w))
			change(t, e, c.do)
			require.Equal(t, c.want, stale(t, e, &w))
			e.Unwatch(&w)
			require.False(t, stale(t, e, &w))
			for i := range e.stripes {
				require.Nil(t, e.stripes[i].interest, "the stripe must have no observers left")
			}
		})
	}
}

func TestWatchOfFlushedMissingKeys(t *testing.T) {
	e := newEngine(t, Options{})
	put(t, e, "k")
	var w Watch
	require.NoError(t, e.Watch(t.Context(), &w, key("missing")))
	change(t, e, func(tx *Tx) error { _, err := tx.FlushDB(0); return err })
	require.False(t, stale(t, e, &w))
	change(t, e, func(tx *Tx) error { return tx.PutString(key("missing").In(1), nil, 0) })
	change(t, e, func(tx *Tx) error { return tx.SwapDB(0, 1) })
	require.True(t, stale(t, e, &w), "a swap that creates the watched key must invalidate the watch")
}

func TestRollbackDoesNotDirtyWatch(t *testing.T) {
	e := newEngine(t, Options{})
	var w Watch
	require.NoError(t, e.Watch(t.Context(), &w, key("k")))
	tx := e.Begin(Plan{AllKeys: true, Undo: true})
	require.NoError(t, tx.PutString(key("k"), nil, 0))
	tx.Rollback()
	require.False(t, stale(t, e, &w))
}

func TestWatchOfExpiringKeys(t *testing.T) {
	setup := func(t *testing.T) (*Engine, *fakeClock) {
		clock := newFakeClock()
		e := newEngine(t, Options{Clock: clock})
		change(t, e, func(tx *Tx) error { tx.SetActiveExpire(false); return nil })
		putUntil(t, e, "k", clock.ms()+10)
		return e, clock
	}
	second := time.Second
	t.Run("expires meanwhile", func(t *testing.T) {
		e, clock := setup(t)
		var w Watch
		require.NoError(t, e.Watch(t.Context(), &w, key("k")))
		clock.advance(second)
		require.True(t, stale(t, e, &w), "expiration must invalidate the watch before the key is deleted")
	})
	t.Run("expires and is deleted meanwhile", func(t *testing.T) {
		e, clock := setup(t)
		var w Watch
		require.NoError(t, e.Watch(t.Context(), &w, key("k")))
		clock.advance(second)
		require.False(t, exists(t, e, key("k")))
		require.True(t, stale(t, e, &w))
	})
	t.Run("is dropped by a transaction that fails", func(t *testing.T) {
		e, clock := setup(t)
		var w Watch
		require.NoError(t, e.Watch(t.Context(), &w, key("k")))
		clock.advance(second)
		tx := e.BeginKey(key("k"))
		_, err := tx.LookupNoEffects(key("k"))
		require.NoError(t, err)
		tx.Rollback()
		require.True(t, stale(t, e, &w))
	})
	t.Run("had expired before", func(t *testing.T) {
		e, clock := setup(t)
		clock.advance(second)
		var w Watch
		require.NoError(t, e.Watch(t.Context(), &w, key("k")))
		require.False(t, stale(t, e, &w))
		require.False(t, exists(t, e, key("k")), "the key must have expired")
		require.False(t, stale(t, e, &w), "deleting a key that expired before Watch must not invalidate the watch")
		put(t, e, "k")
		require.True(t, stale(t, e, &w))
	})
	t.Run("had expired before and is written", func(t *testing.T) {
		e, clock := setup(t)
		clock.advance(second)
		var w Watch
		require.NoError(t, e.Watch(t.Context(), &w, key("k")))
		put(t, e, "k")
		require.True(t, stale(t, e, &w))
	})
	t.Run("is watched again after it has expired", func(t *testing.T) {
		e, clock := setup(t)
		var w Watch
		require.NoError(t, e.Watch(t.Context(), &w, key("k")))
		clock.advance(second)
		require.NoError(t, e.Watch(t.Context(), &w, key("k")))
		require.True(t, stale(t, e, &w), "watching a key again must not reset the watch")
	})
	t.Run("a swap brings in an expired key", func(t *testing.T) {
		e, clock := setup(t)
		clock.advance(second)
		var w Watch
		require.NoError(t, e.Watch(t.Context(), &w, key("k").In(1)))
		change(t, e, func(tx *Tx) error { return tx.SwapDB(0, 1) })
		require.False(t, stale(t, e, &w), "swapping in an expired key must not invalidate the watch of a missing key")
		change(t, e, func(tx *Tx) error { return tx.SwapDB(0, 1) })
		require.False(t, stale(t, e, &w))
		change(t, e, func(tx *Tx) error { return tx.PutString(key("k").In(1), nil, 0) })
		require.True(t, stale(t, e, &w))
	})
	t.Run("an expired key replaces a deleted one", func(t *testing.T) {
		e, clock := setup(t)
		clock.advance(second)
		k := key("k").In(1)
		change(t, e, func(tx *Tx) error { return tx.PutString(k, nil, 0) })
		var w Watch
		require.NoError(t, e.Watch(t.Context(), &w, k))
		change(t, e, func(tx *Tx) error {
			if _, err := tx.Delete(k); err != nil {
				return err
			}
			return tx.SwapDB(0, 1)
		})
		require.True(t, stale(t, e, &w))
	})
}
