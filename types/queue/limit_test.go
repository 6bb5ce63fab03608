package queue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

// addRange adds jobs with the values from 0 to n-1.
func addRange(t *testing.T, q *Queue[int], n int, o JobOptions) (ids []string) {
	t.Helper()
	values := make([]int, n)
	for i := range values {
		values[i] = i
	}
	ids, err := q.AddMany(t.Context(), values, func(int) JobOptions { return o })
	require.NoError(t, err)
	return ids
}

func TestLimitStartsEachJobOnceAtItsRate(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		addRange(t, q, 400, JobOptions{Limit: Limit{Key: "big", Rate: 2, Burst: 3}})
		pass(time.Hour) // downtime earns no more than the burst
		requireStats(t, q, Stats{Delayed: 400, OldestAge: time.Hour})
		require.Zero(t, entries(t, q, Delayed)[0].Due)

		var got recorder[int]
		start(t, q, 4, recordValues(&got))
		start(t, q, 4, recordValues(&got))
		require.ElementsMatch(t, []int{0, 1, 2}, got.take())
		addWith(t, q, -1, JobOptions{Limit: Limit{Key: "small", Rate: 2}})
		require.Equal(t, []int{-1}, got.take())
		for i := 3; i < 400; i++ {
			pass(time.Second/2 - time.Millisecond)
			require.Empty(t, got.take())
			pass(time.Millisecond)
			require.Equal(t, []int{i}, got.take())
		}
		pass(2 * pollInterval)
		requireNoKeys(t, s)
	})
}

func TestLimitsTakeTurnsWhenWorkersAreBusy(t *testing.T) {
	limit := func(key string) JobOptions { return JobOptions{Limit: Limit{Key: key, Rate: 1000}} }
	for _, c := range []struct{ backlog, other JobOptions }{
		{limit("a"), limit("b")}, {limit("a"), JobOptions{}}, {JobOptions{}, limit("b")},
	} {
		bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			q := New[int](s, "q", Options{})
			addRange(t, q, 100, c.backlog)
			var got recorder[int]
			start(t, q, 1, func(_ context.Context, job Job[int]) error {
				got.add(job.Value)
				busy(time.Second)
				return nil
			})
			pass(time.Second / 2)
			addWith(t, q, -1, c.other)
			pass(2 * time.Second)
			require.Contains(t, got.take(), -1)
		})
	}
}

func TestLimitAppliesToDelayedJobsAndRetries(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 2})
		addRange(t, q, 1500, JobOptions{Delay: time.Minute, Limit: Limit{Rate: 1, Per: time.Minute}})
		var got recorder[int]
		start(t, q, 4, func(_ context.Context, job Job[int]) error {
			got.add(job.Value)
			return errFailed
		})
		pass(5 * time.Minute)
		require.Equal(t, []int{0, 0, 1, 1, 2}, got.take())
	})
}

func TestCanceledBacklogDoesNotDelayNewJobs(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		addRange(t, q, 100, JobOptions{Limit: Limit{Rate: 1, Per: time.Hour}})
		var got recorder[int]
		start(t, q, 1, recordValues(&got))
		addWith(t, q, -1, JobOptions{Limit: Limit{Rate: 1}})
		pass(time.Second)
		n, err := q.CancelAll(t.Context(), func(e Entry[int]) bool { return e.Value >= 0 })
		require.NoError(t, err)
		require.Equal(t, 99, n)
		pass(2 * time.Second)
		require.Equal(t, []int{0, -1}, got.take())
	})
}
