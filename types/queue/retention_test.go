package queue

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
)

func bury(context.Context, Job[int]) error { return Permanent(errFailed) }

func TestMaxDeadKeepsNewest(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		unlimited := New[int](s, "q", Options{})
		for i := range 600 {
			add(t, unlimited, i)
		}
		stop := start(t, unlimited, 8, bury)
		pass(5 * sweepInterval)
		require.NoError(t, stop())
		requireStats(t, unlimited, Stats{Dead: 600})

		q := New[int](s, "q", Options{MaxDead: 2})
		start(t, q, 1, bury)
		requireStats(t, q, Stats{Dead: 2})
		addWith(t, q, 600, JobOptions{Delay: 5 * sweepInterval}) // it is added first, and fails last
		add(t, q, 601)
		add(t, q, 602)
		pass(5 * sweepInterval)
		dead := deadLetters(t, q)
		require.Len(t, dead, 2)
		require.Equal(t, []int{600, 602}, []int{dead[0].Value, dead[1].Value})
	})
}

func TestMaxDeadAgeCountsFromFailure(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		const age = 10 * sweepInterval
		q := New[int](s, "q", Options{MaxDeadAge: age})
		for i := range 600 { // the first half fails half of that age after the second
			addWith(t, q, i, JobOptions{Delay: time.Duration(1-i/300) * age / 2, Timeout: time.Hour})
		}
		start(t, q, 8, bury)
		pass(age - time.Second)
		requireStats(t, q, Stats{Dead: 600})
		pass(sweepInterval)
		requireStats(t, q, Stats{Dead: 300})
		require.Zero(t, deadLetters(t, q)[0].Value)
		pass(age / 2)
		requireNoKeys(t, s)
	})
}

// TestErrorsDoNotOverfillStore lets a backlog fail with messages that are much larger than the jobs.
func TestErrorsDoNotOverfillStore(t *testing.T) {
	const limit, jobs = 1 << 18, 1000
	long := errors.New(strings.Repeat("café \"noir\"\n", 100))
	for _, failure := range []error{long, Permanent(long)} {
		bubble(t, store.Options{MaxMemory: limit}, func(t *testing.T, s *store.Store) {
			q := New[int](s, "q", Options{Backoff: func(int) time.Duration { return time.Hour }})
			for i := range jobs {
				add(t, q, i)
			}
			var peak atomic.Int64
			start(t, q, 1, func(context.Context, Job[int]) error {
				busy(time.Millisecond)
				peak.Store(max(peak.Load(), s.Stats().Memory))
				return failure
			})
			pass(time.Minute)
			require.Less(t, peak.Load(), int64(limit*12/10))
			require.Less(t, s.Stats().Memory, int64(limit))
			dead := deadLetters(t, q)
			require.Len(t, entries(t, q, Delayed), jobs-len(dead))
			for _, d := range dead {
				require.True(t, strings.HasPrefix(long.Error(), strings.TrimSuffix(d.LastError, "...")), d.LastError)
				require.Greater(t, len(d.LastError), 20)
			}
		})
	}
}

// buryInReverse makes n dead letters that have failed in the reverse order of their values and IDs.
func buryInReverse(t *testing.T, q *Queue[int], n int) {
	for i := range n {
		addWith(t, q, i, JobOptions{Delay: time.Duration(n-i) * time.Millisecond})
	}
	start(t, q, 1, bury)
	pass(time.Minute)
}

func TestMaxDeadGoesByTimeOfFailure(t *testing.T) {
	testenv.Sequential(t)
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxDead: 300})
		buryInReverse(t, q, 700)
		dead := deadLetters(t, q)
		require.Len(t, dead, 300)
		require.Equal(t, 299, dead[299].Value)
	})
}

func TestDeadCanBeginWithLatestFailure(t *testing.T) {
	testenv.Sequential(t)
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		buryInReverse(t, q, 300)
		add(t, q, 300)
		var want, got []string
		for _, d := range deadLetters(t, q) {
			want = append(want, d.ID)
		}
		want = slices.Concat(want[300:], want[:300])

		require.NoError(t, q.untyped.eachRecentDead(t.Context(), 70, func(l *letter) bool {
			got = append(got, l.id)
			return true
		}))
		require.Equal(t, want, got)

		got = nil
		for d, err := range q.DeadNewestFirst(t.Context()) {
			require.NoError(t, err)
			got = append(got, d.ID)
			_, err = q.DeleteDead(t.Context(), want[300])
			require.NoError(t, err)
		}
		require.Equal(t, want[:300], got)
	})
}
