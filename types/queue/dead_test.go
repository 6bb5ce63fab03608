package queue

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestFailedAttempts(t *testing.T) {
	longError := errors.New(strings.Repeat("€", 1000))
	for name, c := range map[string]struct {
		fail              func() error
		attempts, reports int
		text              string
	}{
		"error":       {func() error { return errFailed }, 3, 0, "failed"},
		"permanent":   {func() error { return fmt.Errorf("a: %w", Permanent(errFailed)) }, 1, 0, "a: failed"},
		"store error": {func() error { return store.ErrWrongType }, 3, 0, store.ErrWrongType.Error()},
		"long error":  {func() error { return longError }, 3, 0, strings.Repeat("€", 341)},
		"nil pointer": {func() error { return (*fs.PathError)(nil) }, 3, 3, "panic: runtime error"},
		"panic":       {func() error { panic("bug") }, 3, 3, "panic: bug"},
		"Goexit":      {func() error { runtime.Goexit(); return nil }, 3, 0, "the handler called runtime.Goexit"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
				var errs recorder[error]
				q := New[int](s, "q", Options{MaxAttempts: 3, OnError: errs.add})
				id := add(t, q, 7)
				var runs recorder[time.Time]
				start(t, q, 1, func(context.Context, Job[int]) error {
					runs.add(time.Now())
					return c.fail()
				})
				pass(time.Minute)
				requireStats(t, q, Stats{Dead: 1})
				d, times := deadLetters(t, q)[0], runs.take()
				require.Len(t, times, c.attempts)
				require.Equal(t, Job[int]{ID: id, Value: 7, Attempt: c.attempts, Added: times[0].Local()}, d.Job)
				require.Equal(t, times[len(times)-1].UnixMilli(), d.Failed.UnixMilli())
				require.True(t, strings.HasPrefix(d.LastError, c.text), d.LastError)
				require.True(t, utf8.ValidString(d.LastError))
				require.LessOrEqual(t, len(d.LastError), maxErrorText)
				reported := errs.take()
				require.Len(t, reported, c.reports+1)
				require.ErrorIs(t, reported[c.reports], ErrDead)
				require.ErrorContains(t, reported[c.reports], id+": "+c.text)
			})
		})
	}
}

// Add repeats its request if the reply is lost, so two jobs can have the same ID.
func TestJobAddedTwiceHasOneDeadLetter(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[string](s, "q", Options{MaxAttempts: 1})
		start(t, q, 1, func(context.Context, Job[string]) error { return errFailed })
		for _, id := range []string{"ab", "a", "a"} {
			_, err := q.untyped.addByScript(t.Context(), s, &newJob{id: id, payload: []byte("value")})
			require.NoError(t, err)
			pass(time.Second)
		}
		require.Len(t, deadLetters(t, q), 2)
		requireStats(t, q, Stats{Dead: 2})
	})
}

func TestExpiredLastAttemptIsReported(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		var errs recorder[error]
		q := New[int](s, "q", Options{MaxAttempts: 1, OnError: errs.add})
		id := add(t, q, 7)
		claim(t, q, "killed")
		start(t, q, 1, recordValues(new(recorder[int])))
		pass(time.Minute)
		reported := errs.take()
		require.Len(t, reported, 1)
		require.ErrorIs(t, reported[0], ErrDead)
		require.ErrorIs(t, reported[0], ErrLeaseLost)
		require.ErrorContains(t, reported[0], id)
	})
}

func TestPermanent(t *testing.T) {
	require.NoError(t, Permanent(nil))
	require.ErrorIs(t, Permanent(errFailed), errFailed)
}

func TestUndecodableJobs(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 2})
		id := add(t, New[string](s, "q", Options{}), "text")
		_, err := types.NewList[[]byte](s, q.untyped.keys[readyKey]).PushBack(t.Context(), []byte("corrupt"))
		require.NoError(t, err)
		add(t, q, 2)
		var got recorder[int]
		start(t, q, 1, recordValues(&got))
		require.Equal(t, []int{2}, got.take())
		pass(decodeGrace - time.Second)
		requireStats(t, q, Stats{Delayed: 1, Dead: 1})
		for e, err := range q.Jobs(t.Context(), Delayed) {
			require.ErrorIs(t, err, types.ErrDecode)
			require.Contains(t, e.LastError, "cannot decode")
			require.Equal(t, 1, e.Attempt)
		}
		pass(3 * time.Minute)
		attempts := map[string]int{}
		for d, err := range q.Dead(t.Context()) {
			require.ErrorIs(t, err, types.ErrDecode)
			require.Contains(t, d.LastError, "cannot decode")
			attempts[d.ID] = d.Attempt
		}
		require.Len(t, attempts, 2)
		require.Equal(t, 2, attempts[id])
	})
}

// TestOldWorkerLeavesNewJobs imitates a deployment that changes the type of the jobs.
func TestOldWorkerLeavesNewJobs(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		o := Options{MaxAttempts: 1}
		stopOld := start(t, New[int](s, "q", o), 4, recordValues(new(recorder[int])))
		q := New[string](s, "q", o)
		jobs := testenv.Short(50, 10)
		for range jobs {
			add(t, q, "text")
		}
		pass(10 * time.Minute)
		var got recorder[string]
		start(t, q, 1, recordValues(&got))
		require.NoError(t, stopOld())
		pass(time.Minute)
		require.Len(t, got.take(), jobs)
		requireNoKeys(t, s)
	})
}

func TestDecodeErrorNamesJobAndField(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		id := add(t, New[any](s, "q", Options{}), any(struct{ To []int }{[]int{1}}))
		q := New[mail](s, "q", Options{MaxAttempts: 2})
		start(t, q, 1, recordValues(new(recorder[mail])))
		pass(decodeGrace + 10*time.Minute)
		requireStats(t, q, Stats{Dead: 1})
		for d, err := range q.Dead(t.Context()) {
			require.ErrorContains(t, err, id)
			require.Contains(t, d.LastError, "To: expected")
		}
	})
}

func TestDeleteWhileListing(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 1})
		const n = 600 // several pages, and several batches
		for i := range n {
			add(t, q, i)
		}
		start(t, q, n, func(context.Context, Job[int]) error { return errFailed })
		require.Len(t, deadLetters(t, q), n)
		for d, err := range q.Dead(t.Context()) {
			require.NoError(t, err)
			for _, id := range []string{"", d.ID[:len(d.ID)-1], d.ID + " 1"} {
				found, err := q.DeleteDead(t.Context(), id)
				require.NoError(t, err)
				require.False(t, found, id)
			}
			break
		}
		next := 0
		for d, err := range q.Dead(t.Context()) {
			require.NoError(t, err)
			require.Equal(t, next, d.Value)
			next++
			found, err := q.DeleteDead(t.Context(), d.ID)
			require.NoError(t, err)
			require.True(t, found)
		}
		requireNoKeys(t, s)
	})
}
