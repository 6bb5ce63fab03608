package engine

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSequenceNumbersAreDense attaches and detaches journals during writes and checks that the sequence numbers
// stay consecutive.
func TestSequenceNumbersAreDense(t *testing.T) {
	e := newEngine(t, Options{})
	const writers, each = 4, 2000
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for i := range each {
				k := key("w%d k%d", w, i%50)
				tx := e.BeginKey(k)
				_ = tx.PutString(k, k.B, 0)
				tx.Commit()
			}
		})
	}
	var last, seen int64 // guarded by the journal's mutex
	for range 20 {
		log := new(recorder)
		from := e.Attach(e.Tap(log.sink))
		for log.len() < 10 && e.Position() < writers*each {
		}
		to := e.Attach(nil)
		require.EqualValues(t, to-from, log.len(), "the sink must receive every record committed while it was attached")
		for i, r := range log.records {
			require.EqualValues(t, from+int64(i)+1, r.Seq)
		}
		require.GreaterOrEqual(t, from, last)
		last, seen = to, seen+int64(log.len())
	}
	all.Wait()
	require.EqualValues(t, writers*each, e.Position())
	require.Positive(t, seen)
}

func (l *recorder) len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.records)
}

// TestPositionCountsChanges checks that a transaction advances the position by one if it changes anything, and
// otherwise not at all.
func TestPositionCountsChanges(t *testing.T) {
	for _, attached := range []bool{false, true} {
		clock := newFakeClock()
		e := newEngine(t, Options{Clock: clock})
		if attached {
			e.Attach(e.Tap(func(Record) {}))
		}
		put(t, e, "a", "b")
		require.True(t, exists(t, e, key("a")))
		require.EqualValues(t, 2, e.Position())
		change(t, e, func(tx *Tx) error {
			require.NoError(t, tx.PutString(key("c"), nil, clock.ms()+5))
			_, err := tx.Delete(key("a"))
			return err
		})
		require.EqualValues(t, 3, e.Position())
		tx := e.Begin(Plan{AllKeys: true, Undo: true})
		_, err := tx.Delete(key("b"))
		require.NoError(t, err)
		tx.Rollback()
		require.EqualValues(t, 3, e.Position(), "a rollback must not advance the position")
		clock.advance(1e9)
		require.EqualValues(t, 4, e.Position(), "deleting an expired key must advance the position")
	}
}
