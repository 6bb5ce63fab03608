package queue

import (
	"context"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/residedb/reside/store"
)

// TestMain checks for goroutine leaks.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// bubble runs test in a synctest bubble, with a new store.
func bubble(t *testing.T, o store.Options, test func(t *testing.T, s *store.Store)) {
	synctest.Test(t, func(t *testing.T) {
		s := store.New(o)
		t.Cleanup(func() { _ = s.Close() })
		test(t, s)
	})
}

// start calls Run in a goroutine, and waits until the bubble is idle. stop cancels Run and returns its result.
func start[T any](
	t *testing.T, q *Queue[T], workers int, handler func(context.Context, Job[T]) error,
) (stop func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- q.Run(ctx, workers, handler) }()
	stop = sync.OnceValue(func() error {
		cancel()
		return <-done
	})
	t.Cleanup(func() { _ = stop() })
	synctest.Wait()
	return stop
}

// pass lets d elapse in the bubble, and waits until it is idle.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// busy blocks a handler for d in the bubble.
func busy(d time.Duration) { time.Sleep(d) }

// A recorder collects values from several goroutines.
type recorder[T any] struct {
	mu  sync.Mutex
	all []T
}

func (r *recorder[T]) add(v T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, v)
}

// take waits until the bubble is idle, and returns the values added since the last call.
func (r *recorder[T]) take() (all []T) {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	all, r.all = r.all, nil
	return all
}

// recordValues returns a handler that records the values of its jobs.
func recordValues[T any](r *recorder[T]) func(context.Context, Job[T]) error {
	return func(_ context.Context, job Job[T]) error {
		r.add(job.Value)
		return nil
	}
}

// recordCause returns a handler that waits until it is canceled, and records the cause.
func recordCause(r *recorder[error]) func(context.Context, Job[int]) error {
	return func(ctx context.Context, _ Job[int]) error {
		<-ctx.Done()
		r.add(context.Cause(ctx))
		return ctx.Err()
	}
}

func add[T any](t *testing.T, q *Queue[T], v T) (id string) {
	t.Helper()
	id, err := q.Add(t.Context(), v)
	require.NoError(t, err)
	return id
}

func requireStats[T any](t *testing.T, q *Queue[T], want Stats) {
	t.Helper()
	synctest.Wait()
	got, err := q.Stats(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func requireNoKeys(t *testing.T, s *store.Store) {
	t.Helper()
	synctest.Wait()
	n, err := s.Len(t.Context())
	require.NoError(t, err)
	require.Zero(t, n)
}

func deadLetters[T any](t *testing.T, q *Queue[T]) (all []DeadLetter[T]) {
	t.Helper()
	synctest.Wait()
	for d, err := range q.Dead(t.Context()) {
		require.NoError(t, err)
		all = append(all, d)
	}
	return all
}

// claim claims one job as a pool that then dies would. Its lease lasts one second, and is named prefix+"1".
func claim[T any](t *testing.T, q *Queue[T], prefix string) stored {
	t.Helper()
	opts := q.untyped.opts
	opts.Lease = time.Second
	other := &New[T](q.untyped.store, q.untyped.name, opts).untyped
	for r := (request{wanted: 1, prefix: prefix, scan: true, expiredBy: math.MaxInt64}); ; {
		reply, err := other.send(t.Context(), r)
		require.NoError(t, err)
		if len(reply.claimed) > 0 {
			return reply.claimed[0].stored
		}
		require.Len(t, reply.expired, 1, "expected a ready job or an expired lease")
		r.results = []result{other.expired(reply.expired[0], true)}
	}
}

// A mail is the value of the tests that need a struct. They share it, because each type of Queue slows the compilation.
type mail struct{ To string }
