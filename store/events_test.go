package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// listen subscribes to events for the duration of the test.
func listen(t testing.TB, s *store.Store, pattern string, o store.EventOptions) *store.Events {
	t.Helper()
	e, err := s.EventsWith(t.Context(), pattern, o)
	require.NoError(t, err)
	t.Cleanup(e.Close)
	return e
}

// next returns the next event, and fails the test if none arrives in time.
func next(t testing.TB, e *store.Events) store.Event {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	ev, err := e.Next(ctx)
	require.NoError(t, err)
	return ev
}

const testTimeout = testenv.HangTimeout

// drainEvents writes the key "end" and returns the events before it, formatted as text.
func drainEvents(t testing.TB, s *store.Store, e *store.Events) (words []string) {
	t.Helper()
	put(t, s, "end")
	for ev := next(t, e); ev.Key != "end"; ev = next(t, e) {
		words = append(words, fmt.Sprintf("%d %s %s", ev.DB, ev.Key, ev.Name))
	}
	return words
}

func TestEventsOfKeysThatMatch(t *testing.T) {
	for _, c := range []struct {
		name, pattern string
		o             store.EventOptions
		want          []string
	}{
		{"every key", "*", store.EventOptions{}, []string{"0 a:1 set", "0 a:1 expire", "0 b:1 set", "0 a:2 set", "0 a:1 del"}},
		{"a pattern", "[ae]*", store.EventOptions{}, []string{"0 a:1 set", "0 a:1 expire", "0 a:2 set", "0 a:1 del"}},
		{"some events", "*", store.EventOptions{Names: []store.EventName{store.EventDel, store.EventNew, store.EventSet}}, []string{"0 a:1 new", "0 a:1 set", "0 b:1 new", "0 b:1 set", "0 a:2 new", "0 a:2 set", "0 a:1 del"}},
		{"every database", "[ae]*", store.EventOptions{AllDatabases: true}, []string{"0 a:1 set", "0 a:1 expire", "0 a:2 set", "1 a:1 set", "0 a:1 del"}},
	} {
		s, ctx := newStore(t), t.Context()
		e := listen(t, s, c.pattern, c.o)
		_, err := types.NewString[string](s, "a:1").SetWith(ctx, "1", types.SetOptions{Expiry: types.After(time.Hour)})
		require.NoError(t, err)
		put(t, s, "b:1", "a:2")
		put(t, s.Select(1), "a:1")
		_, err = s.Delete(ctx, "a:1")
		require.NoError(t, err)
		require.Equal(t, c.want, drainEvents(t, s, e), c.name)
	}
}

func TestRenameAndMoveEventsHaveBothKeys(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	put(t, s, "a")
	e := listen(t, s, "*", store.EventOptions{AllDatabases: true})
	require.NoError(t, s.Rename(ctx, "a", "b"))
	_, err := s.Move(ctx, "b", 3)
	require.NoError(t, err)
	for _, want := range []store.Event{
		{Name: store.EventRenameFrom, Key: "a", Other: "b"},
		{Name: store.EventRenameTo, Key: "b", Other: "a"},
		{Name: store.EventMoveFrom, Key: "b", Other: "b", OtherDB: 3},
		{Name: store.EventMoveTo, Key: "b", DB: 3, Other: "b"},
	} {
		want.Type = store.StringType
		require.Equal(t, want, next(t, e))
	}
}

// TestEventsOfTransactions checks that rolled-back and restarted attempts emit no events, and that the events of
// concurrent transactions do not interleave.
func TestEventsOfTransactions(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	e := listen(t, s, "*", store.EventOptions{Buffer: 1 << 16})
	require.ErrorIs(t, s.Update(ctx, func(_ context.Context, tx *store.Tx) error {
		put(t, tx, "a", "b")
		return errNo
	}), errNo)
	require.Panics(t, func() {
		_ = s.Update(ctx, func(_ context.Context, tx *store.Tx) error {
			put(t, tx, "a")
			panic("oops")
		})
	})
	require.Empty(t, drainEvents(t, s, e))

	const writers, rounds, keys = 8, 50, 4
	all := inParallel(writers, func(w int) error {
		for range rounds {
			err := s.Update(ctx, func(_ context.Context, tx *store.Tx) error {
				for k := range keys {
					key := fmt.Sprint((w*7 + k*5) % 13) // unordered, so that some transactions restart
					if err := types.NewString[string](tx, key).Set(ctx, fmt.Sprint(w)); err != nil {
						return err
					}
				}
				return tx.Rename(ctx, fmt.Sprint(w*7%13), fmt.Sprintf("w%d", w))
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	require.NoError(t, all)
	for range writers * rounds {
		for range keys {
			require.Equal(t, store.EventSet, next(t, e).Name)
		}
		from, to := next(t, e), next(t, e)
		require.Equal(t, store.EventRenameFrom, from.Name)
		require.Equal(t, store.EventRenameTo, to.Name)
		require.Equal(t, from.Key, to.Other)
	}
	require.Empty(t, drainEvents(t, s, e))
}

// inParallel calls f in n goroutines and returns their joined errors.
func inParallel(n int, f func(i int) error) error {
	errs := make(chan error, n)
	for i := range n {
		go func() { errs <- f(i) }()
	}
	var all error
	for range n {
		all = errors.Join(all, <-errs)
	}
	return all
}

func TestSlowSubscriberGetsGapError(t *testing.T) {
	s := newStore(t)
	e := listen(t, s, "*", store.EventOptions{Buffer: 20})
	gap := func(lost int64) {
		t.Helper()
		_, err := e.Next(t.Context())
		require.ErrorIs(t, err, store.ErrGap)
		var g *store.GapError
		require.ErrorAs(t, err, &g)
		require.Equal(t, lost, g.Lost)
		require.EqualError(t, err, fmt.Sprintf("reside: subscriber too slow: events or messages dropped: %d", lost))
	}
	read := func(from, to int) {
		t.Helper()
		for i := from; i < to; i++ {
			require.Equal(t, fmt.Sprint(i), next(t, e).Key)
		}
	}
	write := func(from, to int) {
		for i := from; i < to; i++ {
			put(t, s, fmt.Sprint(i))
		}
	}
	write(0, 10)
	read(0, 5)
	write(10, 30) // 25 to 29 do not fit
	read(5, 15)
	write(30, 40)
	read(15, 25)
	gap(5)
	read(30, 40)
	write(40, 62) // 60 and 61 do not fit, and no event follows them
	read(40, 60)
	gap(2)
	write(62, 70)
	read(62, 70)
}

// TestStalledSubscriberDoesNotBlockWriters also checks that the received and dropped events add up to the number of
// writes.
func TestStalledSubscriberDoesNotBlockWriters(t *testing.T) {
	s := newStore(t)
	e := listen(t, s, "*", store.EventOptions{Buffer: 64, Names: []store.EventName{store.EventIncrBy, store.EventDel}})
	const writers, rounds = 8, 400
	written := make(chan error, 1)
	go func() {
		written <- inParallel(writers, func(w int) error {
			for range rounds {
				if _, err := types.NewCounter(s, fmt.Sprint("c", w)).Incr(t.Context()); err != nil {
					return err
				}
			}
			return nil
		})
	}()
	var got, lost int64
	for range 10 {
		next(t, e)
		got++
	}
	require.NoError(t, <-written)
	_, err := s.Delete(t.Context(), "c0")
	require.NoError(t, err)
	for got+lost < writers*rounds+1 {
		_, err := e.Next(t.Context())
		if g, ok := errors.AsType[*store.GapError](err); ok {
			lost += g.Lost
			continue
		}
		require.NoError(t, err)
		got++
	}
	require.EqualValues(t, writers*rounds+1, got+lost)
	require.LessOrEqual(t, got, int64(10+64+64), "the subscriber's buffer must be bounded")
}

func TestEventsAreOrderedPerKey(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	e := listen(t, s, "*", store.EventOptions{Buffer: 1 << 16})
	const writers, rounds = 6, 200
	require.NoError(t, inParallel(writers, func(w int) error {
		l := types.NewList[int](s, fmt.Sprint("l", w%2))
		for i := range rounds {
			if _, err := l.PushBack(ctx, i); err != nil {
				return err
			}
			if _, _, err := l.PopFront(ctx); err != nil {
				return err
			}
		}
		return nil
	}))
	have := map[string]int{}
	put(t, s, "end")
	for ev := next(t, e); ev.Key != "end"; ev = next(t, e) {
		switch ev.Name {
		case store.EventRPush:
			have[ev.Key]++
		case store.EventLPop:
			have[ev.Key]--
			require.GreaterOrEqual(t, have[ev.Key], 0, "a pop event must not precede its push event")
		case store.EventDel:
			require.Zero(t, have[ev.Key], "a del event must follow the pop events of all elements")
		}
	}
	require.Equal(t, map[string]int{"l0": 0, "l1": 0}, have)
}

// TestSubscribeDuringWrites opens and closes subscriptions under load, and checks that each receives a write made
// after it was opened.
func TestSubscribeDuringWrites(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	stop := make(chan struct{})
	writing := make(chan error, 1)
	go func() {
		writing <- inParallel(2, func(w int) error {
			for {
				select {
				case <-stop:
					return nil
				default:
				}
				if _, err := types.NewCounter(s, fmt.Sprint("noise", w)).Incr(ctx); err != nil {
					return err
				}
			}
		})
	}()
	require.NoError(t, inParallel(4, func(l int) error {
		for i := range 100 {
			key := fmt.Sprintf("own:%d:%d", l, i)
			e, err := s.Events(ctx, key)
			if err != nil {
				return err
			}
			if err := types.NewString[string](s, key).Set(ctx, fmt.Sprint(i)); err != nil {
				return err
			}
			if ev, err := e.Next(ctx); err != nil || ev.Key != key {
				return fmt.Errorf("%v %w", ev, err)
			}
			e.Close()
		}
		return nil
	}))
	close(stop)
	require.NoError(t, <-writing)
}

func TestEventsTermination(t *testing.T) {
	ended := func(e *store.Events) error {
		var last error
		for _, err := range e.All() {
			last = err
		}
		return last
	}
	t.Run("Close", func(t *testing.T) {
		s := newStore(t)
		e := listen(t, s, "*", store.EventOptions{})
		put(t, s, "a")
		e.Close()
		e.Close()
		put(t, s, "b")
		_, err := e.Next(t.Context())
		require.ErrorIs(t, err, store.ErrClosed)
		require.NoError(t, ended(e))
	})
	t.Run("Close while a loop waits", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			e := listen(t, newStore(t), "*", store.EventOptions{})
			done := make(chan error)
			go func() { done <- ended(e) }()
			synctest.Wait()
			e.Close()
			require.NoError(t, <-done)
		})
	})
	t.Run("the subscription's context is canceled", func(t *testing.T) {
		s := newStore(t)
		ctx, cancel := context.WithCancel(t.Context())
		e, err := s.Events(ctx, "*")
		require.NoError(t, err)
		done := make(chan error)
		go func() { done <- ended(e) }()
		cancel()
		require.ErrorIs(t, <-done, context.Canceled)
		_, err = s.Events(ctx, "*")
		require.ErrorIs(t, err, context.Canceled)
	})
	t.Run("the reader's context is canceled", func(t *testing.T) {
		e := listen(t, newStore(t), "*", store.EventOptions{})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := e.Next(ctx)
		require.ErrorIs(t, err, context.Canceled)
	})
	t.Run("the store is closed", func(t *testing.T) {
		s := store.New(store.Options{})
		e := listen(t, s, "*", store.EventOptions{})
		put(t, s, "a", "b")
		require.NoError(t, s.Close())
		require.Equal(t, "a", next(t, e).Key, "events published before Close must still be readable")
		require.Equal(t, "b", next(t, e).Key)
		require.ErrorIs(t, ended(e), store.ErrClosed)
		_, err := s.Events(t.Context(), "*")
		require.ErrorIs(t, err, store.ErrClosed)
	})
	t.Run("iteration resumes after a break", func(t *testing.T) {
		s := newStore(t)
		e := listen(t, s, "*", store.EventOptions{})
		put(t, s, "a", "b")
		for _, want := range []string{"a", "b"} {
			for ev, err := range e.All() {
				require.NoError(t, err)
				require.Equal(t, want, ev.Key)
				break
			}
		}
	})
}

// TestEndedEventsAreCollected checks that the store releases a subscription that was closed or canceled.
func TestEndedEventsAreCollected(t *testing.T) {
	s := newStore(t)
	for _, end := range []func(*store.Events, context.CancelFunc){
		func(e *store.Events, _ context.CancelFunc) { e.Close() },
		func(_ *store.Events, cancel context.CancelFunc) { cancel() },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		ended := func() weak.Pointer[store.Events] {
			e, err := s.Events(ctx, "*")
			require.NoError(t, err)
			put(t, s, "k")
			end(e, cancel)
			return weak.Make(e)
		}()
		for until := time.Now().Add(testTimeout); ended.Value() != nil; runtime.GC() {
			require.True(t, time.Now().Before(until), "an ended subscription must be garbage collected")
		}
		cancel()
	}
}

// TestEventsWakeAllReaders checks that a transaction with several events wakes as many blocked readers.
func TestEventsWakeAllReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		e := listen(t, s, "*", store.EventOptions{})
		read := make(chan error, 3)
		for range cap(read) {
			go func() {
				_, err := e.Next(t.Context())
				read <- err
			}()
		}
		synctest.Wait()
		require.NoError(t, s.Update(t.Context(), func(_ context.Context, tx *store.Tx) error {
			put(t, tx, "a", "b", "c")
			return nil
		}))
		for range cap(read) {
			require.NoError(t, <-read)
		}
	})
}

// TestReadersShareAStream checks that concurrent readers of one subscription receive each event exactly once in
// total.
func TestReadersShareAStream(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	e := listen(t, s, "*", store.EventOptions{})
	const readers, each = 4, 100
	written := make(chan error, 1)
	go func() {
		written <- inParallel(readers, func(r int) error {
			for i := range each {
				if err := types.NewString[string](s, fmt.Sprint(r*each+i)).Set(ctx, fmt.Sprint(i)); err != nil {
					return err
				}
			}
			return nil
		})
	}()
	keys := make(chan string, readers*each)
	require.NoError(t, inParallel(readers, func(int) error {
		for range each {
			ev, err := e.Next(ctx)
			if err != nil {
				return err
			}
			keys <- ev.Key
		}
		return nil
	}))
	require.NoError(t, <-written)
	seen := map[string]bool{}
	for range readers * each {
		seen[<-keys] = true
	}
	require.Len(t, seen, readers*each)
}

func TestEventsRejectsInvalidUse(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	require.NoError(t, s.Update(ctx, func(ctx context.Context, _ *store.Tx) error {
		_, err := s.Events(ctx, "*")
		require.ErrorIs(t, err, store.ErrInTx)
		return nil
	}))
	_, err := s.EventsWith(ctx, "*", store.EventOptions{Buffer: -1})
	require.ErrorIs(t, err, store.ErrOptions)
	_, err = s.EventsWith(ctx, "*", store.EventOptions{OldBytes: -1})
	require.ErrorIs(t, err, store.ErrOptions)
}

// TestEventsCloseInsideTransaction checks that Events.Close does not deadlock with the enclosing transaction.
func TestEventsCloseInsideTransaction(t *testing.T) {
	s := newStore(t)
	e := listen(t, s, "*", store.EventOptions{})
	require.NoError(t, s.Update(t.Context(), func(_ context.Context, tx *store.Tx) error {
		put(t, tx, "a")
		e.Close()
		return nil
	}))
}

func TestEventsReportReplacedData(t *testing.T) {
	ctx := t.Context()
	s := store.New(store.Options{})
	defer func() { require.NoError(t, s.Close()) }()
	var empty, full bytes.Buffer
	_, err := s.Backup(ctx, &empty)
	require.NoError(t, err)
	put(t, s, "a")
	_, err = s.Backup(ctx, &full)
	require.NoError(t, err)
	e := listen(t, s, "e*", store.EventOptions{Names: []store.EventName{store.EventSet}})

	// The second restore replaces no keys with no keys, which is not a gap.
	put(t, s, "early")
	for _, backup := range [][]byte{empty.Bytes(), empty.Bytes(), full.Bytes()} {
		require.NoError(t, s.Restore(ctx, bytes.NewReader(backup)))
	}
	put(t, s, "end")

	require.Equal(t, "early", next(t, e).Key)
	for range 2 {
		ev, err := e.Next(ctx)
		require.Equal(t, &store.GapError{}, err)
		require.Zero(t, ev)
	}
	require.Equal(t, "end", next(t, e).Key)
}
