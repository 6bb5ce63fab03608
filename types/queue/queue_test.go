package queue

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

var errFailed = errors.New("failed")

func TestJobsRunInOrder(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		var want []Job[int]
		for i := range 300 {
			now := time.UnixMilli(time.Now().UnixMilli())
			want = append(want, Job[int]{ID: add(t, q, i), Value: i, Attempt: 1, Added: now})
			time.Sleep(100 * time.Microsecond)
		}
		requireStats(t, q, Stats{Ready: 300, OldestAge: 30 * time.Millisecond})
		var got recorder[Job[int]]
		start(t, q, 1, func(_ context.Context, job Job[int]) error {
			got.add(job)
			return nil
		})
		require.Equal(t, want, got.take())
		requireNoKeys(t, s)
	})
}

// TestDelayedAndReadyJobsAreMerged checks that a backlog runs in the order in which its jobs became due.
func TestDelayedAndReadyJobsAreMerged(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		for i := 0; i < 6; i += 2 {
			add(t, q, i)
			_, err := q.AddAfter(t.Context(), i+1, time.Second)
			require.NoError(t, err)
			time.Sleep(2 * time.Second)
		}
		var got recorder[int]
		start(t, q, 1, recordValues(&got))
		require.Equal(t, []int{0, 1, 2, 3, 4, 5}, got.take())
	})
}

// TestStoreClock checks that delays and retries follow a test clock, and need no poll.
func TestStoreClock(t *testing.T) {
	clock := redistest.NewClock(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	bubble(t, store.Options{Clock: clock}, func(t *testing.T, s *store.Store) {
		q := New[string](s, "q", Options{Backoff: func(n int) time.Duration { return time.Duration(n) * time.Second }})
		var attempts recorder[int]
		start(t, q, 1, func(_ context.Context, job Job[string]) error {
			attempts.add(job.Attempt)
			return errFailed
		})
		for _, delay := range []time.Duration{math.MaxInt64, time.Second} {
			_, err := q.AddAfter(t.Context(), "v", delay)
			require.NoError(t, err)
		}
		for i, delay := range []time.Duration{time.Second, time.Second, 2 * time.Second} {
			requireStats(t, q, Stats{Delayed: 2})
			clock.Advance(delay - time.Millisecond)
			require.Empty(t, attempts.take())
			clock.Advance(time.Millisecond)
			require.Equal(t, []int{i + 1}, attempts.take())
		}
	})
}

func TestDefaultBackoff(t *testing.T) {
	for attempt, limit := range map[int]time.Duration{
		1: time.Second, 4: 8 * time.Second, 13: time.Hour, math.MaxInt: time.Hour,
	} {
		seen := map[time.Duration]bool{}
		for range 100 {
			d := defaultBackoff(attempt)
			require.True(t, limit/2 <= d && d <= limit, "attempt %d: the backoff %v is out of range", attempt, d)
			seen[d] = true
		}
		require.Greater(t, len(seen), 1)
	}
}

func TestMessageOnlyForFirstJob(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		var got recorder[string]
		messages := types.NewTopic[string](s, "queue:{q}:ready").Subscribe(t.Context())
		go func() {
			for m, err := range messages {
				if err != nil {
					return
				}
				got.add(m)
			}
		}()
		for i, delay := range []time.Duration{time.Hour, 2 * time.Hour, -time.Hour, 0} {
			_, err := q.AddAfter(t.Context(), i, delay)
			require.NoError(t, err)
			require.Len(t, got.take(), 1-i%2, "job %d", i)
		}
	})
}

// TestStoredFormat writes the keys as the package comment describes them. It sends no message, so only a poll finds
// the jobs.
func TestStoredFormat(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[string](s, "a}%", Options{})
		var got recorder[Job[string]]
		start(t, q, 1, func(_ context.Context, job Job[string]) error {
			got.add(job)
			return nil
		})
		const p = "queue:{a%7D%25}:"
		_, err1 := types.NewList[[]byte](s, p+"ready").PushBack(t.Context(), []byte("a 0 2 v a"))
		_, err2 := types.NewHash[string, string](s, p+"running").Set(t.Context(), "lease", "c 1 3 c")
		require.NoError(t, errors.Join(err1, err2))
		for key, member := range map[string]string{
			"scheduled": "b 4 1 ", "leases": "lease", "dead": `d 7 4 9 "an\nerror"` + "\nd\n",
		} {
			_, err := types.NewZSet[[]byte](s, p+key).Add(t.Context(), []byte(member), 0)
			require.NoError(t, err)
		}
		pass(pollInterval + 2*q.untyped.opts.Lease) // the delay after the second failed attempt
		require.Equal(t, []Job[string]{
			{ID: "b", Attempt: 5, Added: time.UnixMilli(1)},
			{ID: "a", Value: "v a", Attempt: 1, Added: time.UnixMilli(2)},
			{ID: "c", Value: "c", Attempt: 3, Added: time.UnixMilli(3)},
		}, got.take())
		require.Equal(t, []DeadLetter[string]{
			{Job[string]{ID: "d", Value: "d\n", Attempt: 7, Added: time.UnixMilli(4)}, time.UnixMilli(9), "an\nerror"},
		}, deadLetters(t, q))
	})
}

func TestKeysAreInOneSlot(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		seen := map[string]bool{}
		for _, name := range []string{"", "%", "}", "%7D", "{}", "{a}b", "}a", "a"} {
			keys := New[int](s, name, Options{}).untyped.keys
			for _, key := range keys {
				require.Equal(t, hashslot.KeySlot([]byte(keys[0])), hashslot.KeySlot([]byte(key)), key)
				require.False(t, seen[key], key)
				seen[key] = true
			}
		}
	})
}

// upperCodec stores strings in upper case, and rejects "secret".
type upperCodec struct{}

func (upperCodec) Append(dst []byte, v string) ([]byte, error) {
	if v == "secret" {
		return nil, errors.New(v)
	}
	return append(dst, strings.ToUpper(v)...), nil
}

func (upperCodec) Decode(b []byte) (string, error) { return string(b), nil }

func roundTrip[T any](t *testing.T, q *Queue[T], v T) T {
	t.Helper()
	var got recorder[T]
	stop := start(t, q, 1, recordValues(&got))
	add(t, q, v)
	values := got.take()
	require.NoError(t, stop())
	require.Len(t, values, 1)
	return values[0]
}

func TestEncodings(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		require.Equal(t, mail{"ada"}, roundTrip(t, New[mail](s, "q", Options{}), mail{"ada"}))
		require.Equal(t, &mail{"ada"}, roundTrip(t, New[*mail](s, "q", Options{}), &mail{"ada"}))
		require.Nil(t, roundTrip(t, New[*mail](s, "q", Options{}), nil))
		require.Equal(t, []byte{0, ' ', 255}, roundTrip(t, New[[]byte](s, "q", Options{}), []byte{0, ' ', 255}))
		require.Equal(t, "text", roundTrip(t, New[any](s, "q", Options{}), "text"))
		custom := NewCodec(s, "q", upperCodec{}, Options{})
		require.Equal(t, "TEXT", roundTrip(t, custom, "text"))

		_, err := custom.Add(t.Context(), "secret")
		require.ErrorIs(t, err, types.ErrEncode)
		require.NotContains(t, err.Error(), "secret")
		_, err = New[any](s, "q", Options{}).Add(t.Context(), make(chan int))
		require.ErrorIs(t, err, types.ErrEncode)
		requireNoKeys(t, s)
	})
}

// TestLargeValues checks that values that fit in a script's memory one at a time can be claimed and listed.
func TestLargeValues(t *testing.T) {
	bubble(t, store.Options{MaxScriptMemory: 8 << 20}, func(t *testing.T, s *store.Store) {
		q := New[string](s, "q", Options{MaxAttempts: 1})
		for range 16 {
			add(t, q, strings.Repeat("x", 1<<20))
		}
		start(t, q, 16, func(context.Context, Job[string]) error { return errFailed })
		require.Len(t, deadLetters(t, q), 16)
	})
}

func TestFullStoreIsDrained(t *testing.T) {
	bubble(t, store.Options{MaxMemory: 1 << 20}, func(t *testing.T, s *store.Store) {
		var errs recorder[error]
		q := New[string](s, "q", Options{OnError: errs.add})
		var err error
		for err == nil {
			_, err = q.Add(t.Context(), strings.Repeat("x", 10_000))
		}
		require.ErrorIs(t, err, store.ErrNoMemory)
		start(t, q, 4, func(_ context.Context, job Job[string]) error {
			if job.Attempt == 1 {
				time.Sleep(time.Minute) // needs heartbeats
				return errFailed
			}
			return nil
		})
		pass(time.Hour)
		require.Empty(t, errs.take())
		requireNoKeys(t, s)
	})
}

func TestAddInTransactionWakesWorkers(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s.Select(3), "q", Options{})
		var got recorder[int]
		start(t, q, 1, recordValues(&got))
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.ErrorIs(t, q.Run(ctx, 1, recordValues(&got)), store.ErrInTx)
			_, err := q.In(tx).AddAfter(ctx, 7, time.Second)
			return err
		}))
		synctest.Wait()
		require.Empty(t, got.take())
		pass(time.Second)
		require.Equal(t, []int{7}, got.take())
	})
}
