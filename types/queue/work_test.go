package queue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
)

func TestTimeoutCancelsHandler(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{Timeout: time.Minute, MaxAttempts: 1})
		add(t, q, 1)
		addWith(t, q, 2, JobOptions{Timeout: 5 * time.Minute})
		var causes recorder[error]
		start(t, q, 2, recordCause(&causes))
		for _, wait := range []time.Duration{time.Minute, 4 * time.Minute} {
			pass(wait - time.Millisecond)
			require.Empty(t, causes.take())
			pass(time.Millisecond)
			require.Equal(t, []error{ErrTimeout}, causes.take())
		}
		require.Equal(t, "reside: the job timed out after 1m0s: context deadline exceeded", deadLetters(t, q)[0].LastError)
		require.Equal(t, Counts{Failed: 2, TimedOut: 2, Dead: 2}, New[int](s, "q", Options{}).Counts())
	})
}

func TestTimeoutFollowsStoreClock(t *testing.T) {
	clock := redistest.NewClock(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	bubble(t, store.Options{Clock: clock}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{Timeout: time.Second})
		add(t, q, 1)
		var causes recorder[error]
		start(t, q, 1, recordCause(&causes))
		pass(time.Hour)
		require.Empty(t, causes.take())
		clock.Advance(time.Second)
		require.Equal(t, []error{ErrTimeout}, causes.take())
	})
}

// TestHungHandlersAreReplacedUpToLimit has handlers that ignore their context.
func TestHungHandlersAreReplacedUpToLimit(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		var errs recorder[error]
		q := New[int](s, "q", Options{Timeout: time.Second, MaxAttempts: 1, OnError: errs.add})
		const workers, jobs = 100, maxAbandoned + 150
		for i := range jobs {
			add(t, q, i)
		}
		unblock := make(chan struct{})
		start(t, q, workers, func(context.Context, Job[int]) error {
			<-unblock
			return nil
		})
		pass(time.Hour)
		requireStats(t, q, Stats{Dead: maxAbandoned + workers, Ready: 50, OldestAge: time.Hour})
		require.Contains(t, deadLetters(t, q)[0].LastError, "timed out after 1s: the handler ignored its context")
		require.ErrorIs(t, errors.Join(errs.take()...), errTooManyAbandoned)
		close(unblock)
		requireStats(t, q, Stats{Dead: maxAbandoned + workers})
		require.EqualValues(t, 50, q.Counts().Succeeded)
	})
}

func TestSnoozeDoesNotCountAttempt(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 1})
		add(t, q, 1)
		var attempts recorder[int]
		start(t, q, 1, func(_ context.Context, job Job[int]) error {
			attempts.add(job.Attempt)
			return fmt.Errorf("busy: %w", Snooze(time.Minute))
		})
		pass(3*time.Minute - time.Millisecond)
		require.Equal(t, []int{1, 1, 1}, attempts.take())
		require.Zero(t, q.Counts())
	})
}

func TestPanicInBackoffFailsAttempt(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{Backoff: func(int) time.Duration { panic("bug") }, OnError: func(error) {}})
		add(t, q, 1)
		start(t, q, 1, func(context.Context, Job[int]) error { return errFailed })
		require.Contains(t, entries(t, q, Delayed)[0].LastError, "panic: bug")
	})
}

// TestCrashingJobDiesAlone has a job that kills its process each time, while other jobs are running.
func TestCrashingJobDiesAlone(t *testing.T) {
	// An idle pool polls, so virtual time is not free. The wait exceeds the backoff after the last attempt.
	maxAttempts, wait := testenv.Short(20, 6), testenv.Short(2*time.Hour, 15*time.Minute)
	for _, attempts := range []int{2, 3, maxAttempts} {
		bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
			o := Options{MaxAttempts: attempts, OnError: func(error) {}}
			for i := range 8 {
				add(t, New[int](s, "q", o), i)
			}
			for crashes := 0; ; crashes++ {
				require.LessOrEqual(t, crashes, attempts)
				q, crashed := New[int](s, "q", o), make(chan struct{})
				start(t, q, 8, func(_ context.Context, job Job[int]) error {
					if busy(time.Second); job.Value == 0 {
						close(crashed)
					}
					busy(time.Minute) // longer than the period over which the first retries are spread
					return nil
				})
				select {
				case <-crashed:
					s = crash(t, s, 10*time.Hour) // by then, all retries are due together
				case <-time.After(wait):
					requireStats(t, q, Stats{Dead: 1})
					require.Zero(t, deadLetters(t, q)[0].Value)
					return
				}
			}
		})
	}
}

// crash closes s without the results of its running jobs, and returns a store with its data after the given downtime.
func crash(t *testing.T, s *store.Store, downtime time.Duration) *store.Store {
	var disk strings.Builder
	_, err := s.Backup(t.Context(), &disk)
	require.NoError(t, errors.Join(err, s.Close()))
	pass(downtime)
	s = store.New(store.Options{})
	t.Cleanup(func() { _ = s.Close() })
	require.NoError(t, s.Restore(t.Context(), strings.NewReader(disk.String())))
	return s
}

func TestJobsThatExpireTogetherAreSpread(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		for i := range 20 {
			add(t, q, i)
			claim(t, q, fmt.Sprint("killed", i, "."))
		}
		seconds := map[int64]bool{}
		var times recorder[time.Time]
		start(t, q, 20, func(context.Context, Job[int]) error {
			times.add(time.Now())
			return nil
		})
		pass(time.Second + q.untyped.opts.Lease)
		for _, at := range times.take() {
			seconds[at.Unix()] = true
		}
		require.Greater(t, len(seconds), 4)
		requireNoKeys(t, s)
	})
}

func TestFailuresAreLoggedWithoutValues(t *testing.T) {
	var log logWriter
	bubble(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, s *store.Store) {
		q := New[mail](s, "invoices", Options{MaxAttempts: 2, Backoff: func(int) time.Duration { return time.Hour }})
		id := addWith(t, q, mail{"ada@example.com"}, JobOptions{UniqueID: "order-77"})
		start(t, q, 1, func(_ context.Context, job Job[mail]) error {
			if job.Value.To == "rare" {
				return errors.New("the warehouse does not answer")
			}
			return fmt.Errorf("%s: no mailbox <%s>", job.UniqueID, job.Value.To)
		})
		require.Contains(t, strings.Join(log.take(), ""),
			`level=WARN msg="queue: job failed" queue=invoices job=`+id+` attempt=1 retry_in=1h0m0s error="***: no mailbox <***>"`)
		pass(time.Hour)
		require.Contains(t, strings.Join(log.take(), ""),
			`level=ERROR msg="queue: job is now a dead letter" queue=invoices dead_letter=`+id+` attempt=2 error="***: no`)
		for range 100 {
			add(t, q, mail{})
		}
		require.Len(t, log.take(), 10, "the log must be rate limited")
		add(t, q, mail{"rare"})
		require.Contains(t, strings.Join(log.take(), ""), "warehouse", "a different error must have its own rate limit")
	})
}

func TestMask(t *testing.T) {
	type order struct{ User, Mail, Note string }
	payload, err := marshal.Default[any]{}.Append(nil, order{"ada", "ada@example.com", "my card was declined, Zoë"})
	require.NoError(t, err)
	for text, want := range map[string]string{
		"card declined":                   "card declined",
		"no user ada.":                    "no user ***",
		"GET /?to=ada@example.com&n=Zoë":  "GET /?to=***&n=***",
		`bad note "my card was declined"`: "bad note ***",
		`Get "http://x/ada": can't dial`:  `Get "http://x/***": can't dial`,
	} {
		require.Equal(t, want, (&stored{payload: string(payload)}).mask(text))
	}
}
