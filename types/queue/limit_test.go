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

func TestAlternatingLimitsOfOneKeyFail(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		for i := range 100 {
			addWith(t, q, i, JobOptions{Limit: Limit{Key: []string{"a", "b"}[i%2], Rate: 1 + i%2}})
			addWith(t, q, i, JobOptions{Limit: Limit{Key: "changed", Rate: 1 + i/10%2}})
		}
		var err error
		for i := 0; err == nil && i < 100; i++ {
			_, err = q.AddWith(t.Context(), i, JobOptions{Limit: Limit{Rate: 1 + i%2}})
		}
		require.ErrorIs(t, err, store.ErrOptions)
		require.ErrorContains(t, err, "give each limit its own Key")
	})
}

func TestOldestAgeGrowsOnlyIfLimitedJobsLackWorkers(t *testing.T) {
	for name, c := range map[string]struct {
		limit   Limit
		workers int
		want    time.Duration
	}{
		"too few workers":               {Limit{Rate: 1000}, 1, time.Minute},
		"too few workers without burst": {Limit{Rate: 1000, Burst: 1}, 1, time.Minute},
		"enough workers":                {Limit{Rate: 2}, 20, 0},
		"enough workers without burst":  {Limit{Rate: 2, Burst: 1}, 20, 0},
		"one worker is enough":          {Limit{Rate: 1, Per: 10 * time.Second}, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
				q := New[int](s, "q", Options{})
				for _, c.limit.Key = range []string{"a", "b", "c"} {
					addRange(t, q, 200, JobOptions{Limit: c.limit})
				}
				start(t, q, c.workers, sleepSecond)
				pass(time.Minute + time.Second/4)
				require.InDelta(t, c.want, oldestAge(t, q), float64(3*time.Second))
			})
		})
	}
}

func TestOldestAgeFallsWhenWorkersReachTheLimit(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		addRange(t, q, 500, JobOptions{Limit: Limit{Rate: 5}})
		start(t, q, 1, sleepSecond)
		pass(time.Minute)
		require.Equal(t, time.Minute, oldestAge(t, q))

		stop := start(t, q, 10, sleepSecond)
		pass(10 * time.Second)
		require.Zero(t, oldestAge(t, q))

		// The time for which the limit has held the jobs back does not count afterward either.
		require.NoError(t, stop())
		pass(20 * time.Second)
		require.InDelta(t, 20*time.Second, oldestAge(t, q), float64(5*time.Second))

		pass(10 * time.Minute)
		requireNoKeys(t, s)
	})
}

func sleepSecond(context.Context, Job[int]) error {
	busy(time.Second)
	return nil
}

func oldestAge(t *testing.T, q *Queue[int]) time.Duration {
	t.Helper()
	stats, err := q.Stats(t.Context())
	require.NoError(t, err)
	return stats.OldestAge
}
