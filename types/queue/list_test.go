package queue

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

func entries[T any](t *testing.T, q *Queue[T], state State) (all []Entry[T]) {
	t.Helper()
	synctest.Wait()
	for e, err := range q.Jobs(t.Context(), state) {
		require.NoError(t, err)
		all = append(all, e)
	}
	return all
}

func requireCancel[T any](t *testing.T, q *Queue[T], id string, want bool) {
	t.Helper()
	found, err := q.Cancel(t.Context(), id)
	require.NoError(t, err)
	require.Equal(t, want, found)
}

func TestJobsListsEachState(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q, now := New[int](s, "q", Options{Backoff: func(int) time.Duration { return time.Hour }}), time.Now().Local()
		failing, running, ready := add(t, q, 1), addWith(t, q, 2, JobOptions{UniqueID: "two"}), add(t, q, 3)
		start(t, q, 1, func(ctx context.Context, job Job[int]) error {
			if job.Value == 2 {
				<-ctx.Done()
			}
			return errFailed
		})
		for state, want := range map[State]Entry[int]{
			Delayed: {Job[int]{ID: failing, Value: 1, Attempt: 2, Added: now}, now.Add(time.Hour), "failed"},
			Running: {Job[int]{ID: running, Value: 2, Attempt: 1, Added: now, UniqueID: "two"}, now.Add(q.untyped.opts.Lease), ""},
			Ready:   {Job[int]{ID: ready, Value: 3, Attempt: 1, Added: now}, now, ""},
		} {
			require.Equal(t, []Entry[int]{want}, entries(t, q, state))
		}
		pass(time.Hour)
		require.Empty(t, entries(t, q, Delayed))
		require.Equal(t, "failed", entries(t, q, Ready)[0].LastError)
		for _, err := range q.Jobs(t.Context(), 0) {
			require.ErrorIs(t, err, store.ErrOptions)
		}
	})
}

func TestJobsReadsManyPages(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		const n = 1000
		for i := range n {
			add(t, q, i)
			addWith(t, q, i, JobOptions{Delay: time.Duration(1+i/300) * time.Hour}) // many have the same due time
		}
		for _, state := range []State{Ready, Delayed} {
			all := entries(t, q, state)
			require.Len(t, all, n)
			for i, e := range all {
				require.Equal(t, i, e.Value)
			}
			for _, i := range []int{0, n / 2, n - 1} {
				requireCancel(t, q, all[i].ID, true)
				requireCancel(t, q, all[i].ID, false)
			}
		}
		requireStats(t, q, Stats{Ready: n - 3, Delayed: n - 3})
	})
}

func TestCancelByUniqueID(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		var causes, errs recorder[error]
		q := New[int](s, "q", Options{OnError: errs.add})
		for i, delay := range []time.Duration{0, 0, 0, time.Hour} { // to be retried, running, ready and delayed
			addWith(t, q, i, JobOptions{UniqueID: fmt.Sprint(i), Delay: delay})
		}
		start(t, q, 1, func(ctx context.Context, job Job[int]) error {
			if job.Value == 0 {
				return errFailed
			}
			return recordCause(&causes)(ctx, job)
		})
		requireStats(t, q, Stats{Delayed: 2, Running: 1, Ready: 1})
		requireCancel(t, q, "", false)
		for _, id := range []string{"3", "2", "0", "1"} {
			requireCancel(t, q, id, true)
			requireCancel(t, q, id, false)
		}
		require.Equal(t, []error{ErrCanceled}, causes.take())
		requireNoKeys(t, s)
		pass(time.Hour)
		require.Empty(t, errs.take())
		require.Equal(t, Counts{Failed: 1}, q.Counts())
	})
}

func TestCancelDuringShutdown(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		var causes, results recorder[error]
		q := New[int](s, "q", Options{})
		id := add(t, q, 1)
		stop := start(t, q, 1, recordCause(&causes))
		go func() { results.add(stop()) }()
		pass(time.Second)
		requireCancel(t, q, id, true)
		got := causes.take()
		pass(time.Minute)
		require.Equal(t, []error{ErrCanceled}, got)
		require.Equal(t, []error{nil}, results.take())
	})
}

func TestCancelFreesOrphanedUniqueID(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		addWith(t, q, 1, JobOptions{Delay: time.Hour})
		addWith(t, q, 2, JobOptions{UniqueID: "a"})
		_, err := s.Delete(t.Context(), q.untyped.keys[readyKey])
		require.NoError(t, err)
		requireCancel(t, q, "a", false)
		addWith(t, q, 2, JobOptions{UniqueID: "a"})
	})
}

func TestPause(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		var got recorder[int]
		add(t, q, 1)
		add(t, q, 2)
		start(t, q, 1, func(_ context.Context, job Job[int]) error {
			time.Sleep(time.Second)
			got.add(job.Value)
			return nil
		})
		require.NoError(t, q.Pause(t.Context()))
		addWith(t, q, 3, JobOptions{Delay: time.Minute})
		pass(time.Hour + time.Second/2)
		require.Equal(t, []int{1}, got.take())
		requireStats(t, q, Stats{Ready: 2, OldestAge: time.Hour + time.Second/2, Paused: true})
		require.NoError(t, q.Resume(t.Context()))
		pass(2 * time.Second)
		require.Equal(t, []int{2, 3}, got.take())
		requireNoKeys(t, s)
	})
}

func TestInspectionDoesNotWaitForView(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "jobs", Options{})
		_, err := q.Add(t.Context(), 1)
		require.NoError(t, err)

		outside, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			_, err := tx.Len(ctx) // reserves all keys
			require.NoError(t, err)
			for _, err := range q.Jobs(outside, Ready) {
				require.NoError(t, err)
			}
			for _, err := range q.Dead(outside) {
				require.NoError(t, err)
			}
			_, err = q.Stats(outside)
			return err
		}))
	})
}

func TestJobsDoesNotRepeatWhenLoopCancels(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		var ids []string
		for i := range 3 * firstPageSize {
			ids = append(ids, add(t, q, i))
		}
		var want, have []int
		for e, err := range q.Jobs(t.Context(), Ready) {
			require.NoError(t, err)
			have = append(have, e.Value)
			if e.Value == firstPageSize-1 { // these are the jobs that the cursor names
				requireCancel(t, q, ids[e.Value], true)
				requireCancel(t, q, ids[e.Value+1], true)
			}
		}
		for i := range ids {
			if i != firstPageSize {
				want = append(want, i)
			}
		}
		require.Equal(t, want, have)
	})
}
