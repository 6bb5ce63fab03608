package queue

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

func TestRunRejectsInvalidOptions(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		handler := recordValues(new(recorder[int]))
		for _, o := range []Options{{MaxAttempts: -1}, {Lease: 30}, {ShutdownTimeout: -1}, {Timeout: -1}, {MaxDead: -1}, {MaxDeadAge: -1}} {
			require.ErrorIs(t, New[int](s, "q", o).Run(t.Context(), 1, handler), store.ErrOptions)
		}
		q := New[int](s, "q", Options{})
		require.ErrorIs(t, q.Run(t.Context(), 0, handler), store.ErrOptions)
		require.ErrorIs(t, q.Run(t.Context(), maxWorkers+1, handler), store.ErrOptions)
		require.ErrorIs(t, q.Run(t.Context(), 1, nil), store.ErrOptions)
	})
}

func TestIdleWorkersWriteNothing(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		_, err := q.AddAfter(t.Context(), 1, time.Hour)
		require.NoError(t, err)
		before := s.Position()
		start(t, q, 4, recordValues(new(recorder[int])))
		pass(time.Hour - time.Millisecond)
		require.Equal(t, before, s.Position())
		pass(time.Millisecond)
		require.Greater(t, s.Position(), before)
	})
}

// TestHeartbeat checks that long jobs keep their leases, with one write for all of them, and that a pool claims no
// more jobs than it has workers.
func TestHeartbeat(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{Lease: 3 * time.Second})
		for i := range 5 {
			add(t, q, i)
		}
		var causes recorder[error]
		start(t, q, 3, recordCause(&causes))
		before := s.Position()
		pass(time.Minute)
		require.EqualValues(t, 60, s.Position()-before)
		require.Empty(t, causes.take())
		requireStats(t, q, Stats{Ready: 2, Running: 3, OldestAge: time.Minute})
	})
}

// TestExpiredLeases checks that a job whose workers always die is retried, and then becomes a dead letter.
func TestExpiredLeases(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 2})
		id := add(t, q, 7)
		require.Equal(t, stored{id: id, added: 946684800000, payload: "7"}, claim(t, q, "a"))
		pass(1500 * time.Millisecond)
		requireStats(t, q, Stats{Ready: 1, OldestAge: 500 * time.Millisecond})
		require.Equal(t, 1, claim(t, q, "b").failures)

		var got recorder[int]
		start(t, q, 1, recordValues(&got))
		pass(time.Second) // before the next poll
		require.Empty(t, got.take())
		requireStats(t, q, Stats{Dead: 1})
		d := deadLetters(t, q)[0]
		require.Equal(t, 2, d.Attempt)
		require.Contains(t, d.LastError, "lease expired")
	})
}

func TestStaleActionsAreIgnored(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		id := add(t, q, 7)
		apply := func(name, action string) (lost []string) {
			l := &lease{name: name, stored: stored{id: id, hasMetadata: name == "b1"}} // the retry has a last error
			reply, err := q.untyped.send(t.Context(), request{results: []result{{lease: l, action: action}}})
			require.NoError(t, err)
			return reply.lost
		}
		claim(t, q, "a")
		pass(time.Second)
		claim(t, q, "b")
		before := s.Position()
		for _, action := range []string{actionAck, actionRetry, actionBury, actionRelease} {
			apply("a1", action)
		}
		require.Equal(t, []string{"a1"}, apply("a1", actionRenew))
		require.Equal(t, before, s.Position())
		apply("b1", actionAck)
		requireNoKeys(t, s)
	})
}

func TestHeartbeatDetectsLostLease(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		var causes, errs recorder[error]
		q := New[int](s, "q", Options{OnError: errs.add})
		add(t, q, 7)
		start(t, q, 1, recordCause(&causes))
		require.NoError(t, s.Flush(t.Context()))
		pass(q.untyped.opts.Lease / 3)
		require.Equal(t, []error{ErrLeaseLost}, causes.take())
		require.ErrorIs(t, errs.take()[0], ErrLeaseLost)
		requireNoKeys(t, s)
	})
}

// block holds the queue's keys in a transaction for d, so that a pool's calls wait.
func block[T any](t *testing.T, q *Queue[T], d time.Duration) {
	go func() {
		if err := q.untyped.store.Update(t.Context(), func(context.Context, *store.Tx) error {
			time.Sleep(d)
			return nil
		}, q.untyped.keys...); err != nil {
			t.Error(err)
		}
	}()
	synctest.Wait()
}

func TestLeaseExpiresWhileStoreHangs(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		add(t, q, 7)
		var causes recorder[error]
		start(t, q, 1, recordCause(&causes))
		block(t, q, time.Minute)
		pass(q.untyped.opts.Lease - time.Millisecond)
		require.Empty(t, causes.take())
		pass(time.Millisecond)
		require.Equal(t, []error{ErrLeaseLost}, causes.take())
		pass(time.Minute)
	})
}

// TestSlowClaim checks that a job starts with a valid lease even if its claim took longer than a lease.
func TestSlowClaim(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 1})
		add(t, q, 7)
		block(t, q, time.Minute)
		var causes recorder[error]
		start(t, q, 1, recordCause(&causes))
		pass(2 * time.Minute)
		require.Empty(t, causes.take())
		requireStats(t, q, Stats{Running: 1})
	})
}

// logWriter records the lines of a log.
type logWriter struct{ recorder[string] }

func (w *logWriter) Write(b []byte) (int, error) {
	w.add(string(b))
	return len(b), nil
}

func TestStoreErrorsAreRetried(t *testing.T) {
	var log logWriter
	bubble(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, s *store.Store) {
		var errs recorder[error]
		q := New[int](s, "q", Options{OnError: errs.add})
		add(t, q, 7)
		obstacle := types.NewString[string](s, "queue:{q}:leases")
		require.NoError(t, obstacle.Set(t.Context(), "not a sorted set"))
		var got recorder[int]
		start(t, q, 1, recordValues(&got))
		start(t, New[int](s, "q", Options{}), 1, recordValues(&got))
		pass(time.Minute)
		reported := errs.take()
		require.ErrorIs(t, reported[0], store.ErrWrongType)
		require.ErrorContains(t, reported[0], `one of the keys "queue:{q}:*" holds another type`)
		require.InDelta(t, 50, len(reported), 20) // one or two seconds apart
		require.Contains(t, strings.Join(log.take(), ""), "queue: cannot update jobs")

		_, err := obstacle.Delete(t.Context())
		require.NoError(t, err)
		pass(2 * time.Second)
		require.Equal(t, []int{7}, got.take())
	})
}

func TestShutdownWaitsForHandlers(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{Lease: time.Second})
		add(t, q, 1)
		add(t, q, 2)
		stop := start(t, q, 1, func(ctx context.Context, _ Job[int]) error {
			time.Sleep(9 * time.Second)
			return ctx.Err()
		})
		require.NoError(t, stop())
		requireStats(t, q, Stats{Ready: 1, OldestAge: 9 * time.Second})
	})
}

func TestShutdownTimeoutReleasesJobs(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 1})
		for i := range 20 {
			add(t, q, i)
		}
		var causes recorder[error]
		stop := start(t, q, 20, func(ctx context.Context, job Job[int]) error {
			if job.Value == 0 {
				<-t.Context().Done() // ignores its own context
			}
			return recordCause(&causes)(ctx, job)
		})
		began := time.Now()
		require.ErrorIs(t, stop(), ErrShutdownTimeout)
		require.Equal(t, q.untyped.opts.ShutdownTimeout, time.Since(began))
		require.Equal(t, ErrShutdownTimeout, causes.take()[0])
		requireStats(t, q, Stats{Ready: 20})
		start(t, q, 1, func(_ context.Context, job Job[int]) error {
			if job.Attempt != 1 {
				return errFailed
			}
			return nil
		})
		requireNoKeys(t, s)
	})
}

// TestShutdownTimeoutIsTheCause uses many handlers, so that the pool releases their jobs while the cancellation is
// still propagating to their contexts.
func TestShutdownTimeoutIsTheCause(t *testing.T) {
	const workers = 1000
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		for i := range workers {
			add(t, q, i)
		}
		for range testenv.Short(5, 2) {
			var causes recorder[error]
			require.ErrorIs(t, start(t, q, workers, recordCause(&causes))(), ErrShutdownTimeout)
			require.Equal(t, []error{ErrShutdownTimeout}, slices.Compact(causes.take()))
		}
	})
}

func TestShutdownDuringClaim(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		add(t, q, 7)
		block(t, q, time.Second)
		var got recorder[int]
		require.NoError(t, start(t, q, 1, recordValues(&got))())
		require.Empty(t, got.take())
		requireStats(t, q, Stats{Ready: 1})
	})
}

func TestShutdownWhileStoreHangs(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		add(t, q, 7)
		stop := start(t, q, 1, recordCause(new(recorder[error])))
		block(t, q, time.Minute)
		began := time.Now()
		require.ErrorIs(t, stop(), ErrShutdownTimeout)
		require.Equal(t, q.untyped.opts.ShutdownTimeout+releaseTimeout, time.Since(began))
		pass(time.Minute)
	})
}

func TestIdleShutdownWhileStoreHangs(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		var errs recorder[error]
		q := New[int](s, "q", Options{OnError: errs.add})
		block(t, q, time.Minute)
		stop, began := start(t, q, 1, recordValues(new(recorder[int]))), time.Now()
		require.NoError(t, stop())
		require.Equal(t, idleTimeout, time.Since(began))
		require.Empty(t, errs.take())
		pass(time.Minute)
	})
}

// TestClockAdvancesDuringClaim also checks that the shutdown timeout does not depend on the test clock.
func TestClockAdvancesDuringClaim(t *testing.T) {
	clock := redistest.NewClock(time.Time{})
	bubble(t, store.Options{Clock: clock}, func(t *testing.T, s *store.Store) {
		var errs, causes recorder[error]
		q := New[int](s, "q", Options{OnError: errs.add})
		add(t, q, 7)
		block(t, q, time.Second)
		stop := start(t, q, 1, recordCause(&causes))
		clock.Advance(q.untyped.opts.Lease * 2 / 3)
		pass(time.Second)
		require.ErrorIs(t, stop(), ErrShutdownTimeout)
		require.Equal(t, []error{ErrShutdownTimeout}, causes.take())
		require.Empty(t, errs.take())
	})
}

func TestPanicIsLoggedByDefault(t *testing.T) {
	var log logWriter
	bubble(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{MaxAttempts: 1})
		id := add(t, q, 7)
		start(t, q, 1, func(context.Context, Job[int]) error { panic("secret") })
		text := strings.Join(log.take(), "")
		require.Contains(t, text, "panic contained")
		require.Contains(t, text, "dead_letter="+id)
		require.NotContains(t, text, "secret")
	})
}

func TestCloseEndsRun(t *testing.T) {
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		add(t, q, 7)
		var causes recorder[error]
		stop := start(t, q, 2, recordCause(&causes))
		require.NoError(t, s.Close())
		require.Equal(t, []error{store.ErrClosed}, causes.take())
		require.ErrorIs(t, stop(), store.ErrClosed)
		for _, err := range q.Dead(t.Context()) {
			require.ErrorIs(t, err, store.ErrClosed)
		}
	})
}

func TestCancelReachesFirstJob(t *testing.T) {
	// With one processor, a new worker runs before the goroutines that were started earlier.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	bubble(t, store.Options{}, func(t *testing.T, s *store.Store) {
		q := New[int](s, "q", Options{})
		for range 10 {
			add(t, q, 7)
			var causes recorder[error]
			stop := start(t, q, 1, func(ctx context.Context, job Job[int]) error {
				if _, err := q.Cancel(t.Context(), job.ID); err != nil {
					return err
				}
				return recordCause(&causes)(ctx, job)
			})
			require.Equal(t, []error{ErrCanceled}, causes.take())
			require.NoError(t, stop())
		}
	})
}
