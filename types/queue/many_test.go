package queue

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestAddManySkipsDuplicates(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[string](s, "q", Options{})
		unique := func(v string) JobOptions { return JobOptions{UniqueID: v} }
		b := addWith(t, q, "b", unique("b"))
		ids, err := q.AddMany(t.Context(), []string{"a", "b", "a", "c"}, unique)
		require.ErrorIs(t, err, ErrDuplicate)
		all := entries(t, q, Ready)
		require.Len(t, all, 3)
		require.Equal(t, []string{all[1].ID, b, all[1].ID, all[2].ID}, ids)
	})
}

func TestAddManyReportsHowFarItGot(t *testing.T) {
	bubble(t, store.Options{MaxMemory: 1000}, func(t *testing.T, s *store.Store) {
		q := NewCodec(s, "q", upperCodec{}, Options{})
		values := make([]string, maxAddBatch+1)
		ids, err := q.AddMany(t.Context(), append(values, "secret"), nil)
		require.ErrorIs(t, err, types.ErrEncode)
		require.ErrorContains(t, err, "value 501")
		require.Empty(t, ids)
		requireNoKeys(t, s)

		ids, err = q.AddMany(t.Context(), values, nil)
		require.ErrorIs(t, err, store.ErrNoMemory)
		require.Len(t, ids, maxAddBatch)
		requireStats(t, q, Stats{Ready: maxAddBatch})
	})
}

func TestAddManyWakesWorkers(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s.Select(3), "q", Options{})
		var got recorder[int]
		start(t, q, 1, recordValues(&got))
		_, err := q.AddMany(t.Context(), []int{1, 2, 3}, nil)
		require.NoError(t, err)
		require.Equal(t, []int{1, 2, 3}, got.take())

		delay := func(v int) JobOptions { return JobOptions{Delay: time.Duration(v) * time.Second} }
		_, err = q.AddMany(t.Context(), []int{1, 0}, delay)
		require.NoError(t, err)
		require.Equal(t, []int{0}, got.take())
		pass(time.Second)
		require.Equal(t, []int{1}, got.take())
	})
}

func TestLargeJobsAfterSmallOnes(t *testing.T) {
	testenv.Sequential(t)
	bubble(t, store.Options{MaxScriptMemory: 3 << 20}, func(t *testing.T, s *store.Store) {
		q := New[string](s, "q", Options{})
		values := make([]string, 50)
		for i := 15; i < 35; i++ {
			values[i] = strings.Repeat("x", 1<<19)
		}
		ids, err := q.AddMany(t.Context(), values, nil)
		require.NoError(t, err)
		require.Len(t, entries(t, q, Ready), 50)
		requireCancel(t, q, ids[10], true)
	})
}

func TestLoopOverJobsMayCancelThem(t *testing.T) {
	testenv.Sequential(t)
	for state, delay := range map[State]time.Duration{Ready: 0, Delayed: time.Hour} {
		for every := 1; every <= 3; every++ {
			bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
				q := New[int](s, "q", Options{})
				want := addRange(t, q, 120, JobOptions{Delay: delay})
				var got []string
				for e, err := range q.Jobs(t.Context(), state) {
					require.NoError(t, err)
					got = append(got, e.ID)
					if e.Value%every == 0 {
						requireCancel(t, q, e.ID, true)
					}
				}
				require.Equal(t, want, got)
				require.Len(t, entries(t, q, state), 120-120/every)
			})
		}
	}
}

// snoozeAll claims up to n jobs, and postpones them by delay.
func snoozeAll[T any](t *testing.T, q *Queue[T], n int, delay time.Duration) {
	t.Helper()
	reply, err := q.untyped.send(t.Context(), request{wanted: n, prefix: "p", scan: true, expiredBy: math.MaxInt64})
	require.NoError(t, err)
	require.NotEmpty(t, reply.claimed)
	for _, l := range reply.claimed {
		_, err := q.untyped.send(t.Context(), request{results: []result{{lease: l, action: actionRetry, delay: delay}}})
		require.NoError(t, err)
	}
}

func TestCancelAllFindsJobsThatMove(t *testing.T) {
	testenv.Sequential(t)
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		const jobs = 2*maxPageSize + 2
		addRange(t, q, jobs, JobOptions{})
		add(t, New[string](s, "q", Options{}), "not a number")
		moved := false
		n, err := q.CancelAll(t.Context(), func(e Entry[int]) bool {
			if !moved { // the first page has been read
				moved = true
				claim(t, q, "running")
				snoozeAll(t, q, maxPageSize+100, time.Hour)
			}
			return e.Value%2 == 0
		})
		require.ErrorIs(t, err, types.ErrDecode)
		require.Equal(t, jobs/2, n)
		for _, e := range entries(t, q, Delayed) {
			require.Equal(t, 1, e.Value%2)
		}
		n, err = q.CancelAll(t.Context(), nil)
		require.NoError(t, err)
		require.Equal(t, jobs/2+1, n)
		requireNoKeys(t, s)
	})
}

// TestCancelFindsJobThatMovesBehindCursor moves a job between two steps of a search, into the part already read.
func TestCancelFindsJobThatMovesBehindCursor(t *testing.T) {
	testenv.Sequential(t)
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[[]byte](s, "q", Options{MaxAttempts: 1})
		id := add(t, q, nil)
		stop := start(t, q, 1, func(context.Context, Job[[]byte]) error { return errFailed })
		require.NoError(t, stop())
		for range 30 {
			addWith(t, q, make([]byte, 1<<20), JobOptions{Delay: time.Hour})
		}
		rows, err := q.untyped.walk(t.Context(), cancelScript.run, "", "", "", "", id, "")
		require.NoError(t, err)
		require.Equal(t, row{"pending", id}, rows[0])

		_, err = q.Requeue(t.Context(), id)
		require.NoError(t, err)
		cursor := rows[1]
		rows, err = q.untyped.walk(t.Context(), cancelScript.run,
			"", cursor.text("readyIndex"), cursor.text("score"), cursor.text("previous"), id, "")
		require.NoError(t, err)
		require.Equal(t, row{"deleted", id}, rows[0])
		requireStats(t, q, Stats{Delayed: 30})
	})
}

func TestRequeueAll(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		addWith(t, q, 0, JobOptions{UniqueID: "a"})
		addRange(t, q, 600, JobOptions{})
		require.NoError(t, start(t, q, 8, bury)())
		addWith(t, q, 0, JobOptions{UniqueID: "a"})

		n, err := q.RequeueAll(t.Context(), func(d DeadLetter[int]) bool { return d.Value%2 == 0 })
		require.ErrorIs(t, err, ErrDuplicate)
		require.Equal(t, 300, n)
		requireStats(t, q, Stats{Ready: 301, Dead: 301})

		start(t, q, 8, bury) // the call ends although the jobs fail again
		n, err = q.RequeueAll(t.Context(), func(d DeadLetter[int]) bool { return d.UniqueID == "" })
		require.NoError(t, err)
		require.Equal(t, 600, n)
	})
}

func TestCancelAllMakesProgressBeforeItsContextEnds(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		const jobs = 200
		addRange(t, q, jobs, JobOptions{})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		n, err := q.CancelAll(ctx, func(e Entry[int]) bool {
			if e.Value == 50 {
				cancel()
			}
			return true
		})
		require.ErrorIs(t, err, context.Canceled)
		require.Positive(t, n)
		require.Len(t, entries(t, q, Ready), jobs-n)
	})
}
