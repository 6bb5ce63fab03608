package queue

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
)

// defaultLogOf runs one job for an hour, and returns the output of slog.Default. Both the job's value and its unique ID
// are "hunter2".
func defaultLogOf(t *testing.T, o Options, handle func(context.Context, Job[string]) error) *oracle.LogBuffer {
	log := oracle.DefaultLog(t)
	synctest.Test(t, func(t *testing.T) {
		q := New[string](store.New(store.Options{}), "mail", o)
		_, err := q.AddWith(t.Context(), "hunter2", JobOptions{UniqueID: "hunter2"})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		require.NoError(t, q.Run(ctx, 1, handle))
	})
	require.NotContains(t, log.String(), "hunter2")
	return log
}

func TestDefaultLogHasDeadLetter(t *testing.T) {
	fail := func(context.Context, Job[string]) error { return errors.New("no such mailbox") }
	log := defaultLogOf(t, Options{MaxAttempts: 6}, fail)
	require.Equal(t, 1, log.Count("job failed"), "only the fifth attempt must be logged")
	require.Equal(t, 1, log.Count(`ERROR msg="reside: queue: job is now a dead letter" queue=mail`))
	require.NotContains(t, log.String(), "mailbox")

	require.Contains(t, defaultLogOf(t, Options{MaxAttempts: 1, LogJobData: true}, fail).String(), "mailbox")
}

func TestDefaultLogHasHungJob(t *testing.T) {
	for name, c := range map[string]struct {
		timeout, duration time.Duration
		warnings          int
	}{
		"slow":                {0, 20 * time.Minute, 0},
		"within its timeout":  {time.Hour, 50 * time.Minute, 0},
		"slightly late":       {time.Second, 10 * time.Second, 0},
		"no timeout":          {0, 50 * time.Minute, 1},
		"ignores its timeout": {time.Second, 5 * time.Minute, 1},
	} {
		t.Run(name, func(t *testing.T) {
			log := defaultLogOf(t, Options{Timeout: c.timeout}, func(_ context.Context, job Job[string]) error {
				if job.Attempt == 1 {
					time.Sleep(c.duration)
				}
				return nil
			})
			require.Equal(t, c.warnings, log.Count("job may be hung"))
			require.Equal(t, c.warnings, log.Count("\n"))
		})
	}
}

func TestDefaultLogOmitsRestartedSchedule(t *testing.T) {
	log := oracle.DefaultLog(t)
	synctest.Test(t, func(t *testing.T) {
		q := New[int](store.New(store.Options{}), "reports", Options{})
		for _, every := range []time.Duration{time.Minute, time.Minute, 2 * time.Minute} {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			require.NoError(t, q.Repeat(ctx, Schedule{Name: "report", Every: every}, 1))
			cancel()
			time.Sleep(time.Hour)
		}
	})
	require.Empty(t, log.String())
}

func TestDefaultLogHasUndecodableJobAfterDeployment(t *testing.T) {
	log := oracle.DefaultLog(t)
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{})
		add(t, New[string](s, "mail", Options{}), "hunter2")
		start(t, New[mail](s, "mail", Options{}), 1, func(context.Context, Job[mail]) error { return nil })
		pass(routineUndecodable)
		require.Empty(t, log.String())
		pass(2 * time.Minute)
		require.Contains(t, log.String(), "the job cannot be decoded")
		require.NotContains(t, log.String(), "hunter2")
	})
}

func TestDefaultLogHasExpiredLease(t *testing.T) {
	log := oracle.DefaultLog(t)
	synctest.Test(t, func(t *testing.T) {
		q := New[int](store.New(store.Options{}), "mail", Options{})
		add(t, q, 1)
		claim(t, q, "crashed")
		start(t, q, 1, func(context.Context, Job[int]) error { return nil })
		pass(time.Minute)
		require.Equal(t, 1, log.Count("the worker died or stalled"))
	})
}
